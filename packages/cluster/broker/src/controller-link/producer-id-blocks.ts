import { ErrorCode } from '@millrace/base'
import {
  initIdempotentProducer,
  type InitProducerIdResult,
  ProducerIds,
  type ProducerIdentity,
} from '@millrace/transactions'

/** Allocates blocks of producer ids that no other broker gets. */
interface BlockSource {
  allocateProducerIds(done: (error: ErrorCode, first: number, count: number) => void): void
}

/** The producer ids that this broker assigns to clients. It requests another block from the controller when a client needs an id and few are left. */
export class ProducerIdBlocks {
  private readonly controller: BlockSource
  private readonly first: () => number
  private readonly ids = new ProducerIds()

  /** `first` is the lowest id that may be assigned: others may be in use at a cluster from which topics were copied. */
  constructor(controller: BlockSource, first: () => number = () => 0) {
    this.controller = controller
    this.first = first
  }

  /** Handles InitProducerId without a transactional id. Until the first block arrives clients get a retriable error, and each of their retries requests a block. */
  init(identity: ProducerIdentity): InitProducerIdResult {
    const result = initIdempotentProducer(identity, { take: () => this.ids.take(this.first()) })
    if (this.ids.wanted) this.ask()
    return result
  }

  /** An id for a transactional producer; null until the next block arrives. */
  take(): number | null {
    const id = this.ids.take(this.first())
    if (this.ids.wanted) this.ask()
    return id
  }

  private ask(): void {
    this.ids.asking()
    this.controller.allocateProducerIds((error, first, count) => {
      if (error === ErrorCode.NONE) this.ids.add(first, count)
      else this.ids.failed()
    })
  }
}
