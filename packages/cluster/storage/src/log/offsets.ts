import { assert } from '@millrace/base'
import type { Generation } from '../types.ts'

export interface InitialOffsets {
  readonly logStart: number
  readonly endOffset: number
  readonly durableEnd: number
  readonly highWatermark: number
  readonly cleanedEnd?: number
}

/** Owns the offsets of one log. It does no I/O. */
export class LogOffsets {
  #generation: Generation = 0
  #start: number
  #end: number
  #durableEnd: number
  #syncedEnd: number
  #highWatermark: number
  #cleanedEnd: number
  /** The lowest offset that startup may replay from the journal. */
  #replayStart = 0
  #highestRecoveryPoint = 0
  /**
   * The highest offset that the journal may have recorded as the end of a large append. Only a journaled truncation
   * lowers it.
   */
  #largeAppendEnd = 0
  /**
   * Set while changes to the log start offset are waiting to be journaled. `formerStart` is the offset that a crash
   * would restore, and `count` is the number of pending changes.
   */
  #unjournaled: { formerStart: number; count: number } | null = null

  constructor(initial: InitialOffsets) {
    this.#start = initial.logStart
    this.#end = initial.endOffset
    this.#durableEnd = this.#syncedEnd = initial.durableEnd
    this.#highWatermark = initial.highWatermark
    this.#cleanedEnd = initial.cleanedEnd ?? 0
  }

  get generation(): Generation {
    return this.#generation
  }

  get start(): number {
    return this.#start
  }

  get formerStart(): number | null {
    return this.#unjournaled?.formerStart ?? null
  }

  get end(): number {
    return this.#end
  }

  /** Records below this offset survive a power loss, in the segments or in the journal. */
  get durableEnd(): number {
    return this.#durableEnd
  }

  /** Records below this offset are durable and synced in their segments. */
  get syncedEnd(): number {
    return Math.min(this.#syncedEnd, this.#durableEnd)
  }

  get highWatermark(): number {
    return this.#highWatermark
  }

  /** Below this offset the log is compacted. */
  get cleanedEnd(): number {
    return this.#cleanedEnd
  }

  /** The highest recovery point that may have reached a checkpoint file. Only a journaled truncation lowers it. */
  get highestRecoveryPoint(): number {
    return this.#highestRecoveryPoint
  }

  /**
   * The log end offset that crash recovery may require. If the segment files end below this offset, recovery may treat
   * the log as corrupt.
   */
  get minRecoveredEnd(): number {
    return Math.max(this.#highestRecoveryPoint, this.#largeAppendEnd)
  }

  /** Whether startup may replay records below `end` from the journal. */
  mayReplayBelow(end: number): boolean {
    return end > this.#replayStart
  }

  advanceEnd(end: number): void {
    this.#end = end
  }

  markDurable(end: number): void {
    assert(end <= this.#end, 'the durable end is above the log end')
    this.#durableEnd = Math.max(this.#durableEnd, end)
  }

  markSynced(end: number): void {
    this.#syncedEnd = Math.max(this.#syncedEnd, end)
  }

  markCleaned(end: number): void {
    this.#cleanedEnd = end
  }

  /** Records that the journal will no longer replay the records below `end`. */
  markReleased(end: number): void {
    this.#replayStart = Math.max(this.#replayStart, end)
  }

  setHighWatermark(offset: number): void {
    this.#highWatermark = offset
  }

  /** Call this before a checkpoint with this recovery point is written. */
  promiseRecoveryPoint(recoveryPoint: number): void {
    this.#highestRecoveryPoint = Math.max(this.#highestRecoveryPoint, recoveryPoint)
  }

  /**
   * Call this before journaling the end offset of a large append. That entry makes crash recovery expect the segment
   * files to reach the current log end.
   */
  promiseLargeAppend(): void {
    this.#largeAppendEnd = this.#end
  }

  /** Sets the log start from the checkpoint, once the journal is replayed. */
  restoreStart(start: number): void {
    this.#start = start
  }

  advanceStart(start: number): void {
    assert(start > this.#start && start <= this.#end, 'the log start must rise, and at most to the log end')
    this.#start = start
    // Raise the high watermark to the new log start, but not beyond the durable end. On a follower, the leader's log
    // start can be ahead of the synced records, and recovery assumes that everything below a checkpointed high
    // watermark is on disk.
    this.#highWatermark = Math.max(this.#highWatermark, Math.min(start, this.#durableEnd))
  }

  /** Called when a new log start, replacing `formerStart`, has been queued for the journal. */
  onStartQueued(formerStart: number): void {
    this.#unjournaled ??= { formerStart, count: 0 }
    this.#unjournaled.count++
  }

  onStartJournaled(start: number): void {
    assert(this.#unjournaled !== null, 'the journal has a log start that was not queued')
    this.#unjournaled.formerStart = start
    if (--this.#unjournaled.count === 0) this.#unjournaled = null
  }

  /**
   * Starts a new generation before a truncation, so that the results of reads, syncs and journal writes in progress are
   * discarded. This prevents the following race:
   *
   * 1. A sync begins while the log ends at 100.
   * 2. The log is truncated to 80, and receives records 80 to 99 from a new leader.
   * 3. The sync completes and reports 100 as durable, so the follower acknowledges records that were never synced.
   */
  nextGeneration(): void {
    this.#generation++
  }

  /**
   * Caps the log's offsets at the new end, except for the log start. `#highestRecoveryPoint` and `#largeAppendEnd` are
   * lowered later, by `onTruncationApplied`.
   */
  truncateTo(end: number): void {
    assert(end < this.#end, 'a truncation must lower the log end')
    this.#end = end
    this.#durableEnd = Math.min(this.#durableEnd, end)
    this.#syncedEnd = Math.min(this.#syncedEnd, end)
    this.#highWatermark = Math.min(this.#highWatermark, end)
    this.#cleanedEnd = Math.min(this.#cleanedEnd, end)
    this.#replayStart = Math.min(this.#replayStart, end)
  }

  /** Resets the offsets to those of an empty log that continues at `offset`. */
  truncateFullyAt(offset: number): void {
    this.#start = this.#end = this.#durableEnd = this.#syncedEnd = this.#highWatermark = offset
    this.#cleanedEnd = this.#replayStart = 0
  }

  /** Prepares an empty log for a first batch that begins at `base` and contains the log start. */
  beginAtBatch(base: number): void {
    assert(base <= this.#start, 'the first batch begins above the log start')
    this.#end = base
    this.#syncedEnd = Math.min(this.#syncedEnd, base)
    this.#cleanedEnd = Math.min(this.#cleanedEnd, base)
    this.#replayStart = 0
  }

  /**
   * Called when a delayed truncation to `end` has reached the files. A checkpoint in progress may still write the old,
   * higher recovery point. This is safe: the journal keeps the truncation until the next checkpoint, and recovery gives
   * the journal precedence.
   */
  onTruncationApplied(end: number): void {
    this.#highestRecoveryPoint = Math.min(this.#highestRecoveryPoint, end)
    this.#largeAppendEnd = Math.min(this.#largeAppendEnd, end)
    this.#syncedEnd = Math.min(this.#syncedEnd, end)
  }

  checkInvariants(): void {
    assert(this.#durableEnd <= this.#end, 'the durable end is above the log end')
    assert(this.#syncedEnd <= this.#end, 'the synced end is above the log end')
    assert(this.#replayStart <= this.#end, 'the journal has released records above the log end')
  }
}
