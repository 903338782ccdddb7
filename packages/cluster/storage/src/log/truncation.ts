import { type Done, type IoError, isShortage, LIMITS } from '@millrace/base'
import { encodeGap } from '@millrace/records'
import { DELETED_FILE } from '../disk/file-names.ts'
import { attempted, inOrder } from '../disk/flow.ts'
import type { Segment } from '../segment/segment.ts'
import type { LogChange } from '../journal/journal.ts'
import { deleteDelayMs } from './config.ts'
import { DelayedTruncation } from './delayed-truncation.ts'
import type { SegmentedLog } from './partition-log.ts'

/** Everything that makes a log shorter: truncation and restart at its end, retention and DeleteRecords at its start. */
export class LogTruncation {
  private readonly log: SegmentedLog
  private readonly delayed: DelayedTruncation
  /** Segments that were removed from the log and whose files still have their names. */
  readonly dropped = new Set<Segment>()
  /** Those of them that were not synced. Until the new log start is on disk, a power loss can leave a hole in their place, and startup ends the log there. */
  private readonly holes = new Set<Segment>()
  /** Delayed truncations that have been applied to the files. */
  private carried = 0
  /** Truncations that the journal does not have yet. */
  private unjournaled = 0
  private hasMoreToDrop = false
  /** The journal's group with the last truncation or restart of the log, or with its creation. No later group has one. */
  private lastGroup: number

  constructor(log: SegmentedLog) {
    this.log = log
    this.delayed = new DelayedTruncation(log)
    this.lastGroup = log.services.journal?.groups ?? 0
  }

  /** A truncation was done in memory, and waits for the journal before it is applied to the files. */
  get isDelayed(): boolean {
    return this.delayed.waits
  }

  /** A crash of the process would restore what was truncated, and remove what was appended since. */
  get mayBeUndone(): boolean {
    return this.isDelayed || this.unjournaled > 0
  }

  /** Something that was truncated is still in the files, and startup would find it if it trusted them. */
  get isUnfinished(): boolean {
    return this.mayBeUndone || this.log.snapshots?.isStale === true
  }

  /**
   * Whether startup will trust the files as they are: no dropped segment is left, and the journal has no creation, restart or truncation of
   * the log any more. After one of those, startup may remove segments and rely on the journal for their records.
   */
  get isSettled(): boolean {
    return !this.isUnfinished && this.dropped.size === 0 && this.log.services.journal?.needs(this.lastGroup) === false
  }

  /** Whether synced records may not survive a power loss. */
  get hasHole(): boolean {
    return this.holes.size > 0
  }

  /** The log start for the checkpoint. */
  get startForCheckpoint(): number {
    return this.delayed.formerStart ?? this.log.logStart
  }

  truncate(offset: number): void {
    const { log } = this
    if (offset < log.logStart) return this.restart(offset)
    // No record is removed, but an epoch without records is: the next append may have an earlier epoch.
    if (offset >= log.endOffset) {
      log.generation++
      log.epochs.truncateEnd(log.endOffset)
      log.sync.truncated()
      // The journal reports the new generation after this entry, which changes nothing. After a truncation a replay would remove the records
      // that only the segments have.
      return this.writeJournal({ op: 'trim', from: log.logStart })
    }
    const keep = log.segments.findLastIndex((segment, at) => at === 0 || segment.baseOffset < offset)
    const last = log.segments[keep] as Segment
    if (log.writer.writtenEnd < offset) log.writer.writeOut()
    const waits = log.segments.length - 1 - keep > LIMITS.removedSegments || this.mustWaitForJournal(last, offset)
    const cut = log.guardDamage(() => last.truncateAt(log.sources, offset, waits))
    // The batch in which the log starts is removed, too, so nothing is left.
    if (cut.endOffset < log.logStart && (cut.gapEpoch ?? -1) < 0) return this.restart(log.logStart)
    // From here on the truncation cannot fail for lack of a resource. Before, such an error leaves the log as it was.
    log.writer.forget()
    last.writable ||= !waits
    log.generation++
    const end = Math.min(cut.endOffset, offset)
    const removedEpoch = log.lastEpoch
    let isDelayed = false
    this.allOrNothing(() => {
      isDelayed = waits || !this.shorten(keep, cut.position)
      if (isDelayed) this.delayed.shorten(keep, cut.position, end)
    })
    const op = end < log.highWatermark ? 'lower' : 'truncate'
    this.moveEnd(end)
    log.cleanedEnd = Math.min(log.cleanedEnd, end)
    log.settledEnd = Math.min(log.settledEnd, end)
    // A crash may restore the names of removed segments, so the journal must record that the log restarted here.
    if (isDelayed && keep === 0 && cut.position === 0) this.writeRestart(removedEpoch)
    else this.writeJournal({ op, from: end, removedEpoch })
    log.snapshots?.truncated()
    this.keepGap(offset, cut.gapEpoch ?? -1)
  }

  /** Keeps the part of a gap below the truncation offset, so that the log ends exactly there. */
  private keepGap(end: number, epoch: number): void {
    const { log } = this
    const { endOffset } = log
    if (epoch < 0 || endOffset >= end) return
    const gap = encodeGap({ baseOffset: endOffset, lastOffset: end - 1, leaderEpoch: epoch })
    log.services.space.withReserve(() => log.writer.append([gap], log.services.world.clock.wallMs()))
  }

  /** Writes to the journal that all old segments are obsolete, and that the log continues at its current end. */
  private writeRestart(removedEpoch: number): void {
    const { logStart, endOffset } = this.log
    this.writeJournal({ op: 'restart', from: endOffset, removedEpoch })
    if (logStart > endOffset) this.writeJournal({ op: 'trim', from: logStart })
  }

  /**
   * Whether a recovery point on disk may be above the offset. Then the files must stay until the journal has the truncation, which lowers
   * the recovery point at the next startup. The same holds at the recovery point itself: startup assumes that a log ending there is unchanged. No
   * recovery point covers provisional segments. The end of a large append is treated as a recovery point.
   */
  private mustWaitForJournal(last: Segment, offset: number): boolean {
    if (last.provisional) return false
    const { highestRecoveryPoint, sync, services } = this.log
    const promised = Math.max(highestRecoveryPoint, sync.appends.highestEnd)
    return this.delayed.waits || (services.journal !== null && offset <= promised)
  }

  /**
   * Truncates the files at once. Returns false if a shortage prevents that; then the rest of it can be delayed, which retries it. Throws
   * `IoError`.
   */
  private shorten(keep: number, position: number): boolean {
    const { log } = this
    const last = log.segments[keep] as Segment
    const rejected = attempted(() => {
      // Remove the last segment first, so that a crash never leaves a hole between segments.
      for (let at = log.segments.length - 1; at > keep; at--) {
        this.renameFiles(log.segments[at] as Segment)
        this.takeOut(at)
      }
      log.services.files.now(last).truncateNow(position)
    })
    if (rejected !== null && log.services.lacks(rejected)) return false
    if (rejected !== null) throw rejected
    log.sizeBytes -= last.size - position
    last.size = position
    return true
  }

  /** Writes the change to the journal, if there is one. A delayed truncation is then applied to the files. */
  private writeJournal(change: LogChange): void {
    const { log, delayed } = this
    const { journal } = log.services
    const written = delayed.waits ? delayed.afterJournal() : null
    if (journal === null) return written?.(null)
    // A new log start alone removes nothing that a replay could restore.
    if (change.op === 'trim') return journal.changed(log, change, written)
    this.unjournaled++
    journal.changed(log, change, (error) => {
      if (error === null) this.unjournaled--
      this.lastGroup = journal.groups
      if (written !== null) written(error)
      else if (error === null && !this.mayBeUndone) log.services.caughtUp()
    })
  }

  /** Replaces all segments by an empty one. */
  private replaceAll(base: number): void {
    const { delayed } = this
    this.allOrNothing(() => delayed.replaceFrom(0, base))
  }

  restart(offset: number): void {
    const { log } = this
    const removedEpoch = log.lastEpoch
    log.generation++
    log.writer.forget()
    this.replaceAll(offset)
    log.logStart = offset
    log.cleanedEnd = 0
    log.settledEnd = 0
    log.epochs.clear()
    log.tail.clear()
    log.durableEnd = offset
    log.syncedEnd = offset
    log.highWatermark = offset
    log.sync.restarted()
    this.moveEnd(offset)
    this.writeJournal({ op: 'restart', from: offset, removedEpoch })
    log.snapshots?.restarted()
  }

  /**
   * Names the empty log's file after the next batch, which begins below the log start: the records before the log start were deleted. The
   * log start and the generation stay as they are, because no record is removed.
   */
  beginAtBatch(base: number): void {
    const { log } = this
    const removedEpoch = log.lastEpoch
    log.writer.forget()
    this.replaceAll(base)
    log.endOffset = base
    log.cleanedEnd = Math.min(log.cleanedEnd, base)
    log.settledEnd = 0
    log.syncedEnd = Math.min(log.syncedEnd, base)
    log.epochs.clear()
    log.tail.clear()
    log.reads.forgetPlaces()
    log.sync.restarted()
    this.writeRestart(removedEpoch)
    log.snapshots?.restarted()
  }

  /** Takes the log directory offline when a step fails: a change that is half done leaves no valid log. */
  private allOrNothing(change: () => void): void {
    try {
      change()
    } catch (error) {
      this.log.services.fail(error as IoError)
      throw error
    }
  }

  private moveEnd(offset: number): void {
    const { log } = this
    log.endOffset = offset
    log.durableEnd = Math.min(log.durableEnd, offset)
    log.syncedEnd = Math.min(log.syncedEnd, offset)
    log.epochs.truncateEnd(offset)
    log.tail.truncate(offset)
    log.reads.forgetPlaces()
    if (offset < log.highWatermark) {
      log.highWatermark = offset
      log.sync.checkpointLowered()
    }
    log.sync.truncated()
  }

  /**
   * Moves the log start, and drops the segments below it. In page-cache mode retention drops some of them later:
   * - All stay until a truncation is on disk. A power loss could restore one of them with its old length, and startup would remove the next
   *   segment, which it overlaps.
   * - Those that are not synced stay until they are. Before the new log start is on disk, startup would find a hole in their place.
   *   On a full disk they are dropped at once, because their sync may wait for the space that they take.
   */
  advanceLogStart(offset: number): void {
    this.moveStart(Math.min(offset, this.log.endOffset))
    this.dropBelowStart()
  }

  /** Drops only a few segments. The next ones follow when the files of these are renamed. */
  private dropBelowStart(): void {
    const { log } = this
    const { journal, space } = log.services
    if (log.sync.mayResurrect) return
    const room = LIMITS.removedSegments - this.dropped.size
    const keepsUnsynced = journal === null && !space.full
    const keptStart = Math.min(log.logStart, space.full ? Infinity : (log.events.pinnedStart?.() ?? Infinity))
    const isKept = (segment: Segment, next?: Segment): boolean =>
      (next?.baseOffset ?? Infinity) > keptStart || (keepsUnsynced && segment.unsynced)
    const count = log.segments.findIndex((segment, at) => at >= room || isKept(segment, log.segments[at + 1]))
    this.hasMoreToDrop = count >= room
    if (count > 0) this.dropOldest(count)
  }

  private moveStart(target: number): void {
    const { log } = this
    if (target <= log.logStart) return
    const before = log.logStart
    log.logStart = target
    // Its checkpoint records what is on disk. A follower may have less than the records that its leader has deleted.
    log.highWatermark = Math.max(log.highWatermark, Math.min(target, log.durableEnd))
    log.epochs.truncateStart(target)
    log.sync.startMoved(before)
  }

  /**
   * The files keep their names until the new log start is in the checkpoint on disk. Otherwise a crash could restore some of them, and a
   * log with a hole looks damaged. The names of the remaining segments must be on disk too, because a log without segments looks lost.
   */
  private dropOldest(count: number): void {
    const { log } = this
    const dropped = log.segments.splice(0, count)
    log.snapshots?.dropped()
    for (const segment of dropped) {
      log.sizeBytes -= segment.size
      // Startup removes provisional files, whatever the log start is.
      if (segment.provisional) this.discard(segment)
      else {
        if (log.services.journal === null && segment.unsynced) this.holes.add(segment)
        this.withdraw(segment)
        this.dropped.add(segment)
      }
    }
    this.renameLater(dropped)
  }

  /** A delayed truncation is applied to the files, so that dropped segments are not needed any more. */
  carriedOut(): void {
    this.carried++
    if (this.dropped.size > 0 || this.hasMoreToDrop) this.renameLater([...this.dropped])
  }

  private renameLater(dropped: readonly Segment[]): void {
    const { log, carried } = this
    const { services } = log
    const steps = [
      (ended: Done<void>) => this.persistLogStart(ended),
      (ended: Done<void>) => (log.closed ? ended(null) : services.world.disk.syncDir(log.dir, ended)),
      // Without the delayed truncation, a crash restores records that are in these files. It gives segments new names, which must be on disk, too.
      (ended: Done<void>) => {
        const mustStay = log.closed || this.isDelayed || carried !== this.carried
        ended(mustStay ? null : attempted(() => this.renameDropped(dropped)))
      },
      (ended: Done<void>) => ended(this.hasMoreToDrop && log.isUsable ? attempted(() => this.dropBelowStart()) : null),
    ]
    services.untilRoom((ended) => inOrder(steps, ended))((error) => {
      // If the log directory was closed meanwhile, the next startup still finds the segments and removes them.
      if (error !== null && !isShortage(error) && error.code !== 'ECLOSED' && !log.closed) services.fail(error)
    })
  }

  /** Calls `done` once the new log start is on disk: in the checkpoint or, if the disk has no space for one, in the journal. */
  private persistLogStart(done: Done<void>): void {
    const { closed, services } = this.log
    if (closed || services.failed !== null) return done(services.failed)
    services.checkpoint((failed) => {
      if (failed === null || services.journal === null) done(failed)
      else services.journal.flush(done)
    })
  }

  /**
   * Renames the files of segments that wait for their log start to be on disk, where the segments of a log that restarts at `base` may get
   * these names. The others keep waiting: without a journal, a power loss could restore some of them.
   */
  freeNames(base: number): void {
    this.renameDropped([...this.dropped].filter(({ baseOffset }) => baseOffset >= base))
  }

  private renameDropped(dropped: readonly Segment[]): void {
    const { hasHole } = this
    for (const segment of dropped) {
      if (!this.dropped.has(segment)) continue
      this.renameFiles(segment)
      this.dropped.delete(segment)
      this.holes.delete(segment)
    }
    this.log.sync.dirChanged()
    // Until now, sync results were ignored.
    if (hasHole && !this.hasHole) this.log.sync.syncWithoutJournal()
  }

  /** Removes the segment from the log; its files stay as they are. */
  takeOut(at: number): Segment {
    const { log } = this
    const segment = log.segments[at] as Segment
    this.withdraw(segment)
    log.segments.splice(at, 1)
    log.sizeBytes -= segment.size
    log.sync.dirChanged()
    return segment
  }

  /** Renames the segment's files. They are removed later, so that reads in progress can finish. */
  discard(segment: Segment): void {
    this.withdraw(segment)
    this.renameFiles(segment)
  }

  /** Marks the segment as removed and closes its files. */
  private withdraw(segment: Segment): void {
    const { sync, services } = this.log
    segment.removed = true
    sync.forget(segment)
    services.files.close(segment)
    services.indexes.forget(segment)
  }

  private renameFiles(segment: Segment): void {
    const { services, config } = this.log
    // No other segment ever gets its name.
    if (segment.provisional) return services.remover.removeLater([segment.logPath], 0)
    const renamed = segment.paths.map((path) => services.remover.renameAway(path, DELETED_FILE))
    services.remover.removeLater(
      renamed.filter((path) => path !== null),
      deleteDelayMs(config),
    )
  }
}
