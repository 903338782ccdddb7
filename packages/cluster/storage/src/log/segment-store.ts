import { assert, type File, IoError } from '@millrace/base'
import type { LogConfig } from '../types.ts'
import { tryIo } from '../disk/flow.ts'
import type { SyncTarget } from '../disk/sync-scheduler.ts'
import { Segment, totalBytes } from '../segment/segment.ts'
import { type CorruptLogError, UnreadableError } from '../segment/segment-file.ts'
import type { Chunk } from '../segment/tail-cache.ts'
import { deleteDelayMs } from './config.ts'
import type { LogDeps } from './log-deps.ts'
import { BufferedAppends, type BufferedLog } from './write-buffer.ts'

/** The parts of a log that its `SegmentStore` uses. */
export interface StoredLog {
  readonly dir: string
  readonly deps: LogDeps
  readonly config: LogConfig
  readonly sync: SyncTarget
  readonly truncation: { readonly isDelayed: boolean }
  reportCorruption(error: CorruptLogError): void
}

/**
 * Owns the segments of one log, and tracks their unwritten and unsynced data. With a journal, the active segment's file
 * may lack recent appends (see `WriteBuffer`), so call `writeBuffered` before reading or changing that file.
 *
 * A segment is removed in two steps:
 *
 * 1. It leaves the log, but its files keep their names. This is called *detaching* for truncation and compaction, and
 *    *dropping* for segments below the log start.
 * 2. Once crash recovery no longer needs the files, the segment is *discarded*. Its files are renamed, and deleted
 *    after reads in progress have had time to finish.
 */
export class SegmentStore implements BufferedLog {
  readonly #log: StoredLog
  readonly #segments: Segment[]
  #sizeBytes: number
  readonly #buffered: BufferedAppends
  readonly #dirty = new Set<Segment>()
  #isDirDirty = false
  readonly #dropped = new Set<Segment>()
  /**
   * Segments that were dropped before being synced. Until the new log start is on disk, a power loss can leave a hole
   * in their place, and startup would cut the log there.
   */
  readonly #holes = new Set<Segment>()

  constructor(log: StoredLog, segments: Segment[]) {
    this.#log = log
    this.#segments = segments
    this.#sizeBytes = totalBytes(segments)
    this.#buffered = new BufferedAppends(log.deps.tails)
    this.active.activate()
  }

  /** The log's segments, sorted by base offset. There is at least one. */
  get segments(): readonly Segment[] {
    return this.#segments
  }

  get active(): Segment {
    return this.#segments.at(-1) as Segment
  }

  get sizeBytes(): number {
    return this.#sizeBytes
  }

  /** The appends that the active segment's file lacks. */
  get buffered(): Readonly<Pick<BufferedAppends, 'from' | 'bytes' | 'parts'>> {
    return this.#buffered
  }

  get dirty(): ReadonlySet<Segment> {
    return this.#dirty
  }

  get isDirDirty(): boolean {
    return this.#isDirDirty
  }

  get dropped(): ReadonlySet<Segment> {
    return this.#dropped
  }

  /** Whether a power loss could leave a hole in the log, so that even synced records after it would be lost. */
  get hasHole(): boolean {
    return this.#holes.size > 0
  }

  // Appends.

  /**
   * Writes the buffered appends and then these batches to the active segment's file. If it throws `IoError`, nothing
   * has changed.
   */
  write(batches: readonly Uint8Array[]): void {
    this.activeFile().appendBlocking(this.#buffered.bytes === 0 ? batches : [...this.#buffered.parts, ...batches])
    this.discardBuffered()
  }

  /** Updates the active segment's size and index for a new batch. The caller writes or buffers the batch itself. */
  trackBatch(batch: Uint8Array): void {
    this.active.trackBatch(batch, 0, batch.length, this.#log.config.indexIntervalBytes)
    this.#sizeBytes += batch.length
  }

  mayBuffer(bytes: number): boolean {
    const { writeBuffer, tails } = this.#log.deps
    return writeBuffer !== null && this.#buffered.bytes + bytes <= writeBuffer.bytesPerLog && tails.fits(bytes)
  }

  buffer(copy: Chunk): void {
    this.#buffered.add(copy)
    this.active.setBufferedBytes(this.#buffered.bytes)
    this.#log.deps.writeBuffer?.add(this, copy.end - copy.at)
  }

  /** Writes the buffered appends to the active segment's file. If it throws `IoError`, nothing has changed. */
  writeBuffered(): void {
    if (this.#buffered.bytes === 0) return
    this.write([])
    this.markDirty(this.active)
  }

  /**
   * Drops the buffered appends without writing them. The segment and log sizes still count their bytes, so the caller
   * must then truncate or remove the segment.
   */
  discardBuffered(): void {
    if (this.#buffered.bytes === 0) return
    this.active.setBufferedBytes(0)
    this.#log.deps.writeBuffer?.remove(this, this.#buffered.bytes)
    this.#buffered.clear()
  }

  /**
   * Returns the active segment's file for an append. If another process has shortened the file, the log is reported as
   * corrupt, because appending would hide the damage from readers. Reporting may close the log, so it is deferred to a
   * later turn. Throws `IoError`.
   */
  activeFile(): File {
    const { active } = this
    const { deps } = this.#log
    const file = deps.files.getBlocking(active)
    const size = file.sizeBlocking?.() ?? file.size
    const written = active.size - active.bufferedBytes
    if (size < written)
      deps.world.timers.after(0, () => this.#log.reportCorruption(new UnreadableError(active.logPath, size, null)))
    // Remove any partial data left by a failed append. The failed file handle rejects further writes, but if the file
    // has been reopened, new data would land after the partial data.
    if (file.size > written) file.truncateBlocking(written)
    return file
  }

  // New segments.

  /** Creates an empty segment and its file. It is not part of the log yet. Throws `IoError`. */
  create(base: number, nowMs: number): Segment {
    const segment = this.emptySegment(base, nowMs)
    this.createFile(segment)
    return segment
  }

  /** Makes a segment from `create` the active segment. */
  roll(fresh: Segment): void {
    assert(this.#buffered.bytes === 0, 'a segment with buffered appends is rolled')
    const old = this.active
    old.index.finish()
    this.flushIndex(old)
    old.seal()
    this.markDirty(old)
    this.markDirDirty()
    this.#segments.push(fresh)
  }

  /**
   * Adds an empty segment for the appends that follow a truncation. If a resource shortage prevents creating its file,
   * the first write creates the file instead, because it is too late to undo the truncation. Throws `IoError`.
   */
  continueAt(base: number): void {
    const { deps } = this.#log
    const segment = this.emptySegment(base, deps.world.clock.wallMs())
    const rejected = tryIo(() => this.createFile(segment))
    if (rejected !== null && !deps.isResourceExhausted(rejected)) throw rejected
    this.#segments.push(segment)
  }

  private emptySegment(base: number, nowMs: number): Segment {
    const { dir, config, deps, truncation } = this.#log
    const segment = Segment.empty(dir, base, nowMs, {
      provisionalNumber: truncation.isDelayed ? deps.remover.uniqueNumber() : null,
      jitter: config.segmentJitterMs > 0 ? deps.world.random.below(2 ** 31) / 2 ** 31 : 0,
    })
    segment.activate()
    return segment
  }

  private createFile(segment: Segment): void {
    const { files, space } = this.#log.deps
    space.withReserve(() => files.create(segment))
    this.flushIndex(segment)
  }

  /**
   * Replaces sealed segments with the compacted segment `fresh`. The `rename` callback must move the compacted file to
   * the name of the first source segment. Throws `IoError`.
   */
  replace(sources: readonly Segment[], fresh: Segment, rename: () => void): void {
    const at = this.#segments.indexOf(sources[0] as Segment)
    // Delete the old files immediately. With the usual delay, a compaction pass would need enough free space for a copy
    // of the whole log. Reads in progress will restart.
    for (const source of sources) this.#log.deps.remover.discard(this.detach(this.#segments.indexOf(source)).paths)
    rename()
    this.#segments.splice(at, 0, fresh)
    this.#sizeBytes += fresh.size
  }

  // Indexes and syncs.

  /**
   * Writes the index entries to their files. First writes buffered appends, because an entry must not point past the
   * end of the log file. If writing fails, the entries stay in memory.
   */
  flushIndex(segment: Segment): void {
    const { world } = this.#log.deps
    try {
      this.writeIndex(segment)
      // The index files changed, so sync the segment again. Startup trusts the indexes of a synced segment.
      if (segment.index.dirtyFiles.length > 0) this.markDirty(segment)
    } catch (error) {
      if (!(error instanceof IoError)) throw error
      world.log.warn(
        { path: segment.logPath, error },
        'cannot write an index file; its entries stay in memory and are written later',
      )
    }
  }

  /**
   * Brings a segment's index files up to date, because startup trusts them once the segment is synced. After a resource
   * shortage they may lack entries, or have entries for truncated records. Throws `IoError`.
   */
  completeIndex(segment: Segment): void {
    const { index, loaded } = segment
    const isIncomplete =
      segment === this.active
        ? index.hasTruncatedEntries || index.isTimeIndexBehind || index.lags(segment.size)
        : loaded && index.isOutdated
    if (isIncomplete) this.writeIndex(segment)
  }

  private writeIndex(segment: Segment): void {
    if (segment.provisional || segment.hasDelayedTruncation) return
    if (segment === this.active) this.writeBuffered()
    if (segment.index.flush(this.#log.deps.world.disk)) this.markDirDirty()
  }

  markDirty(segment: Segment): void {
    segment.markDirty()
    this.#dirty.add(segment)
    this.#log.deps.scheduler.markDirty(this.#log.sync)
  }

  /** Call this after files were created or renamed. */
  markDirDirty(): void {
    this.#isDirDirty = true
    this.#log.deps.scheduler.markDirty(this.#log.sync)
  }

  /** Marks these segments and the directory clean at the start of their sync. Later changes make them dirty again. */
  beginSync(segments: readonly Segment[]): void {
    this.#isDirDirty = false
    for (const segment of segments) {
      this.#dirty.delete(segment)
      segment.beginSync()
    }
  }

  // Truncation and deletion.

  /**
   * Discards the segments after `last`, and truncates the file of `last` at `position`. May throw `IoError` after
   * discarding only some segments.
   */
  truncateFiles(last: Segment, position: number): void {
    // Remove the last segment first, so that a crash never leaves a hole between segments.
    while (this.active !== last) {
      this.renameFiles(this.active)
      this.detach(this.#segments.length - 1)
    }
    const removedBytes = last.size - position
    last.truncateFile(this.#log.deps.files, position)
    this.#sizeBytes -= removedBytes
  }

  truncateInMemory(segment: Segment, position: number): void {
    this.#sizeBytes -= segment.size - position
    segment.truncateInMemory(position)
  }

  /** Detaches the segments from index `from` on. Returns those whose files must be discarded later, newest first. */
  detachFrom(from: number): Segment[] {
    assert(this.#buffered.bytes === 0, 'a segment with buffered appends is detached')
    const detached: Segment[] = []
    while (this.#segments.length > from) {
      const segment = this.detach(this.#segments.length - 1)
      if (segment.provisional) this.discard(segment)
      else detached.push(segment)
    }
    return detached
  }

  /** Drops the oldest segments. `onUnlisted` is called when they have left the log, before their files are closed. */
  dropOldest(count: number, onUnlisted: () => void): Segment[] {
    assert(count < this.#segments.length, 'the active segment is dropped')
    const dropped = this.#segments.splice(0, count)
    onUnlisted()
    for (const segment of dropped) {
      this.#sizeBytes -= segment.size
      // Discard a provisional (`.new`) segment without waiting for the new log start to reach the disk. Startup would
      // remove its file anyway.
      if (segment.provisional) this.discard(segment)
      else {
        if (this.#log.deps.journal === null && segment.unsynced) this.#holes.add(segment)
        this.closeSegment(segment)
        this.#dropped.add(segment)
      }
    }
    return dropped
  }

  /** Discards these dropped segments, skipping any that are already discarded. Throws `IoError`, and may be retried. */
  discardDropped(segments: readonly Segment[]): void {
    for (const segment of segments) {
      if (!this.#dropped.has(segment)) continue
      this.renameFiles(segment)
      this.#dropped.delete(segment)
      this.#holes.delete(segment)
    }
    this.markDirDirty()
  }

  /** Discards a segment that is not in the log. Throws `IoError`. */
  discard(segment: Segment): void {
    this.closeSegment(segment)
    this.renameFiles(segment)
  }

  /** Closes all files. Operations in progress must stop using them, because a new log may reuse the same paths. */
  close(): void {
    for (const segment of this.#segments) this.closeFiles(segment)
  }

  private detach(at: number): Segment {
    const segment = this.#segments[at] as Segment
    this.closeSegment(segment)
    this.#segments.splice(at, 1)
    this.#sizeBytes -= segment.size
    this.markDirDirty()
    return segment
  }

  private closeSegment(segment: Segment): void {
    this.#dirty.delete(segment)
    this.closeFiles(segment)
  }

  private closeFiles(segment: Segment): void {
    segment.markRemoved()
    this.#log.deps.files.close(segment)
    this.#log.deps.indexes.evict(segment)
  }

  private renameFiles(segment: Segment): void {
    const { deps, config } = this.#log
    // A provisional file needs no rename, because its name is never reused.
    if (segment.provisional) deps.remover.removeLater([segment.logPath], 0)
    else deps.remover.discard(segment.paths, deleteDelayMs(config))
  }

  checkInvariants(): void {
    assert(this.#sizeBytes === totalBytes(this.#segments), 'the size of the log differs from that of its segments')
    let previousBase = -1
    for (const segment of this.#segments) {
      const { baseOffset, bufferedBytes, provisional, hasDelayedTruncation } = segment
      assert(baseOffset > previousBase, 'the segments are out of order')
      assert(!segment.removed, 'a removed segment is in the log')
      assert(segment.dirty === this.#dirty.has(segment), 'a dirty segment would not be synced')
      assert(bufferedBytes === (segment === this.active ? this.#buffered.bytes : 0), 'buffered bytes are miscounted')
      assert(this.#log.truncation.isDelayed || !(provisional || hasDelayedTruncation), 'a truncation skipped a segment')
      previousBase = baseOffset
    }
  }
}
