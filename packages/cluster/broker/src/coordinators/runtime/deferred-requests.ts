import { ErrorCode, type World } from '@millrace/base'
import { TimeoutQueue, KeyedWaiter } from './timeout-queue.ts'

/** How long a request may wait for its shard to load. This is shorter than any client's timeout. */
const TIMEOUT_MS = 5_000

interface DeferredRequest {
  /** Sends the request to the state machine. Returns a function that cancels the request. */
  readonly send: () => () => void
  readonly failed: (error: ErrorCode) => void
  drop: () => void
}

/** Requests that arrived while the shard was loading and wait until it has loaded. */
export class DeferredRequests {
  private readonly waiting = new Set<DeferredRequest>()
  private readonly timeouts: TimeoutQueue

  constructor(world: World) {
    this.timeouts = new TimeoutQueue(world, TIMEOUT_MS)
  }

  /** Queues a request. Returns a function that cancels it, even after it has been passed to the state machine. */
  add({ send, failed }: Pick<DeferredRequest, 'send' | 'failed'>): () => void {
    const { waiting } = this
    const request: DeferredRequest = { send, failed, drop: () => void waiting.delete(request) }
    waiting.add(request)
    this.timeouts.add(new KeyedWaiter(waiting, request, () => failed(ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)))
    return () => request.drop()
  }

  /** Call this when the shard has loaded. */
  sendAll(): void {
    for (const request of this.removeAll()) request.drop = request.send()
  }

  failAll(error: ErrorCode): void {
    for (const { failed } of this.removeAll()) failed(error)
  }

  private removeAll(): readonly DeferredRequest[] {
    const requests = [...this.waiting]
    this.waiting.clear()
    this.timeouts.clear()
    return requests
  }
}
