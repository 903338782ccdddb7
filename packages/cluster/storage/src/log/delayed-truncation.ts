import { type Done, LIMITS } from '@millrace/base'
import { attempted, type Step } from '../disk/flow.ts'
import type { Segment } from '../segment/segment.ts'
import type { SegmentedLog } from './partition-log.ts'

/**
 * A truncation below a recovery point that may be on disk. If the files were truncated first, a log after a crash would end below its recovery
 * point, which looks like damage. So the log is truncated in memory at once, and continues in provisional segments (`.new`), which startup
 * removes. The files are truncated once the truncation is in the journal. After a crash either all files match the recovery point, or the
 * journal has the truncation and everything that was appended since.
 */
export class DelayedTruncation {
  private readonly log: SegmentedLog
  /** Segments that were removed from the log and whose files still have their names, the last one first. */
  private gone: Segment[] = []
  /** The lowest offset of the truncations that wait for the journal; null while none waits. */
  private lowest: number | null = null
  /** All segments were replaced, and the journal records a restart of the log. */
  private emptied = false
  /** The log start before all segments were replaced; else null. */
  formerStart: number | null = null
  /** Number of entries sent to the journal. The files are truncated when the last of them is on disk. */
  private entries = 0

  constructor(log: SegmentedLog) {
    this.log = log
  }

  get waits(): boolean {
    return this.lowest !== null
  }

  /** Keeps the segments up to number `keep`, and that one up to `position`. The log continues at offset `end`. Throws `IoError`. */
  shorten(keep: number, position: number, end: number): void {
    const { log } = this
    const last = log.segments[keep] as Segment
    this.replaceFrom(position === 0 ? keep : keep + 1, end)
    if (position === 0) return
    log.sizeBytes -= last.size - position
    last.size = position
    last.hasDelayedTruncation = true
    last.writable = false
    last.index.finish()
  }

  /** Replaces the segments from number `from` on by an empty one. Throws `IoError`. */
  replaceFrom(from: number, base: number): void {
    const { log } = this
    this.lowest = Math.min(this.lowest ?? base, base)
    this.emptied ||= from === 0
    if (from === 0) this.formerStart ??= log.logStart
    for (let at = log.segments.length - 1; at >= from; at--) {
      const segment = log.truncation.takeOut(at)
      if (segment.provisional) log.truncation.discard(segment)
      else this.gone.push(segment)
    }
    log.segments.push(log.writer.makeReplacement(base))
  }

  /** Returns the callback for the journal entry that is written next. The callback of the last entry truncates the files. */
  afterJournal(): Done<void> {
    const mark = ++this.entries
    return (error) => {
      if (error !== null) return
      this.attempt(mark)
    }
  }

  private attempt(mark: number): void {
    const { services } = this.log
    const step: Step = (ended) => ended(this.isDue(mark) ? attempted(() => this.carryOut(mark)) : null)
    services.untilRoom(step)((failed) => failed !== null && services.fail(failed))
  }

  private isDue(mark: number): boolean {
    return mark === this.entries && this.log.isUsable
  }

  /** Truncates, removes and renames the files. May be retried after a failure, and continues in later turns if many segments are gone. */
  private carryOut(mark: number): void {
    const { log } = this
    // New segments may get the names of removed ones. So forget each of those at once: in a retry its name may be that of a new one.
    if (this.emptied) log.truncation.freeNames(this.lowest as number)
    for (const segment of this.gone.slice(0, LIMITS.removedSegments)) {
      log.truncation.discard(segment)
      this.gone.shift()
    }
    if (this.gone.length > 0) return log.services.background.later(() => this.attempt(mark))
    // The files of dropped segments keep their names for a while, and a clean shutdown may leave them.
    for (const segment of [...log.truncation.dropped, ...log.segments])
      if (segment.hasDelayedTruncation) this.cutFiles(segment)
    for (const segment of log.segments) if (segment.provisional) this.publish(segment)
    const end = this.lowest as number
    // A checkpoint that was written meanwhile has the former start, and no journal corrects it.
    if (log.services.journal === null && (this.formerStart ?? 0) > log.logStart) log.sync.checkpointLowered()
    this.lowest = null
    this.emptied = false
    this.formerStart = null
    // A checkpoint in progress may still write the old recovery point. The journal lowers it, and keeps the truncation until a later
    // checkpoint.
    log.highestRecoveryPoint = Math.min(log.highestRecoveryPoint, end)
    log.sync.appends.highestEnd = Math.min(log.sync.appends.highestEnd, end)
    log.syncedEnd = Math.min(log.syncedEnd, end)
    log.sync.carriedOut()
    log.truncation.carriedOut()
    for (const segment of log.segments) if (segment.index.isOutdated) log.writer.spill(segment)
    log.services.caughtUp()
  }

  private cutFiles(segment: Segment): void {
    const { files, world } = this.log.services
    segment.writable = true
    files.now(segment).truncateNow(segment.size)
    segment.writable = false
    segment.index.trim(world.disk)
    segment.hasDelayedTruncation = false
    if (segment.removed) files.close(segment)
    else this.log.sync.wrote(segment)
  }

  private publish(segment: Segment): void {
    const { services } = this.log
    // A shortage may have prevented the creation of the file.
    services.files.now(segment)
    services.space.withReserve(() => services.world.disk.renameNow(segment.logPath, segment.path))
    segment.provisionalNumber = null
    // The new name is not synced yet.
    this.log.sync.wrote(segment)
  }
}
