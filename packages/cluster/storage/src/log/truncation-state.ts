import { assert } from '@millrace/base'
import type { Segment } from '../segment/segment.ts'

/** Truncations that are done in memory, and not yet in the files. */
interface Delayed {
  /** The lowest offset among the delayed truncations. */
  readonly offset: number
  /** The removed segments whose files have not been renamed yet, newest first. */
  readonly detached: readonly Segment[]
}

export type TruncationPhase =
  | { readonly kind: 'applied' }
  | ({ readonly kind: 'truncating' } & Delayed)
  | ({ readonly kind: 'restarting'; readonly formerStart: number } & Delayed)

const APPLIED: TruncationPhase = { kind: 'applied' }

/**
 * Tracks whether a log's truncations have reached its files. `LogTruncator` does the I/O. A *restart* is a truncation
 * that empties the log, which then continues at a new offset.
 *
 * | Phase      | The segment files                | Entered by                                     |
 * |------------|----------------------------------|------------------------------------------------|
 * | applied    | match the log                    | `onApplied`, after the last journal entry      |
 * | truncating | still have the truncated records | `delayTruncation`, unless already `restarting` |
 * | restarting | all date from before the restart | `delayRestart`                                 |
 *
 * In any phase, a journal write, a file sync or the removal of producer snapshots may still be pending.
 */
export class TruncationState {
  #phase = APPLIED
  /**
   * The kind of change that is waiting for a sync, or null. `restart` means that the log was emptied to continue at a
   * new offset, and takes precedence if both kinds are waiting.
   */
  #unsynced: 'truncation' | 'restart' | null = null
  /** The number of truncations that are not journaled yet. */
  #unjournaled = 0
  #lastGroup: number
  readonly #staleSnapshots = new Set<string>()

  constructor(creationGroup: number) {
    this.#lastGroup = creationGroup
  }

  get phase(): TruncationPhase {
    return this.#phase
  }

  get isDelayed(): boolean {
    return this.#phase.kind !== 'applied'
  }

  /** Whether a process crash would restore the truncated records and lose those appended since. */
  get mayBeUndone(): boolean {
    return this.isDelayed || this.#unjournaled > 0
  }

  /** Whether truncated data is still in the files, where startup could find it. */
  get isUnfinished(): boolean {
    return this.mayBeUndone || this.#staleSnapshots.size > 0
  }

  get unsynced(): 'truncation' | 'restart' | null {
    return this.#unsynced
  }

  /**
   * The sequence number of the journal write ("group") that records the log's latest truncation, restart or creation.
   */
  get lastGroup(): number {
    return this.#lastGroup
  }

  /**
   * The producer snapshots that a truncation has invalidated, but whose files still exist. Removal is deferred during a
   * resource shortage, or if there are too many files for one event loop turn.
   */
  get staleSnapshots(): ReadonlySet<string> {
    return this.#staleSnapshots
  }

  /** Records a delayed truncation, merging it with any that are already waiting. */
  delayTruncation(offset: number, detached: readonly Segment[]): void {
    const phase = this.#phase
    this.#phase =
      phase.kind === 'applied'
        ? { kind: 'truncating', offset, detached }
        : { ...phase, offset: Math.min(phase.offset, offset), detached: [...phase.detached, ...detached] }
  }

  /**
   * Like `delayTruncation`, but for a log that was emptied and continues at a new offset. `formerStart` is the previous
   * log start.
   */
  delayRestart(offset: number, detached: readonly Segment[], formerStart: number): void {
    this.delayTruncation(offset, detached)
    if (this.#phase.kind === 'truncating') this.#phase = { ...this.#phase, kind: 'restarting', formerStart }
  }

  /** Called when the files of the first `count` detached segments have been renamed for deletion. */
  onDiscarded(count: number): void {
    assert(this.#phase.kind !== 'applied', 'no truncation is delayed')
    this.#phase = { ...this.#phase, detached: this.#phase.detached.slice(count) }
  }

  onApplied(): void {
    assert(this.#phase.kind !== 'applied', 'no truncation is delayed')
    assert(this.#phase.detached.length === 0, 'truncated segments still have their names')
    this.#phase = APPLIED
  }

  onQueued(): void {
    this.#unjournaled++
  }

  onJournaled(group: number): void {
    assert(this.#unjournaled > 0, 'the journal has a truncation that was not queued')
    this.#unjournaled--
    this.#lastGroup = group
  }

  markUnsynced(change: 'truncation' | 'restart'): void {
    if (this.#unsynced !== 'restart') this.#unsynced = change
  }

  /**
   * Called after a sync. If the log was emptied but its old files are still in place, that change stays unsynced,
   * because a crash would restore the old log.
   */
  onSynced(): void {
    if (this.#unsynced !== 'restart' || !this.isDelayed) this.#unsynced = null
  }

  addStaleSnapshot(name: string): void {
    this.#staleSnapshots.add(name)
  }

  onSnapshotRemoved(name: string): void {
    this.#staleSnapshots.delete(name)
  }
}
