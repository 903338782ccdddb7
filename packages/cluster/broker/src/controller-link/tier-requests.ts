import { ErrorCode, type Timer, type Timers, type Uuid } from '@millrace/base'
import { type TierCommit } from '@millrace/metadata'
import { type BrokerFrame, type ControllerFrame } from '@millrace/rpc'

type Reply = Extract<ControllerFrame, { kind: 'tiersReply' }>
type Done = (error: ErrorCode) => void

export interface TierRequestsDeps {
  readonly timers: Timers
  /** The index of the last metadata entry that this broker has processed. */
  readonly followed: { readonly index: number }
  brokerEpoch(): number
  /** Sends a frame to the controller. Returns false if there is no active session. */
  sendFrame(frame: BrokerFrame): boolean
}

interface Request {
  /** The argument that was passed to `commit`, `purged` or `proposeGeneration`. */
  readonly item: TierCommit | Uuid | number
  readonly done: Done
  readonly timer: Timer
}

interface Batch {
  readonly requestId: number
  /**
   * The requests in this batch, in the order of the error codes in the reply. Requests from `proposeGeneration` come
   * last, because the reply has no error codes for them.
   */
  readonly requests: readonly Request[]
  reply: Reply | null
}

const TIMEOUT_US = 15_000_000
const BATCH_REQUESTS = 500
const ITEM_ORDER = ['object', 'string', 'number']

/**
 * Asks the controller to update log start offsets and tiered storage metadata, with one batch in flight. Requests are
 * idempotent, so they are resent on each new session until their deadline. Each callback runs once, asynchronously,
 * unless the broker stops first.
 */
export class TierRequests {
  private readonly deps: TierRequestsDeps
  private readonly pending = new Set<Request>()
  private batch: Batch | null = null
  private nextId = 1
  private ended = false

  constructor(deps: TierRequestsDeps) {
    this.deps = deps
  }

  /**
   * Asks the controller to commit a change. `done` receives NONE once this broker's image and replicas have applied it.
   *
   * An error does not prove that the change failed, because an earlier attempt may have succeeded. To find out, read
   * the partition's state with `image.tierHead`. After REQUEST_TIMED_OUT, the change may even be committed later.
   */
  commit(commit: TierCommit, done: Done): void {
    this.add(commit, done)
  }

  /** Removes a topic from `deletedTieredTopics`. */
  purged(topicId: Uuid, done: Done): void {
    this.add(topicId, done)
  }

  /**
   * Proposes a `tierGeneration` to the controller. `done` receives NONE once the controller has decided, even if it
   * rejected the proposal. Read the metadata image to learn the outcome.
   */
  proposeGeneration(generation: number, done: Done): void {
    this.add(generation, done)
  }

  /** Proposes a `tierClaim`, without retries. The outcome is visible only in the metadata image. */
  proposeClaim(claim: Uuid): void {
    const brokerEpoch = this.deps.brokerEpoch()
    this.deps.sendFrame({
      kind: 'commitTiers',
      requestId: this.nextId++,
      brokerEpoch,
      commits: [],
      purged: [],
      claim,
      generation: 0,
    })
  }

  /** Called when a new session becomes active. Resends the requests that the previous session left unanswered. */
  sessionOpened(): void {
    if (this.batch?.reply === null) this.batch = null
    this.flush()
  }

  reply(reply: Reply): void {
    if (this.batch?.requestId !== reply.requestId) return
    this.batch.reply = reply
    this.applied()
  }

  /** Called when this broker has applied more metadata. */
  applied(): void {
    const { requests = [], reply = null } = this.batch ?? {}
    if (reply === null || reply.index > this.deps.followed.index) return
    this.batch = null
    for (const [at, request] of requests.entries()) {
      const error = typeof request.item === 'number' ? ErrorCode.NONE : reply.errors[at]
      this.finish(request, (error ?? ErrorCode.UNKNOWN_SERVER_ERROR) as ErrorCode)
    }
    this.flush()
  }

  end(): void {
    this.ended = true
    for (const { timer } of this.pending) timer.cancel()
    this.pending.clear()
  }

  private add(item: Request['item'], done: Done): void {
    if (this.ended) return
    const { timers } = this.deps
    const timer = timers.after(TIMEOUT_US, () => this.finish(request, ErrorCode.REQUEST_TIMED_OUT))
    const request: Request = { item, done, timer }
    if (this.pending.add(request).size === 1) timers.endOfTurn(() => this.flush())
  }

  private flush(): void {
    if (this.batch !== null || this.pending.size === 0) return
    const requests: Request[] = []
    for (const request of this.pending) if (requests.push(request) === BATCH_REQUESTS) break
    requests.sort((a, b) => ITEM_ORDER.indexOf(typeof a.item) - ITEM_ORDER.indexOf(typeof b.item))
    const items = requests.map(({ item }) => item)
    const commits = items.filter((item) => typeof item === 'object')
    const purged = items.filter((item) => typeof item === 'string')
    const generation = Math.max(0, ...items.filter((item) => typeof item === 'number'))
    const requestId = this.nextId++
    const brokerEpoch = this.deps.brokerEpoch()
    if (this.deps.sendFrame({ kind: 'commitTiers', requestId, brokerEpoch, commits, purged, claim: null, generation }))
      this.batch = { requestId, requests, reply: null }
  }

  private finish(request: Request, error: ErrorCode): void {
    if (!this.pending.delete(request)) return
    request.timer.cancel()
    request.done(error)
  }
}
