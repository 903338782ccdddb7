import { IoError, isResourceShortage, type Timers, assert } from '@millrace/base'
import type { LogDirectory, PartitionLog } from '@millrace/storage'

const CHECKPOINT_RETRY_US = 1_000_000

/** Reacts to failures of the log. */
export interface GuardedLogOwner {
  /** Nothing was appended, because the disk is full or the process lacks resources. */
  full(error: IoError): void
  /** The disk failed, and can't be trusted any more. */
  failed(error: IoError): void
  /** This log is damaged, its disk is not. */
  quarantined(reason: string): void
  /** Appends are possible again, after `appendsBlocked` was true. */
  released(): void
}

/** A replica's writes to its log: distinguishes kinds of failures, and keeps the order in which things must reach the disk. */
export class GuardedLog {
  private readonly log: PartitionLog
  private readonly directory: LogDirectory
  private readonly timers: Timers
  private readonly owner: GuardedLogOwner
  private checkpointed: number
  /** Writes of checkpoints that the next append has to wait for. */
  private holds = 0
  /** The wall time of the last attempt to append. Journal replay at startup does not count. */
  writtenMs: number

  constructor(log: PartitionLog, directory: LogDirectory, timers: Timers, owner: GuardedLogOwner) {
    this.log = log
    this.directory = directory
    this.timers = timers
    this.owner = owner
    this.checkpointed = log.highWatermark
    this.writtenMs = log.inspection.segments.findLast(({ size }) => size > 0)?.createdMs ?? 0
  }

  /** Nothing may be appended until `released` is called. */
  get appendsBlocked(): boolean {
    return this.holds > 0
  }

  /** Returns false if nothing was written. `writeThrough` is that of `PartitionLog.append`. */
  tryAppend(batches: readonly Uint8Array[], nowMs: number, writeThrough = false): boolean {
    assert(!this.appendsBlocked, 'an append overtakes a checkpoint that must be on disk first')
    this.writtenMs = nowMs
    return this.write(() => this.log.append(batches, nowMs, writeThrough))
  }

  /** Whether a crash of the process may lose records below `end`, whatever is written, because the last truncation is not on disk. */
  mayLose(end: number): boolean {
    return this.log.truncating && this.log.durableEnd < end
  }

  /** Ensures that records below `end` survive a crash of the process, unless `mayLose` is true. Returns false if that failed. */
  preserve(end: number): boolean {
    return this.log.durableEnd >= end || this.write(() => this.log.writeBuffered())
  }

  private write(run: () => void): boolean {
    return this.attempt(run, (error) => this.owner.full(error))
  }

  /** Changes the log in another way than by an append. Returns false if that failed: after a transient failure it can be retried, otherwise the owner was notified. */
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
   * Writes the high watermark into the checkpoint, as far as the records below it are on disk. After an unclean election it may be lower
   * than before. Then the checkpoint must be on disk before the next append. Otherwise:
   *
   * 1. The checkpoint says 100. The replica truncates to 80, where the log of the new leader ends.
   * 2. It appends new records 80 to 99, which are not committed, and crashes.
   * 3. It restarts with the high watermark 100, and treats them as committed.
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

  /** The next appends lack tombstones below `endOffset`. The log must know that after a crash, too, because it may lead later. */
  adoptPurge(endOffset: number, epoch: number): void {
    this.holds++
    this.log.adoptPurge({ epoch, endOffset }, (error) => this.release(error))
  }

  /**
   * Updates the compaction mark for batches from the leader of `epoch`, which may lack records in favor of later ones below `endOffset`.
   * Appends are blocked meanwhile. A log that was emptied drops the mark of its former records.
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

  /** The leader sends this state only to an empty log, so it must be on disk before the first append. */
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

  /** Damage in one log is not a failure of its directory. */
  private diskError(error: IoError): void {
    const { quarantined } = this.log
    if (quarantined === null) this.owner.failed(error)
    else this.owner.quarantined(quarantined)
  }
}
