import { type CoordinatorResponse, ErrorCode, type Reply, type World } from '@millrace/base'
import { coordinatorError } from './append-errors.ts'
import { type PendingAppend, PendingAppends } from './pending-appends.ts'
import { TimeoutQueue, WaitingIn } from './timeout-queue.ts'

/** Receives the outcome of a request: one of the two methods is called once, or none if the request was dropped. */
export interface Requester<R> {
  completed(response: R): void
  /** COORDINATOR_LOAD_IN_PROGRESS, COORDINATOR_NOT_AVAILABLE, NOT_COORDINATOR or UNKNOWN_SERVER_ERROR. */
  failed(error: ErrorCode): void
}

interface OpenRequest {
  readonly id: string
  readonly failed: (error: ErrorCode) => void
}

/**
 * The requests of a shard without a response: those that the state machine completes later, and those whose response waits until records are
 * committed. Each gets one response, unless it is dropped.
 */
export class OpenRequests {
  private readonly appends = new PendingAppends()
  private readonly timeouts: TimeoutQueue
  /** The reply function identifies a request. */
  private readonly open = new Map<CoordinatorResponse['reply'], OpenRequest>()

  constructor(world: World, commitTimeoutMs: number) {
    this.timeouts = new TimeoutQueue(world, commitTimeoutMs)
  }

  /** Creates the reply function for a request, which must then be added. */
  replyTo<R>(requester: Requester<R>): Reply<R> {
    const reply = (response: R): void => {
      if (this.open.delete(reply)) requester.completed(response)
    }
    return reply
  }

  add<R>(id: string, reply: Reply<R>, requester: Requester<R>): void {
    this.open.set(reply, { id, failed: (error) => requester.failed(error) })
  }

  drop(reply: CoordinatorResponse['reply']): void {
    this.open.delete(reply)
  }

  /** Records are being appended in this number of batches. `id` is null when they may belong to any id. */
  appending(id: string | null, batches: number): PendingAppend {
    return this.appends.add(id, batches)
  }

  /** Sends the response as soon as all earlier records of its id are committed. */
  respond(response: CoordinatorResponse): void {
    const append = this.appends.lastOf(response.id)
    if (append === null) return response.reply(response.response)
    append.responses.add(response)
    this.timeouts.add(new WaitingIn(append.responses, response, () => this.timedOut(response)))
  }

  /** One batch is committed. After the last one the waiting responses are sent. */
  committed(append: PendingAppend): void {
    if (--append.batches > 0) return
    this.appends.committed(append)
    for (const { reply, response } of append.responses) reply(response)
    append.responses.clear()
    this.timeouts.removeDone()
  }

  /** Fails all requests. If UNKNOWN_SERVER_ERROR was caused by one id, requests of other ids get a retriable error. */
  failAll(error: ErrorCode, causedBy: string | null): void {
    this.appends.clear()
    this.timeouts.clear()
    const others = error === ErrorCode.UNKNOWN_SERVER_ERROR ? ErrorCode.COORDINATOR_NOT_AVAILABLE : error
    const requests = [...this.open.values()]
    this.open.clear()
    for (const { id, failed } of requests) failed(causedBy === null || id === causedBy ? error : others)
  }

  /** The records may still be committed, so the client must retry. */
  private timedOut({ reply }: CoordinatorResponse): void {
    const request = this.open.get(reply)
    this.open.delete(reply)
    request?.failed(coordinatorError(ErrorCode.REQUEST_TIMED_OUT))
  }
}
