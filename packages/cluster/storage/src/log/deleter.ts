import { type Done, isResourceShortage, LIMITS } from '@millrace/base'
import { tryIo, inOrder } from '../disk/flow.ts'
import type { Segment } from '../segment/segment.ts'
import type { ObservedLog } from './producer-snapshots.ts'
import type { LogSync } from './sync.ts'

/** Shortens a log at its start, for retention and DeleteRecords. */
export class SegmentDeleter {
  private readonly log: ObservedLog
  private readonly sync: LogSync
  /** The number of delayed truncations that have been applied to the files. */
  private appliedCount = 0
  private hasMoreToDrop = false

  constructor(log: ObservedLog, sync: LogSync) {
    this.log = log
    this.sync = sync
  }

  /**
   * Advances the log start offset, and drops the segments below it. In page-cache mode, segments are kept until a later
   * retention check in two cases:
   *
   * - A truncation has not been synced. After a power loss, a dropped segment could reappear at its old length and
   *   overlap the next segment, which startup would then remove.
   * - The segment itself has not been synced. A crash before the new log start is on disk could leave a hole in the
   *   log. If the disk is full, the segment is dropped anyway, because its space may be needed to complete the sync.
   */
  advanceLogStart(offset: number): void {
    this.raiseLogStart(Math.min(offset, this.log.endOffset))
    this.dropBelowStart()
  }

  private raiseLogStart(target: number): void {
    const { offsets, epochs, deps, logStart: before } = this.log
    if (target <= before) return
    offsets.advanceStart(target)
    epochs.truncateFromStart(target)
    if (deps.journal === null) return
    offsets.onStartQueued(before)
    deps.journal.addChange(this.log, { op: 'trim', from: target }, (error) => {
      if (error === null) offsets.onStartJournaled(target)
    })
  }

  /**
   * Drops the segments below the log start, a few at a time. The next few wait until the files of the previous ones are
   * renamed.
   */
  private dropBelowStart(): void {
    const { log } = this
    const { journal, space } = log.deps
    if (log.hasUnsyncedTruncation) return
    const capacity = LIMITS.removedSegments - log.store.dropped.size
    const keepsUnsynced = journal === null && !space.full
    const keptStart = Math.min(log.logStart, space.full ? Infinity : (log.events.pinnedStart?.() ?? Infinity))
    const isKept = (segment: Segment, next?: Segment): boolean =>
      (next?.baseOffset ?? Infinity) > keptStart || (keepsUnsynced && segment.unsynced)
    const count = log.segments.findIndex((segment, at) => at >= capacity || isKept(segment, log.segments[at + 1]))
    this.hasMoreToDrop = count >= capacity
    if (count > 0) this.renameLater(log.store.dropOldest(count, () => log.snapshots?.dropped()))
  }

  /** Called when a delayed truncation has reached the files, after which dropped segments are no longer needed. */
  onTruncationApplied(): void {
    this.appliedCount++
    if (this.log.store.dropped.size > 0 || this.hasMoreToDrop) this.renameLater([...this.log.store.dropped])
  }

  /**
   * Renames the files of dropped segments for deletion, but only once the new log start is on disk. Otherwise:
   *
   * 1. The log start moves from 0 to 200, and the segments 0 and 100 are renamed.
   * 2. A power loss undoes only the first rename, and the checkpoint still has the log start 0.
   * 3. Startup finds the segments 0 and 200, and takes the hole for corruption.
   *
   * The names of the remaining segments must be on disk too, because a log without segments looks lost.
   */
  private renameLater(dropped: readonly Segment[]): void {
    const { log, appliedCount } = this
    const { deps } = log
    const steps = [
      (ended: Done<void>) => this.persistLogStart(ended),
      (ended: Done<void>) => (log.closed ? ended(null) : deps.world.disk.syncDir(log.dir, ended)),
      // Keep the dropped files while a truncation has not fully reached the disk. A crash would undo the truncation,
      // and the restored log would need the records in these files.
      (ended: Done<void>) => {
        const mustStay = log.closed || log.truncation.isDelayed || appliedCount !== this.appliedCount
        ended(mustStay ? null : tryIo(() => this.renameDropped(dropped)))
      },
      (ended: Done<void>) => ended(this.hasMoreToDrop && log.isUsable ? tryIo(() => this.dropBelowStart()) : null),
    ]
    deps.retryOnExhaustion((ended) => inOrder(steps, ended))((error) => {
      // If the log directory was closed meanwhile, the next startup still finds the segments and removes them.
      if (error !== null && !isResourceShortage(error) && error.code !== 'ECLOSED' && !log.closed) deps.fail(error)
    })
  }

  /**
   * Calls `done` once the new log start is on disk: in the checkpoint or, if the disk has no space for one, in the
   * journal.
   */
  private persistLogStart(done: Done<void>): void {
    const { closed, deps } = this.log
    if (closed || deps.failed !== null) return done(deps.failed)
    deps.checkpoint((failed) => {
      if (failed === null || deps.journal === null) done(failed)
      else deps.journal.flush(done)
    })
  }

  /**
   * Immediately renames the dropped segments at or above `base`. The log is being emptied to continue at `base`, so new
   * segments may reuse their file names.
   *
   * Segments below `base` must wait until the new log start is on disk. If they were renamed now and there is no
   * journal, a power loss could undo just some of the renames and leave a hole.
   */
  freeNames(base: number): void {
    this.renameDropped([...this.log.store.dropped].filter(({ baseOffset }) => baseOffset >= base))
  }

  private renameDropped(dropped: readonly Segment[]): void {
    const { store } = this.log
    const { hasHole } = store
    store.discardDropped(dropped)
    // Records are not reported as durable as long as a power loss could leave a hole in the log. If that risk has just
    // ended, sync again to report them.
    if (hasHole && !store.hasHole) this.sync.syncWithoutJournal()
  }
}
