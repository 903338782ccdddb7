import { MIRRORED_PRODUCER_ID_BASE, ErrorCode, type Random } from '@millrace/base'
import {
  initIdempotentProducer,
  type InitProducerIdResult,
  ProducerIds,
  type ProducerIdentity,
} from '@millrace/transactions'

/** Allocates blocks of producer IDs that are unique across the cluster. */
interface BlockSource {
  allocateProducerIds(done: (error: ErrorCode, first: number, count: number) => void): void
}

/**
 * Returns a random producer ID, for use while the cluster is waiting to be restored. A normally allocated ID might also
 * occur in the restored logs, and the new producer's batches would then look like duplicates. The ID is drawn from 2^50
 * values that lie above the normal range.
 */
export function randomProducerId(random: Random): number {
  return MIRRORED_PRODUCER_ID_BASE - 1 - ((random.uint32() >>> 14) * 2 ** 32 + random.uint32())
}

/**
 * The producer ids that this broker assigns to clients. It requests another block from the controller when a client
 * needs an id and few are left.
 */
export class ProducerIdBlocks {
  private readonly controller: BlockSource
  private readonly first: () => number
  /** Returns an ID to give an idempotent producer, or null to take one from the current block. */
  private readonly overrideId: () => number | null
  private readonly ids = new ProducerIds()

  /** `first` returns the lowest assignable ID. Lower IDs may be in use in a cluster from which topics were mirrored. */
  constructor(controller: BlockSource, first: () => number = () => 0, overrideId: () => number | null = () => null) {
    this.controller = controller
    this.first = first
    this.overrideId = overrideId
  }

  /**
   * Handles InitProducerId without a transactional ID. Until the controller has sent the first block of IDs, clients
   * get a retriable error. Each client retry also retries the request for that block.
   */
  init(identity: ProducerIdentity): InitProducerIdResult {
    const result = initIdempotentProducer(identity, { take: () => this.overrideId() ?? this.ids.take(this.first()) })
    if (this.ids.needsBlock) this.requestBlock()
    return result
  }

  /** Returns an ID for a transactional producer, or null while waiting for the next block of IDs. */
  take(): number | null {
    const id = this.ids.take(this.first())
    if (this.ids.needsBlock) this.requestBlock()
    return id
  }

  private requestBlock(): void {
    this.ids.markRequested()
    this.controller.allocateProducerIds((error, first, count) => {
      if (error === ErrorCode.NONE) this.ids.add(first, count)
      else this.ids.failed()
    })
  }
}
