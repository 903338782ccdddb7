import type { SegmentFiles } from '../segment/segment.ts'
import { LogChanges } from '../journal/changes.ts'
import type { Checkpoints } from './checkpoints.ts'

const UNCHANGED = new LogChanges()

/** The state of a log according to the checkpoints and the journal, before its segments are read. */
export class ExpectedLog {
  readonly recoveryPoint: number
  /**
   * The offset up to which the segment data is known to be synced. Indexes and leader epochs may lag behind: they are
   * known to be synced only up to the recovery point.
   */
  readonly syncedEnd: number
  readonly highWatermark: number
  readonly logStart: number
  readonly cleanedEnd: number
  /** The journaled changes to this log, or null if there are none. */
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
    // Lower the checkpointed offsets if the journal has a truncation.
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
   * Whether the segment files still have the size recorded at the clean shutdown. An incomplete disk copy or a file
   * system repair can shorten them. Leftover segments below the log start are tolerated.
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
   * Returns an error message if the log's first segment is missing, or null otherwise. Segments are deleted only after
   * the new log start offset is on disk. So if the first segment begins above that offset, a file was lost.
   *
   * The exception is a first segment beyond the known log end. It means that `truncateFullyAt` emptied the log, and the
   * new start offset had not reached the disk yet.
   */
  checkFirstSegment(baseOffset: number): string | null {
    const { changes, logStart } = this
    const knownEnd = Math.max(this.syncedEnd, this.highWatermark, changes?.extents.at(-1)?.end ?? 0)
    if (!this.isStartKnown || baseOffset <= logStart || baseOffset > knownEnd) return null
    return `the first segment begins at offset ${baseOffset}, but the log starts at offset ${logStart}`
  }

  /**
   * The log's first offset if the journal alone can rebuild the whole log, or null if the segment files are needed.
   * Such a log can be recovered even if a power loss has dropped one new segment file but kept a later one.
   */
  get journaledFrom(): number | null {
    const first = this.changes?.extents[0]
    if (first === undefined) return null
    const from = Math.max(first.from, this.recoveryPoint)
    return from > this.logStart ? null : from
  }

  /**
   * The first offset whose records may not have been synced to the segments. Everything before the journal's first
   * record is synced, because the journal drops records only after that sync.
   */
  get unsyncedFrom(): number {
    const piece = this.changes?.extents.find(({ end }) => end > this.recoveryPoint)
    return Math.max(this.syncedEnd, piece?.from ?? 0)
  }

  /** Returns the log start and high watermark, clamped to the range from `first` to `end`. */
  boundsWithin(first: number, end: number): { logStart: number; highWatermark: number } {
    const logStart = Math.min(Math.max(first, this.logStart), Math.max(end, first))
    return { logStart, highWatermark: Math.min(Math.max(this.highWatermark, logStart), end) }
  }
}
