import { IoError, isResourceShortage, type Timers, assert } from '@millrace/base'
import type { LogDirectory, PartitionLog } from '@millrace/storage'
import type { WritableReplica } from './replica-state.ts'

const CHECKPOINT_RETRY_US = 1_000_000

/**
 * Wraps a replica's log writes. It classifies failures, and ensures that checkpoints and appends reach the disk in the
 * right order.
 */
export class GuardedLog {
  private readonly log: PartitionLog
  private readonly directory: LogDirectory
  private readonly timers: Timers
  private readonly owner: WritableReplica
  private checkpointed: number
  /** The number of pending checkpoint writes that the next append must wait for. */
  private holds = 0
  /** The wall time of the last attempt to append. Journal replay at startup does not count. */
  writtenMs: number

  constructor(log: PartitionLog, directory: LogDirectory, timers: Timers, owner: WritableReplica) {
    this.log = log
    this.directory = directory
    this.timers = timers
    this.owner = owner
    this.checkpointed = log.highWatermark
    this.writtenMs = log.inspection.segments.findLast(({ size }) => size > 0)?.createdMs ?? 0
  }

  /** Whether appends are blocked. The owner's `released` is called when they may resume. */
  get appendsBlocked(): boolean {
    return this.holds > 0
  }

  /** Appends the batches, and returns false if nothing was written. For `writeThrough`, see `PartitionLog.append`. */
  tryAppend(batches: readonly Uint8Array[], nowMs: number, writeThrough = false): boolean {
    assert(!this.appendsBlocked, 'an append overtakes a checkpoint that must be on disk first')
    this.writtenMs = nowMs
    return this.write(() => this.log.append(batches, nowMs, writeThrough))
  }

  /**
   * Whether a process crash could lose records below `end` even though they have been written. This is possible while
   * an earlier truncation has not reached the disk.
   */
  mayLose(end: number): boolean {
    return this.log.truncating && this.log.durableEnd < end
  }

  /**
   * Writes out buffered records, so that the records below `end` survive a process crash. Returns false if the write
   * fails. The guarantee does not hold while `mayLose(end)` is true.
   */
  preserve(end: number): boolean {
    return this.log.durableEnd >= end || this.write(() => this.log.writeBuffered())
  }

  private write(run: () => void): boolean {
    return this.attempt(run, (error) => this.owner.full(error))
  }

  /**
   * Runs a log operation other than an append, and returns false if it fails. A transient failure can be retried. Any
   * other failure is reported to the owner.
   */
  change(run: () => void): boolean {
    return this.attempt(run, () => undefined)
  }

  private attempt(run: () => void, refused: (error: IoError) => void): boolean {
    try {
      run()
      return true
    } catch (error) {
      if (!(error instanceof IoError)) throw error
      if (isResourceShortage(error)) refused(error)
      else this.diskError(error)
      return false
    }
  }

  /**
   * Checkpoints the high watermark, capped at the durable end offset. An unclean election can lower the high watermark.
   * The lower checkpoint must then reach the disk before the next append, or this could happen:
   *
   * 1. The checkpoint says 100. The replica truncates to 80, where the new leader's log ends.
   * 2. It appends new, uncommitted records 80 to 99, and crashes.
   * 3. It restarts with a high watermark of 100, and treats those records as committed.
   */
  checkpointWatermark(offset: number): void {
    if (offset === this.checkpointed) return
    const falls = offset < this.checkpointed
    this.checkpointed = offset
    this.log.checkpointHighWatermark(offset)
    if (!falls) return
    this.holds++
    this.writeCheckpoint()
  }

  private writeCheckpoint(): void {
    this.directory.checkpoint((error) => {
      if (error !== null && isResourceShortage(error)) {
        this.timers.after(CHECKPOINT_RETRY_US, () => this.writeCheckpoint())
        return
      }
      this.release(error)
    })
  }

  /**
   * Records that the leader has purged tombstones below `endOffset`, so this log may lack them too. Appends are blocked
   * until the offset is on disk, because the replica needs it if it becomes leader after a crash.
   */
  adoptPurge(endOffset: number, epoch: number): void {
    this.holds++
    this.log.adoptPurge({ epoch, endOffset }, (error) => this.release(error))
  }

  /**
   * Records that batches below `endOffset` may have been compacted by the leader of `epoch`. This offset is stored as
   * the log's compaction mark, and appends are blocked until it is on disk.
   *
   * If the log has been emptied, a mark from an earlier epoch is obsolete. We then replace it even if `endOffset` is
   * lower.
   */
  adoptCompaction(endOffset: number, epoch: number): void {
    const { log } = this
    const mark = log.compactionMark
    const isObsolete = mark.epoch < epoch && mark.endOffset > log.endOffset && log.logStart === log.endOffset
    const validEnd = mark.epoch < log.lastEpoch ? 0 : mark.endOffset
    if (endOffset <= validEnd && !isObsolete) return
    this.holds++
    log.adoptCompaction({ epoch, endOffset }, (error) => this.release(error))
  }

  /**
   * Stores the producer state received from the leader, and blocks appends until it is on disk. The leader sends this
   * state only to a follower with an empty log, so it would not be resent if we crashed after an append.
   */
  inheritProducers(state: Uint8Array): void {
    const { snapshots = null } = this.log
    if (snapshots === null) return
    this.holds++
    snapshots.inherit(state, () => this.release(null))
  }

  private release(error: IoError | null): void {
    assert(this.appendsBlocked, 'cannot unblock appends: they are not blocked')
    this.holds--
    if (error !== null) this.owner.failed(error)
    else if (this.holds === 0) this.owner.released()
  }

  /** Handles a disk error. A damaged log is quarantined without failing its whole directory. */
  private diskError(error: IoError): void {
    const { quarantined } = this.log
    if (quarantined === null) this.owner.failed(error)
    else this.owner.quarantined(quarantined)
  }
}
