import { assert, checkSafeInteger } from '@millrace/base'
import type { EpochHistory, FlushMode, LogState } from './types.ts'

/** The offsets and epochs of this replica's own log, and its high watermark. */
export class LocalLog {
  logStart: number
  endOffset: number
  durableEnd: number
  generation: number
  highWatermark: number
  readonly history: EpochHistory
  private readonly flushMode: FlushMode

  constructor(state: LogState, history: EpochHistory, flushMode: FlushMode) {
    this.logStart = checkSafeInteger(state.logStart)
    this.endOffset = checkSafeInteger(state.endOffset)
    this.durableEnd = checkSafeInteger(state.durableEnd)
    this.generation = state.generation
    assert(this.logStart <= this.endOffset, `log start ${this.logStart} is above the end ${this.endOffset}`)
    // Clamp the checkpointed high watermark to the log's range. The checkpoint can be below the log start after a
    // DeleteRecords, or beyond the log end after a crash.
    this.highWatermark = Math.max(this.logStart, Math.min(checkSafeInteger(state.highWatermark), this.endOffset))
    this.history = history
    this.flushMode = flushMode
  }

  /**
   * The offset up to which this replica may acknowledge records: what is on disk, or in page-cache mode what is in the
   * log.
   */
  get ackableEnd(): number {
    return this.flushMode === 'fsync' ? this.durableEnd : this.endOffset
  }

  /**
   * The log start offset that this replica may acknowledge. A new log start counts only once the node has applied it to
   * the log and it is on disk.
   */
  get ackableStart(): number {
    return Math.min(this.logStart, this.history.logStart ?? Infinity, this.history.formerStart ?? Infinity)
  }

  get purgedEnd(): number {
    return this.history.purgedEnd ?? 0
  }

  /**
   * Detects a compacted log that may be missing keys. Compaction removes a key's old records because a newer record
   * exists. If that newer record is then truncated, or was never copied, the key is gone. Returns the epoch of the
   * leader whose log had the newer records, or null if this log has them all.
   */
  incompleteEpoch(): number | null {
    const { epoch = 0, endOffset = 0 } = this.history.compactionMark ?? {}
    const covered = this.history.epochEnd(epoch)?.endOffset ?? 0
    return this.logStart < covered && covered < endOffset ? epoch : null
  }

  /**
   * The epoch of the last record, -1 for an empty log. Epochs without a record do not count, because only records can
   * diverge.
   */
  lastEpoch(): number {
    return this.endOffset === this.logStart ? -1 : this.epochAt(this.endOffset - 1)
  }

  /** The leader epoch of the record at `offset`; -1 if the log does not know it. */
  epochAt(offset: number): number {
    let found = this.history.epochEnd(Number.MAX_SAFE_INTEGER)
    while (found !== null) {
      const before = this.history.epochEnd(found.epoch - 1)
      if (before === null || before.endOffset <= offset) return found.epoch
      found = before
    }
    return -1
  }

  /** The smallest epoch in the epoch history that is larger than `epoch`; null if there is none. */
  epochAfter(epoch: number): number | null {
    let next: number | null = null
    let found = this.history.epochEnd(Number.MAX_SAFE_INTEGER)
    for (; found !== null && found.epoch > epoch; found = this.history.epochEnd(found.epoch - 1)) next = found.epoch
    return next
  }

  /** The largest epoch in the epoch history, with or without records; -1 if there is none. */
  lastBegunEpoch(): number {
    return this.history.epochEnd(Number.MAX_SAFE_INTEGER)?.epoch ?? -1
  }

  appended(endOffset: number, generation: number): void {
    assert(
      generation === this.generation,
      `append to generation ${generation} of the log, which is at ${this.generation}`,
    )
    this.extend(endOffset)
  }

  extend(endOffset: number): void {
    assert(
      endOffset >= this.endOffset,
      `the log's end fell from ${this.endOffset} to ${endOffset} without a truncation`,
    )
    this.endOffset = checkSafeInteger(endOffset)
  }

  /**
   * Records a completed sync, and returns whether the durable end advanced. A sync that began before a truncation is
   * ignored. Otherwise this could happen:
   *
   * 1. A sync up to offset 10 begins.
   * 2. A new leader makes this follower truncate to 5, and sends different records up to 10.
   * 3. The sync completes, and the follower acknowledges 10. A power failure then loses acknowledged records.
   */
  durable(endOffset: number, generation: number): boolean {
    if (generation !== this.generation || endOffset <= this.durableEnd) return false
    if (endOffset > this.endOffset)
      assert(false, `synced up to offset ${endOffset}, but the log ends at ${this.endOffset}`)
    this.durableEnd = endOffset
    return true
  }

  /**
   * Applies a completed truncation. `restarted` means that the log was emptied and now begins at `endOffset`, which may
   * be above its old end. Even then, `durableEnd` does not rise until the next sync, because a power failure could
   * still bring back the old log.
   */
  truncated(endOffset: number, generation: number, restarted: boolean): void {
    this.endOffset = checkSafeInteger(endOffset)
    this.generation = generation
    this.durableEnd = Math.min(this.durableEnd, endOffset)
    if (restarted) this.logStart = endOffset
    assert(this.logStart <= endOffset, `truncated to ${endOffset}, below the log start ${this.logStart}`)
    this.highWatermark = Math.max(this.logStart, Math.min(this.highWatermark, endOffset))
  }

  /** Lowers the high watermark. Only an unclean election, which can lose committed records, may cause this. */
  lowerHighWatermark(offset: number): void {
    this.highWatermark = Math.max(this.logStart, Math.min(this.highWatermark, offset))
  }

  raiseHighWatermark(offset: number): void {
    if (offset > this.highWatermark) this.highWatermark = offset
  }

  raiseLogStart(offset: number): void {
    const start = Math.min(offset, this.endOffset)
    if (start > this.logStart) this.logStart = start
    if (this.highWatermark < this.logStart) this.highWatermark = this.logStart
  }
}
