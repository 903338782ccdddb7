import { BrokenInvariant, LIMITS, type World } from '@millrace/base'
import { encodeRecords, joinBatch } from '@millrace/metadata'
import type {
  ResponseOf,
  RequestOf,
  ControllerMachine,
  MetadataRecord,
  SplitDecision,
  RequestKind,
} from '@millrace/metadata'
import { DecisionQueue, type TaskKind } from './decision-queue.ts'
import type { Quorum } from './quorum/types.ts'

/**
 * Gets the response when it is committed; `index` is the last entry on which it depends. Null: another controller takes over. Then `index` is that
 * of the entry with the decision, which the next controller may still commit, or {@link NOT_APPLIED}.
 */
export type ResponseCallback<R> = (response: R | null, index: number) => void

/** The index of a null response when nothing was written, so that the request can be retried. */
export const NOT_APPLIED = -1

/** Called when the quorum rejects an entry although this node was the leader. `proposedIndex` is that of the last accepted one. */
export type Rejected = (proposedIndex: number) => void

/** The maximum size of one part of a decision. */
const DECISION_BYTES = 14 * 1024 * 1024

/** The records of a decision are too large for one entry. Nothing was decided. */
export class DecisionTooLarge extends Error {
  override readonly name = 'DecisionTooLarge'
}

export interface ProposalsDeps {
  readonly world: World
  readonly quorum: Quorum
  readonly machine: ControllerMachine
  readonly index: number
  readonly rejected: Rejected
  /** Whether some node may run a release that knows no split decisions. */
  hasOlderNodes(): boolean
}

export interface TurnOptions {
  readonly bytes?: number
  readonly kind?: TaskKind
  /** Called instead of `run` if this controller resigns before. */
  readonly dropped?: () => void
}

export interface SubmitOptions {
  /** Called as soon as the image has the whole decision. */
  readonly decided?: () => void
  /** Called instead of the response if the request fails in a later turn, before it has written anything. */
  readonly failed?: (error: unknown) => void
}

/** A request from its submission to its last part. */
interface Submitted<K extends RequestKind> extends SubmitOptions {
  readonly request: RequestOf<K>
  readonly callback: ResponseCallback<ResponseOf<K>>
  parts: SplitDecision<ResponseOf<K>> | null
  /** How many of its parts had records. */
  written: number
}

interface Waiting {
  readonly index: number
  /** False while it waits for a round of heartbeats, because its turn proposed no entry. */
  isConfirmed: boolean
  readonly run: (committed: boolean) => void
}

/**
 * Gives requests to the machine, proposes the records of one turn together in as few entries as possible, and sends each response when the
 * last record on which it depends is committed. A split decision takes one turn for each part, and the others wait in a
 * {@link DecisionQueue}. The records of one part are never split.
 *
 * No response is sent before a majority has confirmed this leadership after the request came: by the commit of an entry that was proposed
 * after it, or else by a round of heartbeats. Otherwise a controller that was replaced during a process pause would respond from stale metadata.
 */
export class Proposals {
  private readonly world: World
  private readonly quorum: Quorum
  private readonly machine: ControllerMachine
  private readonly rejected: Rejected
  private readonly hasOlderNodes: () => boolean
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
    this.lastIndex = deps.index
    this.committedIndex = deps.index
    this.hasOlderNodes = () => deps.hasOlderNodes()
    this.queue = new DecisionQueue({
      timers: deps.world.timers,
      work: () => this.machine.visited + this.replayed,
      mustWait: () => this.lastIndex - this.committedIndex >= LIMITS.uncommittedParts,
    })
  }

  get hasEnded(): boolean {
    return this.ended
  }

  /** Whether a request that comes now has to wait for others. */
  get isBusy(): boolean {
    return this.queue.isBusy
  }

  /** The bytes of the requests that wait in {@link enqueue}. */
  get waitingBytes(): number {
    return this.queue.bytes
  }

  /**
   * Calls `run` when the earlier requests of its kind are decided, so that it can build requests from the image. Those that it submits come next, and the
   * first one begins at once.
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
   * Decides when the earlier requests are decided; the response comes at the end of that turn at the earliest.
   * If the decision begins at once, this throws {@link DecisionTooLarge}, and errors of the machine.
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

  /** Gives a response that needs no decision, without waiting for the queue. Like any other it waits for what was proposed before. */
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

  /** Calls `run` with true when a majority has confirmed this leadership after this call, or with false when it has ended. */
  confirm(run: (leads: boolean) => void): void {
    if (this.ended) return this.world.timers.endOfTurn(() => run(false))
    this.unconfirmed.add(run)
    this.quorum.confirm(() => {
      if (this.unconfirmed.delete(run)) run(true)
    })
  }

  /** Another controller takes over. All waiting requests get a null response. */
  end(): void {
    if (this.ended) return
    this.ended = true
    const lost = [...this.waiting.map(({ run }) => run), ...this.undecided, ...this.unconfirmed]
    this.unconfirmed.clear()
    this.waiting = []
    this.undecided = []
    this.discard()
    // Those that wait for an entry know its index themselves.
    for (const run of lost) run(false, NOT_APPLIED)
    this.queue.end()
  }

  /**
   * The submitter cannot catch an error in a later turn. Unless it can be notified that nothing was decided, the controller starts again from the
   * committed metadata, as if it had failed here.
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
      // The broker must not send the request again.
      submitted.callback(null, this.lastIndex)
      this.resign()
      return false
    }
  }

  /** Returns whether there are more parts. */
  private decidePart<K extends RequestKind>(submitted: Submitted<K>): boolean {
    this.isDeciding = true
    try {
      submitted.parts ??= this.machine.decide(submitted.request, { hasOlderNodes: this.hasOlderNodes() })
      const step = submitted.parts.next()
      if (step.done === true) this.finish(submitted, step.value.records, step.value.response)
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
    records: readonly MetadataRecord[],
    response: ResponseOf<K>,
  ): void {
    const { request, callback } = submitted
    // The broker epoch is the index of the registration's entry. So this entry is proposed at once and contains nothing else.
    const alone = request.kind === 'registerBroker' && records.length > 0
    if (!this.stage(submitted, records, alone)) return this.respondLost(submitted)
    const changes = submitted.written > 0
    // The earlier parts may be committed even if the last one is never proposed.
    const earlier = submitted.written > (records.length > 0 ? 1 : 0) ? this.lastIndex : NOT_APPLIED
    this.undecided.push((committed, at) => {
      const index = Math.max(at, earlier)
      return committed ? callback(response, index) : callback(null, changes ? index : NOT_APPLIED)
    })
    if (alone) this.queueResponses({ isConfirmed: true })
    else this.scheduleFlush()
    submitted.decided?.()
  }

  /** Adds the records of a part to the next entry, and replays them. False if this controller has resigned. */
  private stage<K extends RequestKind>(
    submitted: Submitted<K>,
    records: readonly MetadataRecord[],
    alone: boolean,
  ): boolean {
    if (records.length === 0) return !this.ended
    // The records are encoded before they are replayed, so that nothing is replayed that cannot be proposed.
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
      for (const one of queued) one.isConfirmed = leads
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
    for (const one of queued) this.waiting.push(one)
    return queued
  }

  /** Responses are sent in the order of their requests. */
  private respond(): void {
    const next = this.waiting.findIndex(({ index, isConfirmed }) => index > this.committedIndex || !isConfirmed)
    for (const { run } of this.waiting.splice(0, next === -1 ? this.waiting.length : next)) run(true)
  }
}
