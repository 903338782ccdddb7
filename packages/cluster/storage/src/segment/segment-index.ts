import { type Disk, LIMITS } from '@millrace/base'
import { tryIo } from '../disk/flow.ts'
import { IndexFile } from './index-file.ts'
import {
  type IndexTable,
  isOffsetTable,
  isTimeTable,
  OFFSET_ENTRY_BYTES,
  pushOffsetEntry,
  pushTimeEntry,
  TIME_ENTRY_BYTES,
} from './index-table.ts'

/**
 * An index with fewer entries than this never counts as full. Otherwise the smallest `segment.index.bytes` would roll
 * the log on every append.
 */
const MIN_ENTRIES = 8

/**
 * The maximum number of trailing entries that the index files of a synced segment can lack. Every release stays within
 * this limit, so recovery can rely on it.
 */
const MAX_UNWRITTEN_ENTRIES = 1024

/**
 * A position at which to start a search. `lastOffset` is the last offset of the batch there, or -1 at the start of the
 * segment.
 */
export interface IndexedPosition {
  readonly position: number
  /** The batch's last offset, relative to the segment's base offset. */
  readonly lastOffset: number
}

const START: IndexedPosition = { position: 0, lastOffset: -1 }

/** The data of a batch that the index needs. Offsets are relative to the segment's base offset. */
export interface IndexedBatch {
  readonly position: number
  readonly size: number
  readonly lastOffset: number
  readonly maxTimestamp: number
}

/**
 * The sparse offset and time indexes of one segment, with the same entries as in Apache Kafka. Once more than
 * `index.interval.bytes` have been written since the last entry, the next batch is indexed. The offset index stores the
 * batch's last offset and file position. The time index stores the max timestamp so far and the offset at which it
 * occurred.
 */
export class SegmentIndex {
  readonly offsets: IndexFile
  readonly times: IndexFile
  /** The max timestamp of the segment, or -1 for none. It is valid once the segment is loaded. */
  maxTimestamp = -1
  /** The last offset of the first batch with the max timestamp, relative to the base offset. */
  offsetOfMax = 0
  /**
   * A counter that increases whenever entries move between memory and the index files. A read of the files is stale if
   * the counter has changed since the read began.
   */
  version = 0
  /**
   * Whether the last flush wrote the offset index but failed to write the time index. In that state, startup would
   * resume indexing after the last offset entry, and never recreate the missing time entries.
   */
  isTimeIndexBehind = false
  private bytesSince = 0
  private lastTime = -1
  private lastTimeOffset = 0

  /** Takes the sizes of the two files; null for a missing one. */
  constructor(pathWithoutKind: string, offsetBytes: number | null, timeBytes: number | null) {
    this.offsets = new IndexFile(`${pathWithoutKind}.index`, OFFSET_ENTRY_BYTES, offsetBytes)
    this.times = new IndexFile(`${pathWithoutKind}.timeindex`, TIME_ENTRY_BYTES, timeBytes)
  }

  get needsFlush(): boolean {
    return this.offsets.tail.count >= LIMITS.indexSpillEntries
  }

  /**
   * Whether the next sync must write the index files, because the unwritten entries are too many or cover too much of
   * the segment. `size` is the segment's current size.
   */
  lags(size: number): boolean {
    const { tail } = this.offsets
    return this.needsFlush || (tail.count > 0 && size - tail.int32(0, 4) > LIMITS.unindexedBytes)
  }

  /** Whether either index file is missing, lacks entries, or has too many. */
  get isOutdated(): boolean {
    return this.offsets.isOutdated || this.times.isOutdated
  }

  /** Whether either index file still has entries for truncated records. */
  get hasTruncatedEntries(): boolean {
    return this.offsets.hasTruncatedEntries || this.times.hasTruncatedEntries
  }

  get needsRebuild(): boolean {
    return this.offsets.needsRebuild || this.times.needsRebuild
  }

  isFull(maxBytes: number): boolean {
    if (this.offsets.count < MIN_ENTRIES) return false
    return (
      (this.offsets.count + 1) * OFFSET_ENTRY_BYTES > maxBytes || (this.times.count + 2) * TIME_ENTRY_BYTES > maxBytes
    )
  }

  add(batch: IndexedBatch, intervalBytes: number): void {
    if (batch.maxTimestamp > this.maxTimestamp) {
      this.maxTimestamp = batch.maxTimestamp
      this.offsetOfMax = batch.lastOffset
    }
    if (this.bytesSince > intervalBytes) {
      pushOffsetEntry(this.offsets.tail, batch.lastOffset, batch.position)
      this.addTimeEntry()
      this.bytesSince = 0
    }
    this.bytesSince += batch.size
  }

  /** Adds the last time entry, with the max timestamp, when the segment gets no more batches. */
  finish(): void {
    this.addTimeEntry()
  }

  private addTimeEntry(): void {
    if (this.maxTimestamp <= this.lastTime || this.offsetOfMax < this.lastTimeOffset) return
    this.lastTime = this.maxTimestamp
    this.lastTimeOffset = this.offsetOfMax
    pushTimeEntry(this.times.tail, this.maxTimestamp, this.offsetOfMax)
  }

  /** The last indexed batch that ends at or below the offset; null if the file must be loaded first. */
  lookup(relativeOffset: number): IndexedPosition | null {
    const count = this.offsets.countUpTo(relativeOffset, 0)
    return count === null ? null : this.entry(count - 1)
  }

  /** Returns the first indexed batch that ends after the offset, or null if there is none in memory. */
  lookupAfter(relativeOffset: number): IndexedPosition | null {
    const count = this.offsets.countUpTo(relativeOffset, 0)
    return count === null || count === this.offsets.count ? null : this.entry(count)
  }

  /**
   * Returns the position of the last indexed batch that starts at or before `position`. Returns -1 if that entry is not
   * in memory, or is the last in the index.
   */
  startBefore(position: number): number {
    const count = this.offsets.countUpTo(position, 4)
    return count === null || count === this.offsets.count ? -1 : this.entry(count - 1).position
  }

  /**
   * Like `lookup`, but safe after a crash, when either index file may lack its last entries. Both files must be loaded.
   *
   * The result is a position up to which both indexes are complete. It is the later of two candidates:
   *
   * - The result of `lookup`, capped at the last time index entry. That entry is far back if timestamps stopped rising.
   * - The result of `lookup`, moved back by `MAX_UNWRITTEN_ENTRIES` entries. Below the recovery point, an index cannot
   *   lack more entries than that.
   */
  lookupAfterCrash(relativeOffset: number): IndexedPosition {
    const { times, offsets } = this
    const lastTimeIndexed = times.count === 0 ? -1 : times.int32(times.count - 1, 8)
    const covered = offsets.countUpTo(Math.min(relativeOffset, lastTimeIndexed), 0) as number
    const synced = (offsets.countUpTo(relativeOffset, 0) as number) - MAX_UNWRITTEN_ENTRIES
    return this.entry(Math.max(covered, synced) - 1)
  }

  private entry(at: number): IndexedPosition {
    return at < 0 ? START : { position: this.offsets.int32(at, 4), lastOffset: this.offsets.int32(at, 0) }
  }

  /**
   * Returns a relative offset up to which all records are older than `timestamp`. Returns -1 if no time index entry is
   * that old, and null if the index must be loaded first.
   */
  offsetBeforeTime(timestamp: number): number | null {
    const count = this.times.countUpTo(timestamp - 1, 0, true)
    if (count === null) return null
    return count === 0 ? -1 : this.times.int32(count - 1, 8)
  }

  /**
   * Returns the last indexed batch before the segment's timestamps first reach `timestamp`. The time index has no
   * entries while the max timestamp stays the same, so this batch can be far beyond `offsetBeforeTime`. Returns null if
   * the index must be loaded first.
   */
  lookupBeforeRise(timestamp: number): IndexedPosition | null {
    const { times } = this
    const older = times.countUpTo(timestamp - 1, 0, true)
    if (older === null) return null
    if (times.count === 0 && this.maxTimestamp < 0) return START
    return this.lookup(older === times.count ? Infinity : times.int32(older, 8) - 1)
  }

  /**
   * Writes the in-memory entries to the files, and returns whether a file was created. If it throws `IoError`, the
   * entries stay in memory.
   */
  flush(disk: Disk): boolean {
    this.version++
    // If the time index is lost, clear the offset index too. An empty time index next to offset entries would imply
    // that no record has a timestamp.
    if (this.times.needsRebuild && this.times.loaded === null) this.offsets.reset()
    let created = this.offsets.flush(disk)
    const rejected = tryIo(() => (created = this.times.flush(disk) || created))
    // ENOSPC is harmless here: it leaves the file missing or with an invalid size, so startup rebuilds it.
    this.isTimeIndexBehind = rejected !== null && rejected.code !== 'ENOSPC'
    if (rejected !== null) throw rejected
    return created
  }

  /** Replaces the entries in the files by rebuilt ones. */
  adopt(rebuilt: SegmentIndex): void {
    this.version++
    this.offsets.adopt(rebuilt.offsets.tail)
    this.times.adopt(rebuilt.times.tail)
  }

  /**
   * Includes both index files in the next sync. An earlier process may have left unsynced changes in them, which a
   * power loss would undo.
   */
  markDirty(): void {
    this.offsets.markDirty()
    this.times.markDirty()
  }

  /** Files that changed since they were synced. */
  get dirtyFiles(): IndexFile[] {
    return [this.offsets, this.times].filter(({ dirty }) => dirty)
  }

  /**
   * Drops the index entries after `kept`, so that the caller can reindex the batches that follow. `keptBytes` is the
   * size of the batch that `kept` points to. Both index files must be loaded. The files on disk do not change until
   * `trim` is called.
   */
  rewind(kept: IndexedPosition, keptBytes: number): void {
    this.version++
    const offsets = kept.lastOffset < 0 ? 0 : (this.offsets.countUpTo(kept.lastOffset, 0) as number)
    let times = kept.lastOffset < 0 ? 0 : this.times.count
    while (times > 0 && this.times.int32(times - 1, 8) > kept.lastOffset) times--
    const lastTime = times === 0 ? -1 : this.times.int64(times - 1, 0)
    const lastTimeOffset = times === 0 ? 0 : this.times.int32(times - 1, 8)
    this.offsets.truncateToEntries(offsets)
    this.times.truncateToEntries(times)
    this.resume(keptBytes, lastTime, lastTimeOffset)
  }

  /** Truncates both index files to match an earlier `rewind`. Throws `IoError`. */
  trim(disk: Disk): void {
    this.offsets.trim(disk)
    this.times.trim(disk)
  }

  /**
   * Restores the indexing state as of the last indexed batch. The last time index entry supplies the max timestamp,
   * because each entry holds the maximum so far.
   */
  resume(bytesSince: number, lastTime: number, lastTimeOffset: number): void {
    this.bytesSince = bytesSince
    this.lastTime = lastTime
    this.lastTimeOffset = lastTimeOffset
    this.maxTimestamp = lastTime
    this.offsetOfMax = lastTimeOffset
  }

  /** Returns a function that undoes what changed in memory since this call. The files must not have changed. */
  savepoint(): () => void {
    const { maxTimestamp, offsetOfMax, bytesSince, lastTime, lastTimeOffset } = this
    const undoes = [this.offsets.savepoint(), this.times.savepoint()]
    return () => {
      this.version++
      for (const undo of undoes) undo()
      Object.assign(this, { maxTimestamp, offsetOfMax, bytesSince, lastTime, lastTimeOffset })
    }
  }

  reset(): void {
    this.version++
    this.offsets.reset()
    this.times.reset()
    this.resume(0, -1, 0)
  }

  /** Frees the memory of entries that are in the files. */
  unload(): void {
    this.offsets.unload()
    this.times.unload()
  }

  /** Memory of the loaded entries. */
  get loadedBytes(): number {
    const { offsets, times } = this
    return (offsets.loaded?.count ?? 0) * offsets.entryBytes + (times.loaded?.count ?? 0) * times.entryBytes
  }

  /** Whether the loaded entries can belong to a log file of `size` bytes. */
  static isPlausible(offsets: IndexTable, times: IndexTable, size: number): boolean {
    return isOffsetTable(offsets, size) && isTimeTable(times)
  }
}
