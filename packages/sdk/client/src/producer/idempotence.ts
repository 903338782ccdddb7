import { ErrorCode } from '@millrace/base'
import { InitProducerIdApi, ProduceApi } from '@millrace/protocol'
import { responseError } from '../cluster/check-response.ts'
import type { Cluster } from '../cluster/cluster.ts'
import { KafkaError } from '../errors.ts'
import type { BatchSequence, ProducerEpoch } from '../records/batch-writer.ts'
import type { TopicPartition } from '../records/topic-partition.ts'
import { withRetries } from '../retry.ts'
import { isAccessError } from '../security/authorization-error.ts'

/** The maximum epoch of a producer id. */
const LAST_EPOCH = 0x7ffe
const LAST_SEQUENCE = 0x7fff_ffff
/**
 * How long the result of a prefetched producer ID request stays valid. After this time, a denied request is sent again,
 * because an ACL may have been added.
 */
const PREFETCH_MS = 1_000

/** The source of a producer id: any broker, or the transaction coordinator. */
export interface ProducerIds {
  readonly transactionalId: string | null
  readonly produceApi: typeof ProduceApi
  /** Returns the producer ID and epoch, once batches may be sent to these partitions. */
  prepare(partitions: readonly TopicPartition[]): Promise<ProducerEpoch> | ProducerEpoch
  /**
   * Discards the producer ID. This is called when the ID has run out of epochs, or when another producer uses the same
   * ID. An open transaction cannot write any more records afterwards, because the epoch cannot change within a
   * transaction.
   */
  renew(): void
}

/** The id of an idempotent producer. A broker assigns it when the first record is sent. */
export class ProducerIdentity implements ProducerIds {
  readonly transactionalId = null
  readonly produceApi = ProduceApi
  private readonly cluster: Cluster
  private readonly signal: AbortSignal
  private requested: Promise<ProducerEpoch> | null = null
  private prefetched: { readonly id: Promise<ProducerEpoch>; readonly untilMs: number } | null = null
  private present: ProducerEpoch | null = null

  constructor(cluster: Cluster, signal: AbortSignal = cluster.signal) {
    this.signal = signal
    this.cluster = cluster
  }

  /** Requests the producer ID in advance, for the next call of `prepare`. */
  prefetch(): void {
    const id = this.obtain()
    if (id instanceof Promise) this.prefetched = { id, untilMs: this.cluster.world.now() + PREFETCH_MS }
  }

  /**
   * Returns the producer ID, requesting it if necessary. Rejects as `withRetries` does, or with `KafkaError` if the
   * broker assigns no ID. The next call then tries again.
   */
  prepare(): Promise<ProducerEpoch> | ProducerEpoch {
    const { prefetched } = this
    this.prefetched = null
    return prefetched !== null && this.cluster.world.now() < prefetched.untilMs ? prefetched.id : this.obtain()
  }

  private obtain(): Promise<ProducerEpoch> | ProducerEpoch {
    const known = this.present ?? this.requested
    if (known !== null) return known
    const requested = this.request()
    this.requested = requested
    const ended = (present: ProducerEpoch | null): void => {
      if (this.requested !== requested) return
      this.requested = null
      this.present = present
    }
    requested.then(ended, () => ended(null))
    return requested
  }

  /** Lets the next call of `prepare` request a new id. */
  renew(): void {
    this.prefetched = null
    this.requested = null
    this.present = null
  }

  /** Makes new sequences begin above this epoch, so that a broker does not take their batches for duplicates. */
  retire({ producerId, producerEpoch }: ProducerEpoch): void {
    if (producerId !== this.present?.producerId || producerEpoch < this.present.producerEpoch) return
    this.renew()
    if (producerEpoch < LAST_EPOCH) this.present = { producerId, producerEpoch: producerEpoch + 1 }
  }

  private request(): Promise<ProducerEpoch> {
    const { cluster } = this
    return withRetries('producer id', cluster.retryPolicy(this.signal), async () => {
      const response = await cluster
        .sendToAny(InitProducerIdApi, NO_IDENTITY)
        .catch((error: Error) => Promise.reject(explainError(error)))
      if (response.errorCode !== ErrorCode.NONE) throw explainError(responseError(response, 'producer id'))
      return { producerId: response.producerId, producerEpoch: 0 }
    })
  }
}

const NO_IDENTITY = { transactionalId: null, transactionTimeoutMs: 60_000, producerId: -1, producerEpoch: -1 }

function explainError(error: Error): Error {
  if (!(error instanceof KafkaError) || error.retriable || isAccessError(error)) return error
  const detail = `${error.message}; without it (idempotent: false) a retry may write a record twice`
  return new KafkaError(error.code, 'the producer cannot be idempotent', detail)
}

/**
 * Assigns sequence numbers to the batches of one partition, in the order in which they are first sent. A retried batch
 * keeps its numbers. If a batch fails but may have been written, the next one starts a new epoch, so that the broker
 * rejects the old batch if it arrives later.
 */
export class PartitionSequence {
  private readonly ids: ProducerIds
  private producerId = -1
  private epoch = 0
  private next = 0
  private confirmed = false

  constructor(ids: ProducerIds) {
    this.ids = ids
  }

  /**
   * Whether the log is known to contain a batch of the current producer epoch. While this is false, only one batch may
   * be in flight. The broker would accept any sequence number, so a second batch could be written without the first.
   */
  get isConfirmed(): boolean {
    return this.confirmed
  }

  /** Sets the producer id if the partition has none. */
  setProducer({ producerId, producerEpoch: epoch }: ProducerEpoch): void {
    if (this.producerId < 0) Object.assign(this, { producerId, epoch, next: 0 })
  }

  /** Resets the sequence state, for example before a transaction, which has its own epoch. */
  restart(): void {
    this.producerId = -1
    this.confirmed = false
  }

  /** Called before the producer forgets this sequence, which the broker may still remember. */
  retire(): void {
    const { ids, producerId, epoch: producerEpoch } = this
    if (ids instanceof ProducerIdentity) ids.retire({ producerId, producerEpoch })
  }

  /** Called when the leader may not know the producer, for example because the topic was recreated. */
  beginLog(): void {
    this.confirmed = false
  }

  /** Called when a batch with these numbers was written. */
  confirm({ producerId, producerEpoch }: BatchSequence): void {
    this.confirmed ||= producerId === this.producerId && producerEpoch === this.epoch
  }

  /** Allocates the sequence numbers for the next batch. */
  take(records: number): BatchSequence {
    const { producerId, epoch: producerEpoch, next: baseSequence } = this
    this.next = (baseSequence + records) & LAST_SEQUENCE
    return { producerId, producerEpoch, baseSequence, transactional: this.ids.transactionalId !== null }
  }

  /**
   * Makes these sequence numbers and all later ones available again. The caller guarantees that no batch with these
   * numbers was written or will be resent.
   */
  giveBack({ producerId, producerEpoch, baseSequence }: BatchSequence): void {
    if (producerId === this.producerId && producerEpoch === this.epoch) this.next = baseSequence
  }

  /** Called when a batch that may have been written fails permanently. */
  beginEpoch(): void {
    if (this.epoch >= LAST_EPOCH || this.ids.transactionalId !== null) return this.discardProducerId()
    this.epoch++
    this.next = 0
    this.confirmed = false
  }

  /** Called when another producer uses the id, or when its epochs are exhausted. */
  discardProducerId(): void {
    this.restart()
    this.ids.renew()
  }
}
