import {
  assert,
  type Entry,
  type IoError,
  LIMITS,
  runInTurns,
  type Timer,
  type Timers,
  TurnBudget,
} from '@millrace/base'
import type { VoterSet, VotersCodec } from '@millrace/raft'
import type { MemberLog } from './member-log.ts'
import { snapshotVoterSet, type Snapshot } from './snapshot-format.ts'
import type { QuorumListener } from './types.ts'

/** About the size of a record that changes a partition. */
const CHANGE_BYTES = 48

export interface ApplierDeps {
  readonly timers: Timers
  readonly log: MemberLog
  readonly codec: VotersCodec
  readonly listener: Pick<QuorumListener, 'committed' | 'restore'>
  /** Called after each group of entries. */
  progressed(): void
  failed(error: IoError): void
}

/**
 * Passes snapshots and committed entries to the state machine, in order and exactly once, limiting the work per event
 * loop turn.
 */
export class Applier {
  readonly #deps: ApplierDeps
  readonly #budget: TurnBudget
  #reading = false
  #stopped = false
  #commitIndex = 0
  #loading: Timer | null = null
  /** The entries that were read from disk but did not fit into the last turn's budget. */
  #read: readonly Entry[] = []
  /** The index of the last applied entry. While `isLoading`, it is the index of the snapshot being loaded. */
  index = 0
  term = 0
  isLoading = false
  /** The voter set at `index`. */
  voterSet: VoterSet = snapshotVoterSet(null)
  /**
   * The payload bytes applied since the last snapshot. An entry counts as at least `CHANGE_BYTES` per partition that it
   * changes, because even a small entry is slow to replay if it changes many partitions.
   */
  bytesSinceSnapshot = 0
  /** The size of the last snapshot. */
  snapshotBytes = 0

  constructor(deps: ApplierDeps) {
    this.#deps = deps
    this.#budget = new TurnBudget(deps.timers, LIMITS.metadataTurnChanges, () => this.#applyNext())
  }

  commitTo(commitIndex: number): void {
    if (commitIndex <= this.#commitIndex) return
    this.#commitIndex = commitIndex
    this.#applyNext()
  }

  /** Replaces the applied state with a snapshot, abandoning any snapshot that is still loading. */
  restore(snapshot: Snapshot): void {
    const { index, term, content } = snapshot
    assert(index > this.index, 'a snapshot must be newer than the applied state')
    this.index = index
    this.term = term
    this.voterSet = snapshotVoterSet(snapshot)
    this.#commitIndex = Math.max(this.#commitIndex, index)
    this.#read = []
    this.bytesSinceSnapshot = 0
    this.snapshotBytes = content.length
    this.#loading?.cancel()
    this.isLoading = true
    const loading = runInTurns(this.#deps.timers, this.#deps.listener.restore(content, index, term), () => {
      this.isLoading = false
      this.#loading = null
      this.#applyNext()
    })
    if (this.isLoading) this.#loading = loading
  }

  stop(): void {
    this.#stopped = true
    this.#loading?.cancel()
    this.#budget.end()
  }

  #applyNext(): void {
    while (!this.#reading && !this.isLoading && !this.#budget.isSpent && this.index < this.#commitIndex) {
      if (this.#read.length > 0) {
        this.#read = this.#apply(this.#read)
        continue
      }
      const entries = this.#deps.log.recent(this.index + 1, this.#commitIndex, LIMITS.raftReadBytes)
      if (entries === null) return this.#readNext()
      this.#apply(entries)
    }
  }

  #readNext(): void {
    this.#reading = true
    this.#deps.log.read(this.index + 1, this.#commitIndex, LIMITS.raftReadBytes, (error, entries) => {
      this.#reading = false
      if (this.#stopped) return
      if (error !== null) return this.#deps.failed(error)
      // Discard the entries if a snapshot replaced the state while they were being read.
      if (entries[0]?.index === this.index + 1) this.#read = entries
      this.#applyNext()
    })
  }

  /** Applies entries until this turn's budget is spent, and returns the rest. */
  #apply(entries: readonly Entry[]): readonly Entry[] {
    const { codec, listener, log } = this.#deps
    let applied = 0
    for (const { index, term, kind, payload } of entries) {
      if (this.#budget.isSpent) break
      assert(index === this.index + 1, 'entries are applied once each, without a gap')
      assert(index <= this.#commitIndex, 'only committed entries are applied')
      applied++
      this.index = index
      this.term = term
      if (kind === 'voters') this.voterSet = codec.decode(payload)
      const work = kind === 'data' ? listener.committed(index, term, payload) : 0
      this.bytesSinceSnapshot += Math.max(payload.length, work * CHANGE_BYTES)
      this.#budget.spend(Math.max(1, work))
    }
    log.forget(this.index)
    this.#deps.progressed()
    return entries.slice(applied)
  }
}
