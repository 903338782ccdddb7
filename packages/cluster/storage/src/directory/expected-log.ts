import type { SegmentFiles } from '../segment/segment.ts'
import { LogChanges } from '../journal/changes.ts'
import type { Checkpoints } from './checkpoints.ts'

const UNCHANGED = new LogChanges()

/** The state of a log according to the checkpoints and the journal, before its segments are read. */
export class ExpectedLog {
  readonly recoveryPoint: number
  /** The segments were on disk up to here. Above the recovery point their indexes and epochs may not be. */
  readonly syncedEnd: number
  readonly highWatermark: number
  readonly logStart: number
  readonly cleanedEnd: number
  /** The journal's changes of the log; null if it has none. */
  readonly changes: LogChanges | null
  private readonly name: string
  private readonly checkpoints: Checkpoints

  constructor(name: string, checkpoints: Checkpoints, changes: LogChanges | null) {
    this.name = name
    this.checkpoints = checkpoints
    this.changes = changes
    const recoveryPoint = checkpoints.recoveryPoints.get(name) ?? 0
    const highWatermark = checkpoints.highWatermarks.get(name) ?? 0
    const logStart = checkpoints.logStarts?.get(name) ?? 0
    const cleanedEnd = checkpoints.cleanedEnds.get(name) ?? 0
    // A truncation in the journal lowers the offsets.
    const { initialOffset, start, minTruncation, highWatermarkLimit, syncedEnd } = changes ?? UNCHANGED
    this.recoveryPoint = initialOffset ?? Math.min(recoveryPoint, minTruncation)
    this.syncedEnd = Math.max(this.recoveryPoint, syncedEnd)
    this.highWatermark = Math.min(highWatermark, initialOffset ?? highWatermarkLimit, highWatermarkLimit)
    this.logStart = initialOffset === null ? Math.max(logStart, start) : start
    this.cleanedEnd = initialOffset === null ? Math.min(cleanedEnd, minTruncation) : 0
  }

  get hasRecoveryPoint(): boolean {
    return this.checkpoints.recoveryPoints.has(this.name)
  }

  get isStartKnown(): boolean {
    return this.checkpoints.logStarts !== null || (this.changes?.initialOffset ?? null) !== null
  }

  /**
   * Whether the files are as long as at the clean shutdown: an incomplete copy to another disk, or a repair of the file system, can shorten them. Files
   * of segments below the log start may remain.
   */
  hasSameSize(segments: readonly SegmentFiles[]): boolean {
    const size = this.checkpoints.sizes.get(this.name)
    if (size === undefined) return true
    let found = segments.reduce((sum, segment) => sum + segment.size, 0)
    for (let at = 0; found > size && (segments[at + 1]?.baseOffset ?? Infinity) <= this.logStart; at++)
      found -= (segments[at] as SegmentFiles).size
    return found === size
  }

  /**
   * Returns a reason if the first segment of the log is missing. Old segments are deleted only after the new log start is on disk, so the
   * first segment must begin at or below the log start. The exception is a log that was restarted above its former end, and had not written
   * that yet.
   */
  checkFirstSegment(baseOffset: number): string | null {
    const { changes, logStart } = this
    const knownEnd = Math.max(this.syncedEnd, this.highWatermark, changes?.extents.at(-1)?.end ?? 0)
    if (!this.isStartKnown || baseOffset <= logStart || baseOffset > knownEnd) return null
    return `the first segment begins at offset ${baseOffset}, but the log starts at offset ${logStart}`
  }

  /**
   * If the journal has all records of the log, the offset at which they begin, and the files are not needed. This happens after a power loss
   * that removed the name of a new segment and kept that of a later one. Null if the files have records that the journal lacks.
   */
  get journaledFrom(): number | null {
    const first = this.changes?.extents[0]
    if (first === undefined) return null
    const from = Math.max(first.from, this.recoveryPoint)
    return from > this.logStart ? null : from
  }

  /** The first offset whose records may not be on disk. The journal drops records only after their segments are synced. */
  get unsyncedFrom(): number {
    const piece = this.changes?.extents.find(({ end }) => end > this.recoveryPoint)
    return Math.max(this.syncedEnd, piece?.from ?? 0)
  }

  /** The log start and high watermark, limited to the offsets that the log has: `first` up to `end`. */
  boundsWithin(first: number, end: number): { logStart: number; highWatermark: number } {
    const logStart = Math.min(Math.max(first, this.logStart), Math.max(end, first))
    return { logStart, highWatermark: Math.min(Math.max(this.highWatermark, logStart), end) }
  }
}
