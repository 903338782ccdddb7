import { assert, ErrorCode } from '@millrace/base'

export interface ProducerIdentity {
  readonly producerId: number
  readonly producerEpoch: number
}

/** The response to InitProducerId. After an error both fields are -1. */
export interface InitProducerIdResult extends ProducerIdentity {
  readonly error: ErrorCode
}

/**
 * The highest epoch that is given to a producer. The one remaining int16 value is reserved for fencing that producer.
 */
export const LAST_EPOCH = 0x7ffe
/**
 * The number of remaining IDs at which the next block is requested. The request is made early, because it has to wait
 * for a commit in the metadata log.
 */
const REQUEST_BELOW = 100

/**
 * The producer ids of one broker. The controller assigns blocks of ids; each id is allocated only once in the cluster.
 * The rest of a block is lost when the process ends.
 */
export class ProducerIds {
  private next = 0
  private end = 0
  private nextBlock: { readonly first: number; readonly end: number } | null = null
  private isRequested = false

  /** Whether to request a block from the controller. Call `markRequested` when the request is sent. */
  get needsBlock(): boolean {
    return !this.isRequested && this.nextBlock === null && this.end - this.next <= REQUEST_BELOW
  }

  /** Records that a block was requested. `add` or `failed` must follow. */
  markRequested(): void {
    this.isRequested = true
  }

  /** Adds the ids from `first` to `first + count - 1`. */
  add(first: number, count: number): void {
    assert(first >= 0 && count > 0, `invalid block of producer ids: first ${first}, count ${count}`)
    assert(this.nextBlock === null, 'received a block of producer ids that was not requested')
    this.isRequested = false
    if (this.next < this.end) this.nextBlock = { first, end: first + count }
    else {
      this.next = first
      this.end = first + count
    }
  }

  /** Records that the block request failed, so that it can be retried. */
  failed(): void {
    this.isRequested = false
  }

  /** Returns an id that was never used and is at least `from`, or null when there is none. */
  take(from = 0): number | null {
    this.skipTo(from)
    if (this.next === this.end && this.nextBlock !== null) {
      this.next = this.nextBlock.first
      this.end = this.nextBlock.end
      this.nextBlock = null
      this.skipTo(from)
    }
    return this.next < this.end ? this.next++ : null
  }

  private skipTo(from: number): void {
    this.next = Math.max(this.next, Math.min(from, this.end))
  }
}

/**
 * Handles InitProducerId without a transactional ID. Like Apache Kafka, it always returns a new producer ID with epoch
 * 0. An existing ID in the request is ignored, because the broker cannot verify it. Idempotent producers bump their
 * epoch locally anyway, until it is exhausted (KIP-360). If no block of IDs is available, the result is the retriable
 * COORDINATOR_LOAD_IN_PROGRESS.
 */
export function initIdempotentProducer(
  { producerId, producerEpoch }: ProducerIdentity,
  ids: { take(): number | null },
): InitProducerIdResult {
  if ((producerId === -1) !== (producerEpoch === -1)) return failure(ErrorCode.INVALID_REQUEST)
  const fresh = ids.take()
  if (fresh === null) return failure(ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
  return { error: ErrorCode.NONE, producerId: fresh, producerEpoch: 0 }
}

/** The same id with the next epoch; null when the epochs are exhausted and a new id is needed. */
export function nextEpoch({ producerId, producerEpoch }: ProducerIdentity): ProducerIdentity | null {
  return producerEpoch >= LAST_EPOCH ? null : { producerId, producerEpoch: producerEpoch + 1 }
}

function failure(error: ErrorCode): InitProducerIdResult {
  return { error, producerId: -1, producerEpoch: -1 }
}
