import { type Disk, type Done, type File, IoError, isShortage } from '@millrace/base'
import {
  baseOffset,
  BATCH_HEADER_BYTES,
  batchBytes,
  codec,
  isControl,
  isGap,
  lastOffset,
  leaderEpoch,
  MALFORMED,
  maxTimestamp,
  nextOffset,
  wholeBatchBytes,
} from '@millrace/records'
import { provisionalFileName, segmentFileName } from '../disk/file-names.ts'
import { attempted } from '../disk/flow.ts'
import type { FileOwner, OpenFiles } from '../disk/open-files.ts'
import { headerProblem, walkBatches, type WalkEnd, walkHeadersNow, type WalkRequest } from './batch-walk.ts'
import { withFile } from './index-file.ts'
import type { IndexTable } from './index-table.ts'
import { type IndexedBatch, type IndexedPosition, SegmentIndex } from './segment-index.ts'
import { isLostFile, LogDamage, readSegmentNow, Unreadable } from './segment-file.ts'

/** Relative offsets and positions are int32 in the index files. */
const MAX_RELATIVE = 2 ** 31 - 1

export interface SegmentFiles {
  readonly baseOffset: number
  readonly dir: string
  readonly size: number
  /** Bytes; null for a file that is missing. */
  readonly indexBytes: number | null
  readonly timeIndexBytes: number | null
  /** Milliseconds since 1970. */
  readonly modifiedMs: number
}

const NO_INDEXES = { indexBytes: null, timeIndexBytes: null }

/** A position between two batches; the batches before it end at `endOffset`. */
export interface BatchBoundary {
  readonly position: number
  readonly endOffset: number
  /** The leader epoch of the previous batch; -1 if it is unknown. */
  readonly epoch: number
  /** The leader epoch of a gap that begins here and of which a part stays; -1 if there is none. */
  readonly gapEpoch?: number
}

/**
 * One segment: a log file and its indexes. At first only its name and size are known. It is `awake` once the state for further appends has
 * been read, too.
 */
export class Segment implements FileOwner {
  readonly baseOffset: number
  readonly dir: string
  /** Bytes of complete batches. The file is longer while a truncation waits for the journal. */
  size: number
  /** Bytes that are not in the file yet. Only the last segment of a log has any. */
  delayedBytes = 0
  /** Time of the last append, or of the file's last change if an earlier process wrote it. Milliseconds. */
  modifiedMs: number
  /** When the segment was created, if this process did it; else the file's last change. */
  readonly createdMs: number
  /** The last segment of a log gets appends. */
  writable = false
  /** Written since the last sync began. */
  dirty = false
  syncing = false
  /** It was removed from the log. Reads in progress can finish. */
  removed = false
  awake = false
  /** While this number stays the same, its log file only grows. */
  truncations = 0
  /** The number in the name of its file until the journal has the truncation before it, and else null. Startup removes such files. */
  provisionalNumber: number | null = null
  /** It was truncated in memory. Its files are truncated once the journal has that. */
  hasDelayedTruncation = false
  /** It may have compressed batches: one was appended, or another process wrote the file. */
  compressed = true
  /** It may have transaction markers. */
  hasMarkers = true
  /** The result of `lastTimestampNow`; null until it has succeeded. */
  lastTimestamp: number | null = null
  private indexedTimestamp: { readonly timestamp: number; readonly version: number } | null = null
  /** The largest record timestamp, found when the segment had `size` bytes; null until `NewestRecords` has read it. */
  newestRecord: { readonly timestamp: number; readonly size: number } | null = null
  /** The max timestamp of the first batch, from which the segment's age is measured; -1 for none. */
  firstTimestamp = -1
  /** Random, from 0 to 1: the part of `segment.jitter.ms` by which this segment rolls earlier. */
  jitter = 0
  readonly index: SegmentIndex
  /** The name of its log file, unless it is provisional. */
  readonly path: string

  constructor(files: SegmentFiles) {
    this.baseOffset = files.baseOffset
    this.dir = files.dir
    this.path = `${files.dir}/${segmentFileName(files.baseOffset, 'log')}`
    this.size = files.size
    this.modifiedMs = files.modifiedMs
    this.createdMs = files.modifiedMs
    this.index = new SegmentIndex(this.path.slice(0, -'.log'.length), files.indexBytes, files.timeIndexBytes)
  }

  /** Creates a new, empty segment. The caller creates its files. */
  static empty(dir: string, baseOffset: number, nowMs: number): Segment {
    const segment = new Segment({ baseOffset, dir, ...NO_INDEXES, size: 0, modifiedMs: nowMs })
    segment.awake = true
    segment.compressed = false
    segment.hasMarkers = false
    segment.index.forget()
    return segment
  }

  get provisional(): boolean {
    return this.provisionalNumber !== null
  }

  get logPath(): string {
    const { provisionalNumber: number, dir, baseOffset } = this
    return number === null ? this.path : `${dir}/${provisionalFileName(baseOffset, number)}`
  }

  /** A provisional segment must keep its handle, too, because its file is going to be renamed. */
  get unsynced(): boolean {
    return this.dirty || this.syncing || this.provisional
  }

  /** The index of a provisional segment is only in memory, because the index files with its names belong to truncated segments. */
  get paths(): readonly string[] {
    return this.provisional ? [this.logPath] : [this.logPath, this.index.offsets.path, this.index.times.path]
  }

  relative(offset: number): number {
    return Math.min(offset - this.baseOffset, MAX_RELATIVE)
  }

  /** Whether a batch fits into the 32-bit numbers of the index. */
  canHold(lastOffset: number, bytes: number): boolean {
    return lastOffset - this.baseOffset <= MAX_RELATIVE && this.size + bytes <= MAX_RELATIVE
  }

  /** Call this after a batch was written at the end. */
  // oxlint-disable-next-line max-params -- a batch in place, on the append path.
  added(bytes: Uint8Array, at: number, size: number, indexIntervalBytes: number): void {
    if (this.size === 0) this.firstTimestamp = maxTimestamp(bytes, at)
    this.compressed ||= codec(bytes, at) !== 'none'
    this.hasMarkers ||= isControl(bytes, at)
    this.lastTimestamp = null
    this.index.add(this.indexed(bytes, at, this.size, size), indexIntervalBytes)
    this.size += size
  }

  // oxlint-disable-next-line max-params -- a batch in place.
  private indexed(bytes: Uint8Array, at: number, position: number, size: number): IndexedBatch {
    return {
      position,
      size,
      lastOffset: lastOffset(bytes, at) - this.baseOffset,
      maxTimestamp: maxTimestamp(bytes, at),
    }
  }

  /**
   * Reads the state for further appends, from the last index entries on. Rebuilds indexes that contradict the log. The log must end at
   * `endOffset`. Returns the leader epoch of the last batch, or -1. Throws `IoError`.
   */
  wake(from: SegmentSources, endOffset: number): number {
    const file = from.files.now(this)
    if (file.size !== this.size)
      throw new LogDamage(this.logPath, `the file has ${file.size} bytes instead of ${this.size}`)
    const end = this.allOrNothing(() =>
      this.walkOn(file, this.resumeAtLast(from.disk, file), from.indexIntervalBytes, () => true),
    )
    if (this.size > 0 && end.endOffset !== endOffset)
      throw new LogDamage(this.logPath, `the segment ends at offset ${end.endOffset} instead of ${endOffset}`)
    this.awake = true
    return end.epoch
  }

  /**
   * Finds the position for a truncation to `offset`, and truncates the indexes; only in memory if `delayed`. The file must have all batches below
   * `offset`. Throws `IoError`, and then nothing has changed.
   */
  truncateAt(from: SegmentSources, offset: number, delayed: boolean): BatchBoundary {
    this.truncations++
    const file = from.files.now(this)
    let gapEpoch = -1
    const cut = this.allOrNothing(() => {
      const start = this.resumeBefore(from.disk, file, { at: this.relative(offset - 1) })
      return this.walkOn(file, start, from.indexIntervalBytes, (bytes, at) => {
        if (nextOffset(bytes, at) <= offset) return true
        if (baseOffset(bytes, at) < offset && isGap(bytes, at)) gapEpoch = leaderEpoch(bytes, at)
        return false
      })
    })
    this.lastTimestamp = null
    this.newestRecord = null
    if (!delayed) this.trimIndex(from.disk)
    this.index.unload()
    this.awake = true
    return { ...cut, gapEpoch }
  }

  /** Runs a change of the index in memory. Undoes it if the log cannot be read, as for lack of memory. */
  private allOrNothing<T>(change: () => T): T {
    const undo = this.index.remember()
    try {
      return change()
    } catch (error) {
      undo()
      throw error
    }
  }

  private trimIndex(disk: Disk): void {
    // During a shortage the next write of the index removes the entries.
    const rejected = attempted(() => this.index.trim(disk))
    if (rejected !== null && !isShortage(rejected)) throw rejected
  }

  /**
   * Finds the position at which recovery must begin to check everything from `offset` on. Truncates the indexes there; the check adds the
   * later entries again. Throws `IoError`.
   */
  resumeAt(from: SegmentSources, offset: number): BatchBoundary {
    const file = from.files.now(this)
    const start = this.resumeBefore(from.disk, file, { at: this.relative(offset - 1), afterCrash: true })
    this.trimIndex(from.disk)
    this.index.unload()
    if (start.position > 0) this.readFirstTimestamp(file)
    return start
  }

  private resumeAtLast(disk: Disk, file: File): BatchBoundary {
    const { index } = this
    const lastOffset = attempt(() => index.offsets.lastNow(disk))
    const lastTime = attempt(() => index.times.lastNow(disk))
    const entry = lastOffset === null || lastOffset.count === 0 ? null : lastOffset
    const after = entry && this.batchEnd(file, { position: entry.int32(0, 4), lastOffset: entry.int32(0, 0) })
    if (after === null || lastTime === null || lastTime.count === 0 || !this.isPlausibleTime(lastTime))
      return this.startFromBeginning()
    index.resume(after.size, lastTime.int64(0, 0), lastTime.int32(0, 8))
    return after
  }

  private isPlausibleTime(last: IndexTable): boolean {
    return (
      last.count === 0 || (Number.isSafeInteger(last.int64(0, 0)) && last.int64(0, 0) >= 0 && last.int32(0, 8) >= 0)
    )
  }

  private resumeBefore(disk: Disk, file: File, { at, afterCrash }: Resumption): BatchBoundary {
    const { index } = this
    const offsets = attempt(() => index.offsets.readNow(disk))
    const times = attempt(() => index.times.readNow(disk))
    if (offsets === null || times === null || !SegmentIndex.plausible(offsets, times, this.size))
      return this.startFromBeginning()
    index.offsets.loaded = offsets
    index.times.loaded = times
    const start = afterCrash === true ? index.surelyBefore(at) : (index.before(at) as IndexedPosition)
    const after =
      start.lastOffset < 0
        ? { position: 0, endOffset: this.baseOffset, epoch: -1, size: 0 }
        : this.batchEnd(file, start)
    if (after === null) return this.startFromBeginning()
    index.rewind(start, after.size)
    return after
  }

  private startFromBeginning(): BatchBoundary {
    this.index.forget()
    return { position: 0, endOffset: this.baseOffset, epoch: -1 }
  }

  /** The position after the batch of an index entry; null if the entry does not match a batch. */
  private batchEnd(file: File, entry: IndexedPosition): (BatchBoundary & { size: number }) | null {
    const header = new Uint8Array(BATCH_HEADER_BYTES)
    if (entry.position < 0 || readSegmentNow(file, entry.position, header) < header.length) return null
    if (headerProblem(header, 0, this.size - entry.position) !== null) return null
    if (lastOffset(header, 0) - this.baseOffset !== entry.lastOffset) return null
    const size = batchBytes(header, 0)
    return { position: entry.position + size, endOffset: nextOffset(header, 0), epoch: leaderEpoch(header, 0), size }
  }

  // oxlint-disable-next-line max-params -- where a scan begins, and how far it goes.
  private walkOn(
    file: File,
    from: BatchBoundary,
    intervalBytes: number,
    keep: (bytes: Uint8Array, at: number) => boolean,
  ): BatchBoundary {
    let { position, endOffset, epoch } = from
    if (position > 0) this.readFirstTimestamp(file)
    const end = walkHeadersNow(file, position, this.size - this.delayedBytes, (bytes, at, where, size) => {
      if (!keep(bytes, at)) return false
      if (where === 0) this.firstTimestamp = maxTimestamp(bytes, at)
      this.index.add(this.indexed(bytes, at, where, size), intervalBytes)
      endOffset = nextOffset(bytes, at)
      epoch = leaderEpoch(bytes, at)
      position = where + size
      return true
    })
    if (end.why === 'damage') throw new LogDamage(this.logPath, `${end.detail}, at byte ${end.position}`)
    return { position, endOffset, epoch }
  }

  private readFirstTimestamp(file: File): void {
    const header = new Uint8Array(BATCH_HEADER_BYTES)
    if (readSegmentNow(file, 0, header) === header.length) this.firstTimestamp = maxTimestamp(header, 0)
  }

  /** The max timestamp in the index, read synchronously; -1 if the index has none. */
  largestTimestampNow(disk: Disk): number {
    if (this.awake) return this.index.maxTimestamp
    const { version, times } = this.index
    if (this.indexedTimestamp?.version === version) return this.indexedTimestamp.timestamp
    const last = attempt(() => times.lastNow(disk))
    if (last === null || last.count === 0 || !this.isPlausibleTime(last)) return -1
    this.indexedTimestamp = { timestamp: last.int64(0, 0), version }
    return this.indexedTimestamp.timestamp
  }

  /** The max timestamp of the last batches, read synchronously from the log; infinity if that fails, -1 if they have none. Throws `LogDamage`. */
  lastTimestampNow(disk: Disk): number {
    if (this.lastTimestamp !== null) return this.lastTimestamp
    const last = attempt(() => this.index.offsets.lastNow(disk))
    try {
      return withFile(disk, this.logPath, 'read', (file) => {
        const entry =
          last === null || last.count === 0 ? null : { position: last.int32(0, 4), lastOffset: last.int32(0, 0) }
        const from = entry !== null && this.batchEnd(file, entry) !== null ? entry.position : 0
        let largest = -1
        const end = walkHeadersNow(file, from, this.size, (bytes, at) => {
          largest = Math.max(largest, maxTimestamp(bytes, at))
          return true
        })
        if (end.why === 'damage') throw new LogDamage(this.logPath, `${end.detail}, at byte ${end.position}`)
        return (this.lastTimestamp = largest)
      })
    } catch (error) {
      if (!(error instanceof IoError) || error instanceof LogDamage) throw error
      if (error.code === 'ENOENT' && this.size > 0) throw new Unreadable(this.logPath, 0, error)
      return Number.POSITIVE_INFINITY
    }
  }
}

/**
 * Checks that the first batch of a segment begins at the offset in the file's name; null if it does. An incomplete write cannot put another
 * batch there, so a wrong one is damage. In a compacted segment the first batch can be a gap.
 */
export function firstBatchProblem(header: Uint8Array, baseOfName: number): string | null {
  if (header.length < BATCH_HEADER_BYTES || wholeBatchBytes(header, 0) === MALFORMED) return null
  const base = baseOffset(header, 0)
  return base === baseOfName ? null : `its first batch begins at offset ${base}`
}

/** Where to continue in a segment. */
interface Resumption {
  /** An offset relative to the base offset. Index entries up to it are kept. */
  readonly at: number
  /** The index files may lack their last entries. */
  readonly afterCrash?: boolean
}

/** What a segment needs to read its state. */
export interface SegmentSources {
  readonly disk: Disk
  readonly files: OpenFiles
  readonly indexIntervalBytes: number
}

/** Reads the batches of a segment in the background. Retries if the file cannot be opened: a provisional one may have been renamed. */
export function walkSegment(
  disk: Disk,
  segment: Segment,
  request: Omit<WalkRequest, 'path'>,
  done: Done<WalkEnd>,
): void {
  const walk = (failedPath: string | null): void => {
    const path = segment.logPath
    walkBatches(disk, { ...request, path }, (error, end) => {
      // During a shortage an empty segment may have no file yet.
      if (!isLostFile(error) || segment.removed || request.to === 0) done(error, end)
      else if (failedPath !== segment.logPath) walk(path)
      else done(new Unreadable(path, request.from, error), end)
    })
  }
  walk(null)
}

/** Returns null if the file cannot be read. */
function attempt(read: () => IndexTable): IndexTable | null {
  try {
    return read()
  } catch (error) {
    if (error instanceof IoError) return null
    throw error
  }
}
