import { BrokenInvariant, LIMITS, type World } from '@millrace/base'
import { encodeRecords, joinBatch } from '@millrace/metadata'
import type {
  ResponseOf,
  RequestOf,
  ControllerMachine,
  MetadataRecord,
  SplitDecision,
  RequestKind,
  Decision,
  RequestedHandover,
} from '@millrace/metadata'
import { DecisionQueue, type TaskKind } from './decision-queue.ts'
import type { HandoverRequests } from './handover-requests.ts'
import type { Quorum } from './quorum/types.ts'

/**
 * Receives a response once the log entries that it depends on are committed. `index` is the last of those entries.
 *
 * If another controller takes over, the response is null. `index` is then {@link NOT_APPLIED} if the request had no
 * effect. Otherwise it is the index of the request's entry, which the next controller may still commit.
 *
 * If the decision requests handovers, the response waits for them too. `postponed` lists those that did not happen.
 */
export type ResponseCallback<R> = (response: R | null, index: number, postponed?: readonly RequestedHandover[]) => void

/** The `index` that accompanies a null response if nothing was written, so the request is safe to retry. */
export const NOT_APPLIED = -1

/**
 * Called when the quorum rejects an entry that this node proposed as leader. `proposedIndex` is the index of the last
 * accepted entry.
 */
export type Rejected = (proposedIndex: number) => void

/** The maximum encoded size of the records that one decision, or one part of it, may write. */
const DECISION_BYTES = 14 * 1024 * 1024

/** Thrown when a request's records do not fit into one Raft entry. Nothing was changed. */
export class DecisionTooLarge extends Error {
  override readonly name = 'DecisionTooLarge'
}

export interface ProposalsDeps {
  readonly world: World
  readonly quorum: Quorum
  readonly machine: ControllerMachine
  readonly index: number
  readonly rejected: Rejected
  readonly handovers: HandoverRequests
}

export interface TurnOptions {
  readonly bytes?: number
  readonly kind?: TaskKind
  /** Called instead of `run` if this controller resigns first. */
  readonly dropped?: () => void
}

export interface SubmitOptions {
  /** Called as soon as all of the request's changes are in the uncommitted image. */
  readonly decided?: () => void
  /** Called instead of the response if the request fails in a later turn, before it has written anything. */
  readonly failed?: (error: unknown) => void
}

/** A request in progress. A large request is processed in several parts. */
interface Submitted<K extends RequestKind> extends SubmitOptions {
  readonly request: RequestOf<K>
  readonly callback: ResponseCallback<ResponseOf<K>>
  parts: SplitDecision<ResponseOf<K>> | null
  /** The number of parts that have written records so far. */
  written: number
}

interface Waiting {
  readonly index: number
  /**
   * False while the response waits for a round of Raft heartbeats to confirm that this node is still the leader. No
   * such round is needed if an entry was proposed in the same event loop turn as the request, because committing that
   * entry proves the leadership.
   */
  isConfirmed: boolean
  readonly run: (committed: boolean) => void
}

/**
 * Passes requests to the controller's state machine and proposes the resulting records, batching each event loop turn
 * into as few Raft entries as possible. A response is sent once the records that it depends on are committed.
 *
 * A large decision is split into atomic parts, one per turn, while other requests wait in a {@link DecisionQueue}.
 *
 * A controller that was replaced during a pause must not respond with stale metadata. Every response therefore also
 * waits for proof that this node was still the leader after the request arrived. The proof is either the commit of a
 * later entry or a round of Raft heartbeats.
 */
export class Proposals {
  private readonly world: World
  private readonly quorum: Quorum
  private readonly machine: ControllerMachine
  private readonly rejected: Rejected
  private readonly handovers: HandoverRequests
  private readonly queue: DecisionQueue
  private replayed = 0
  private isDeciding = false
  private runs: Uint8Array[] = []
  private runBytes = 0
  private records = 0
  private undecided: ((committed: boolean, index: number) => void)[] = []
  private waiting: Waiting[] = []
  private readonly unconfirmed = new Set<(leads: boolean) => void>()
  private lastIndex: number
  private committedIndex: number
  private flushing = false
  private ended = false

  constructor(deps: ProposalsDeps) {
    this.world = deps.world
    this.quorum = deps.quorum
    this.machine = deps.machine
    this.rejected = deps.rejected
    this.handovers = deps.handovers
    this.lastIndex = deps.index
    this.committedIndex = deps.index
    this.queue = new DecisionQueue({
      timers: deps.world.timers,
      work: () => this.machine.visited + this.replayed,
      mustWait: () => this.lastIndex - this.committedIndex >= LIMITS.uncommittedParts,
    })
  }

  get hasEnded(): boolean {
    return this.ended
  }

  /** Whether a new request would have to wait behind other requests. */
  get isBusy(): boolean {
    return this.queue.isBusy
  }

  /** The bytes of the requests that wait in {@link enqueue}. */
  get waitingBytes(): number {
    return this.queue.bytes
  }

  /**
   * Calls `run` after the earlier requests of the same kind, so that it sees their effects in the image. Requests that
   * `run` submits go ahead of all queued work, and the first of them is processed synchronously.
   */
  enqueue(run: () => void, options: TurnOptions = {}): void {
    const task = {
      run: (): boolean => {
        run()
        return false
      },
      dropped: () => options.dropped?.(),
      bytes: options.bytes ?? 0,
    }
    this.queue.add(task, options.kind)
  }

  /**
   * Processes a request after the earlier ones. `callback` runs no sooner than the end of the event loop turn in which
   * the request is processed. If processing starts immediately, this can throw {@link DecisionTooLarge} or a state
   * machine error.
   */
  submit<K extends RequestKind>(
    request: RequestOf<K>,
    callback: ResponseCallback<ResponseOf<K>>,
    options: SubmitOptions = {},
  ): void {
    const submitted: Submitted<K> = { request, callback, parts: null, written: 0, ...options }
    let isLater = false
    const task = {
      run: () => (isLater ? this.decideOrResign(submitted) : this.decidePart(submitted)),
      dropped: () => this.respondLost(submitted),
      bytes: 0,
    }
    this.queue.follow(task, { mayRunNow: !this.isDeciding })
    isLater = true
  }

  /**
   * Responds to a request that changes no metadata, without waiting in the decision queue. The response still waits for
   * earlier proposals to commit.
   */
  respondUnqueued<R>(response: R, callback: ResponseCallback<R>): void {
    if (this.ended) return this.world.timers.endOfTurn(() => callback(null, NOT_APPLIED))
    this.undecided.push((committed, index) => (committed ? callback(response, index) : callback(null, NOT_APPLIED)))
    this.scheduleFlush()
  }

  committed(index: number): void {
    this.committedIndex = index
    this.respond()
    this.queue.resume()
  }

  /**
   * Calls `run(true)` once a majority confirms that this node is still the leader, or `run(false)` if it loses
   * leadership.
   */
  confirm(run: (leads: boolean) => void): void {
    if (this.ended) return this.world.timers.endOfTurn(() => run(false))
    this.unconfirmed.add(run)
    this.quorum.confirm(() => {
      if (this.unconfirmed.delete(run)) run(true)
    })
  }

  /** Gives all waiting requests a null response. Called when another controller takes over. */
  end(): void {
    if (this.ended) return
    this.ended = true
    const lost = [...this.waiting.map(({ run }) => run), ...this.undecided, ...this.unconfirmed]
    this.unconfirmed.clear()
    this.waiting = []
    this.undecided = []
    this.discard()
    // Fail all pending callbacks. A request whose records were already proposed ignores the NOT_APPLIED argument, and
    // reports the index of its entry instead.
    for (const run of lost) run(false, NOT_APPLIED)
    this.queue.end()
    this.handovers.end()
  }

  /**
   * Processes the next part of a request in a later turn, when errors can no longer be thrown to the submitter. If the
   * request has a `failed` callback and has written nothing, an error goes to that callback. Any other error makes the
   * controller resign and restart from the committed metadata.
   */
  private decideOrResign<K extends RequestKind>(submitted: Submitted<K>): boolean {
    try {
      return this.decidePart(submitted)
    } catch (error) {
      if (error instanceof BrokenInvariant) throw error
      if (submitted.written === 0 && submitted.failed !== undefined) {
        submitted.failed(error)
        return false
      }
      this.world.log.error({ request: submitted.request.kind, error }, 'the controller failed to complete a decision')
      // Report an unknown outcome, so that the broker does not resend the request.
      submitted.callback(null, this.lastIndex)
      this.resign()
      return false
    }
  }

  /** Processes the next part of a request. Returns whether more parts remain. */
  private decidePart<K extends RequestKind>(submitted: Submitted<K>): boolean {
    this.isDeciding = true
    try {
      submitted.parts ??= this.machine.decide(submitted.request)
      const step = submitted.parts.next()
      if (step.done === true) this.finish(submitted, step.value)
      else this.stageEarlierPart(submitted, step.value)
      return step.done !== true
    } finally {
      this.isDeciding = false
    }
  }

  private stageEarlierPart<K extends RequestKind>(submitted: Submitted<K>, records: readonly MetadataRecord[]): void {
    if (records.length === 0 || !this.stage(submitted, records, false)) return
    this.scheduleFlush()
    if (submitted.written === 1)
      this.world.log.info({ request: submitted.request.kind }, 'a long decision is written in parts')
  }

  private finish<K extends RequestKind>(
    submitted: Submitted<K>,
    { records, response, handovers = [] }: Decision<ResponseOf<K>>,
  ): void {
    const { request, callback } = submitted
    // A registration gets its own entry, proposed immediately, because the entry's index becomes the broker epoch.
    const alone = request.kind === 'registerBroker' && records.length > 0
    if (!this.stage(submitted, records, alone)) return this.respondLost(submitted)
    const changes = submitted.written > 0
    // Do not report NOT_APPLIED if earlier parts were proposed. They may be committed even if the last part is not.
    const earlier = submitted.written > (records.length > 0 ? 1 : 0) ? this.lastIndex : NOT_APPLIED
    this.undecided.push((committed, at) => {
      const index = Math.max(at, earlier)
      if (!committed) return callback(null, changes ? index : NOT_APPLIED)
      if (handovers.length === 0) return callback(response, index)
      this.handovers.run(handovers, (postponed, last) => callback(postponed && response, last, postponed ?? []))
    })
    if (alone) this.queueResponses({ isConfirmed: true })
    else this.scheduleFlush()
    submitted.decided?.()
  }

  /**
   * Adds a part's records to the next entry and applies them to the uncommitted image. Returns false if this controller
   * has resigned.
   */
  private stage<K extends RequestKind>(
    submitted: Submitted<K>,
    records: readonly MetadataRecord[],
    alone: boolean,
  ): boolean {
    if (records.length === 0) return !this.ended
    // Encode the records first, so that we never apply records that cannot be proposed.
    const run = encodeRecords(records)
    if (run.length > DECISION_BYTES)
      throw new DecisionTooLarge(
        `the decision about ${submitted.request.kind} has ${run.length} bytes, the limit is ${DECISION_BYTES}`,
      )
    if (alone || (this.runBytes > 0 && this.runBytes + run.length > LIMITS.metadataEntryBytes)) this.flush()
    if (this.ended) return false
    this.runs.push(run)
    this.runBytes += run.length
    this.records += records.length
    const index = alone ? this.propose() : this.lastIndex
    if (index === null) return false
    for (const record of records) this.machine.replay(record, index)
    this.replayed += records.length
    submitted.written++
    return true
  }

  private respondLost<K extends RequestKind>({ callback, written }: Submitted<K>): void {
    const index = written > 0 ? this.lastIndex : NOT_APPLIED
    this.world.timers.endOfTurn(() => callback(null, index))
  }

  private scheduleFlush(): void {
    if (this.flushing) return
    this.flushing = true
    this.world.timers.endOfTurn(() => {
      this.flushing = false
      this.flush()
    })
  }

  /** Proposes the decisions of this turn and queues their responses. */
  private flush(): void {
    if (this.ended) return
    if (this.runs.length === 0) this.queueUntilConfirmed()
    else if (this.propose() !== null) this.queueResponses({ isConfirmed: true })
  }

  private queueUntilConfirmed(): void {
    const queued = this.queueResponses({ isConfirmed: false })
    if (queued.length === 0) return
    this.confirm((leads) => {
      for (const response of queued) response.isConfirmed = leads
      this.respond()
    })
  }

  private propose(): number | null {
    const at = this.quorum.propose(joinBatch(this.runs, this.records))
    this.discard()
    if (at === null) {
      this.resign()
      return null
    }
    this.lastIndex = at.index
    return at.index
  }

  private resign(): void {
    this.end()
    this.rejected(this.lastIndex)
  }

  private discard(): void {
    this.runs = []
    this.runBytes = 0
    this.records = 0
  }

  private queueResponses({ isConfirmed }: Pick<Waiting, 'isConfirmed'>): readonly Waiting[] {
    const index = this.lastIndex
    const queued = this.undecided.map((run): Waiting => ({
      index,
      isConfirmed,
      run: (committed) => run(committed, index),
    }))
    this.undecided = []
    for (const response of queued) this.waiting.push(response)
    return queued
  }

  /** Sends the responses that are ready, in request order. */
  private respond(): void {
    const next = this.waiting.findIndex(({ index, isConfirmed }) => index > this.committedIndex || !isConfirmed)
    for (const { run } of this.waiting.splice(0, next === -1 ? this.waiting.length : next)) run(true)
  }
}
