import { type CoordinatorResponse, ErrorCode, type Reply, type World, assert } from '@millrace/base'
import { coordinatorError } from './append-errors.ts'
import { TimeoutQueue, KeyedWaiter } from './timeout-queue.ts'

/** Receives the outcome of a request: one of the two methods is called once, or none if the request was dropped. */
export interface Requester<R> {
  completed(response: R): void
  /** Called with COORDINATOR_LOAD_IN_PROGRESS, COORDINATOR_NOT_AVAILABLE, NOT_COORDINATOR or UNKNOWN_SERVER_ERROR. */
  failed(error: ErrorCode): void
}

interface InFlightRequest {
  readonly id: string
  readonly failed: (error: ErrorCode) => void
}

/**
 * Tracks a shard's unanswered requests, which are waiting either for the state machine or for their records to commit.
 * Each request gets exactly one response, unless it is dropped.
 */
export class InFlightRequests {
  private readonly appends = new PendingAppends()
  private readonly timeouts: TimeoutQueue
  /** The unanswered requests, keyed by their reply function. */
  private readonly open = new Map<CoordinatorResponse['reply'], InFlightRequest>()

  constructor(world: World, commitTimeoutMs: number) {
    this.timeouts = new TimeoutQueue(world, commitTimeoutMs)
  }

  /** Creates the reply function for a request. The caller must then register the request with `add`. */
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

  /**
   * Starts tracking an append of `batches` batches. `id` is the group or transactional ID, or null if the records may
   * belong to any ID.
   */
  beginAppend(id: string | null, batches: number): PendingAppend {
    return this.appends.add(id, batches)
  }

  /** Sends a response once all earlier records of its group or transactional ID are committed. */
  respond(response: CoordinatorResponse): void {
    const append = this.appends.lastFor(response.id)
    if (append === null) return response.reply(response.response)
    append.responses.add(response)
    this.timeouts.add(new KeyedWaiter(append.responses, response, () => this.timedOut(response)))
  }

  /** Called when a batch is committed. After the append's last batch, sends the waiting responses. */
  committed(append: PendingAppend): void {
    assert(append.batches > 0, 'more batches are committed than were appended')
    if (--append.batches > 0) return
    this.appends.committed(append)
    for (const { reply, response } of append.responses) reply(response)
    append.responses.clear()
    this.timeouts.removeDone()
  }

  /**
   * Fails all open requests with `error`. UNKNOWN_SERVER_ERROR is treated specially, because it is not retriable. If
   * `causedBy` names the group or transactional ID at fault, the requests of all other IDs get
   * COORDINATOR_NOT_AVAILABLE instead.
   */
  failAll(error: ErrorCode, causedBy: string | null): void {
    this.appends.clear()
    this.timeouts.clear()
    const others = error === ErrorCode.UNKNOWN_SERVER_ERROR ? ErrorCode.COORDINATOR_NOT_AVAILABLE : error
    const requests = [...this.open.values()]
    this.open.clear()
    for (const { id, failed } of requests) failed(causedBy === null || id === causedBy ? error : others)
  }

  /**
   * Fails a request whose records were not committed in time. They may still be committed later, so the outcome is
   * unknown and the client must retry.
   */
  private timedOut({ reply }: CoordinatorResponse): void {
    const request = this.open.get(reply)
    this.open.delete(reply)
    request?.failed(coordinatorError(ErrorCode.REQUEST_TIMED_OUT))
  }
}

/** The uncommitted records of one state machine decision, and the responses that wait for them. */
export class PendingAppend {
  /** The append's sequence number within its shard. */
  readonly sequence: number
  /** The group or transactional ID that all the records belong to, or null if they may belong to several IDs. */
  readonly id: string | null
  /** The waiting responses, in the order in which they were decided. */
  readonly responses = new Set<CoordinatorResponse>()
  /** The number of batches that are not committed. */
  batches: number

  constructor(sequence: number, id: string | null, batches: number) {
    this.sequence = sequence
    this.id = id
    this.batches = batches
  }
}

/**
 * Tracks the last uncommitted append of each group or transactional ID. Appends commit in order, so a response only
 * needs to wait for the last append of its ID.
 */
class PendingAppends {
  private readonly byId = new Map<string, PendingAppend>()
  private shardWide: PendingAppend | null = null
  private sequence = 0
  private committedSequence = 0

  add(id: string | null, batches: number): PendingAppend {
    const append = new PendingAppend(++this.sequence, id, batches)
    if (id === null) this.shardWide = append
    else this.byId.set(id, append)
    return append
  }

  /** The append that a response must wait for; null when all records of the id are committed. */
  lastFor(id: string): PendingAppend | null {
    const own = this.byId.get(id) ?? null
    const { shardWide } = this
    if (own === null || shardWide === null) return own ?? shardWide
    return own.sequence > shardWide.sequence ? own : shardWide
  }

  committed(append: PendingAppend): void {
    assert(append.sequence > this.committedSequence, 'the appends of a coordinator are committed out of order')
    this.committedSequence = append.sequence
    if (append.id === null) {
      if (this.shardWide === append) this.shardWide = null
    } else if (this.byId.get(append.id) === append) this.byId.delete(append.id)
  }

  clear(): void {
    this.byId.clear()
    this.shardWide = null
  }
}
