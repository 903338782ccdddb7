import { assert } from '@millrace/base'
import type { Segment } from '../segment/segment.ts'

/** Truncations that are done in memory, and not yet in the files. */
interface Delayed {
  /** The lowest of their offsets. */
  readonly offset: number
  /** Segments that were removed from the log and whose files still have their names, the last one first. */
  readonly detached: readonly Segment[]
}

export type TruncationPhase =
  | { readonly kind: 'applied' }
  | ({ readonly kind: 'truncating' } & Delayed)
  | ({ readonly kind: 'restarting'; readonly formerStart: number } & Delayed)

const APPLIED: TruncationPhase = { kind: 'applied' }

/**
 * Owns how far the truncations of one log have got on their way to the disk. It does no I/O; `LogTruncator` does.
 *
 * | Phase      | The segment files                | Entered by                                   |
 * |------------|----------------------------------|----------------------------------------------|
 * | applied    | match the log                    | `onApplied`, after the last journal entry    |
 * | truncating | still have the truncated records | `delayTruncation`, unless a restart waits    |
 * | restarting | all belong to the former log     | `delayRestart`                               |
 *
 * In any phase, the journal, a sync of the files and the removal of producer snapshots may be outstanding.
 */
export class TruncationState {
  #phase = APPLIED
  /** The largest change that no sync of the files has covered. */
  #unsynced: 'truncation' | 'restart' | null = null
  /** Truncations that the journal does not have yet. */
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

  /** A crash of the process would restore what was truncated, and remove what was appended since. */
  get mayBeUndone(): boolean {
    return this.isDelayed || this.#unjournaled > 0
  }

  /** Something that was truncated is still in the files, and startup would find it if it trusted them. */
  get isUnfinished(): boolean {
    return this.mayBeUndone || this.#staleSnapshots.size > 0
  }

  get unsynced(): 'truncation' | 'restart' | null {
    return this.#unsynced
  }

  /** The journal's group with the last truncation or restart of the log, or with its creation. */
  get lastGroup(): number {
    return this.#lastGroup
  }

  /** The names of producer snapshots of truncated records. A resource was missing to remove them, or they are too many for one turn. */
  get staleSnapshots(): ReadonlySet<string> {
    return this.#staleSnapshots
  }

  /** Merges the truncation with those that already wait. */
  delayTruncation(offset: number, detached: readonly Segment[]): void {
    const phase = this.#phase
    this.#phase =
      phase.kind === 'applied'
        ? { kind: 'truncating', offset, detached }
        : { ...phase, offset: Math.min(phase.offset, offset), detached: [...phase.detached, ...detached] }
  }

  /** The same for a truncation that replaces all segments of a log that started at `formerStart`. */
  delayRestart(offset: number, detached: readonly Segment[], formerStart: number): void {
    this.delayTruncation(offset, detached)
    if (this.#phase.kind === 'truncating') this.#phase = { ...this.#phase, kind: 'restarting', formerStart }
  }

  /** The files of the first `count` detached segments have given up their names. */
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

  /** While a restart is delayed, a crash restores the old files, however often the new ones are synced. */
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
