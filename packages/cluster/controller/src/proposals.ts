import { LIMITS, type World } from '@millrace/base'
import { encodeRecords, joinBatch } from '@millrace/metadata'
import type { ResponseOf, RequestOf, ControllerMachine, MetadataRecord, RequestKind } from '@millrace/metadata'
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

/** The maximum size of one decision. The failure of a broker in the largest allowed cluster needs less. */
const DECISION_BYTES = 14 * 1024 * 1024

/** The records of a decision are too large for one entry. Nothing was decided. */
export class DecisionTooLarge extends Error {
  override readonly name = 'DecisionTooLarge'
}

interface Waiting {
  readonly index: number
  /** False while it waits for a round of heartbeats, because its turn proposed no entry. */
  isConfirmed: boolean
  readonly run: (committed: boolean) => void
}

/**
 * Gives requests to the machine, proposes the records of one turn together in as few entries as possible, and sends each response when the
 * last record on which it depends is committed. The records of one decision are never split.
 *
 * No response is sent before a majority has confirmed this leadership after the request came: by the commit of an entry that was proposed
 * after it, or else by a round of heartbeats. Otherwise a controller that was replaced during a process pause would respond from stale metadata.
 */
export class Proposals {
  private readonly world: World
  private readonly quorum: Quorum
  private readonly machine: ControllerMachine
  private readonly rejected: Rejected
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

  constructor(parts: { world: World; quorum: Quorum; machine: ControllerMachine; index: number; rejected: Rejected }) {
    this.world = parts.world
    this.quorum = parts.quorum
    this.machine = parts.machine
    this.rejected = parts.rejected
    this.lastIndex = parts.index
    this.committedIndex = parts.index
  }

  /** The index of the last entry with a decision, committed or not. */
  get proposedIndex(): number {
    return this.lastIndex
  }

  /**
   * Decides at once; the response comes at the end of this turn at the earliest. Throws {@link DecisionTooLarge}, and errors of the
   * machine.
   */
  submit<K extends RequestKind>(request: RequestOf<K>, callback: ResponseCallback<ResponseOf<K>>): void {
    // The broker epoch is the index of the registration's entry. So this entry is proposed at once and contains nothing else.
    const alone = request.kind === 'registerBroker'
    if (alone) this.flush()
    if (this.ended) return this.respondLost(callback)
    const { records, response } = this.machine.handle(request, this.world.clock.wallMs())
    // The records are encoded before they are replayed, so that nothing is replayed that cannot be proposed.
    const run = encodeRecords(records)
    if (run.length > DECISION_BYTES)
      throw new DecisionTooLarge(
        `the decision about ${request.kind} has ${run.length} bytes, the limit is ${DECISION_BYTES}`,
      )
    if (this.runBytes > 0 && this.runBytes + run.length > LIMITS.metadataEntryBytes) this.flush()
    if (this.ended) return this.respondLost(callback)
    const changes = records.length > 0
    this.undecided.push((committed, index) =>
      committed ? callback(response, index) : callback(null, changes ? index : NOT_APPLIED),
    )
    if (changes) this.add(records, run, alone)
    this.scheduleFlush()
  }

  committed(index: number): void {
    this.committedIndex = index
    this.respond()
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
  }

  private respondLost(callback: ResponseCallback<never>): void {
    this.world.timers.endOfTurn(() => callback(null, NOT_APPLIED))
  }

  private scheduleFlush(): void {
    if (this.flushing) return
    this.flushing = true
    this.world.timers.endOfTurn(() => {
      this.flushing = false
      this.flush()
    })
  }

  private add(records: readonly MetadataRecord[], run: Uint8Array, alone: boolean): void {
    this.runs.push(run)
    this.runBytes += run.length
    this.records += records.length
    const index = alone ? this.propose() : this.lastIndex
    if (index === null) return
    for (const record of records) this.machine.replay(record, index)
    if (alone) this.queueResponses({ isConfirmed: true })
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
      this.end()
      this.rejected(this.lastIndex)
      return null
    }
    this.lastIndex = at.index
    return at.index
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
