import { type Done, IoError, isResourceShortage, LIMITS, type ReadMemory } from '@millrace/base'
import {
  baseOffset,
  BATCH_HEADER_BYTES,
  batchBytes,
  BatchCheck,
  headerProblem,
  isGap,
  lastOffset,
  nextOffset,
  repairCompacted,
  restOfGap,
} from '@millrace/records'
import type { LogSlice } from '../types.ts'
import { tryIo } from '../disk/flow.ts'
import { scheduled } from '../disk/scheduled-file.ts'
import { indexAfter, type Segment, segmentAt } from '../segment/segment.ts'
import { isLostFile, CorruptLogError, readSegment, UnreadableError } from '../segment/segment-file.ts'
import { UNPOOLED_MEMORY } from '../segment/tail-cache.ts'
import { LogEndCheck } from './end-check.ts'
import type { LeaderEpochCache } from './leader-epoch-cache.ts'
import type { LogState } from './log-state.ts'

/** The number of cached positions for sequential readers. */
const CACHED_POSITIONS = 8
/** How many times a read may restart because the log changed under it. */
const MAX_ATTEMPTS = 8

interface CachedPosition {
  readonly offset: number
  readonly segment: Segment
  readonly position: number
}

export interface LogRead {
  readonly from: number
  readonly maxBytes: number
  readonly below: number
  readonly done: Done<LogSlice>
  readonly memory: ReadMemory
  /** Whether the reader copies the log, and therefore uses the `copy` I/O class. */
  readonly isCopy: boolean
  /** Whether the read may return deleted records that are still in the segments. */
  readonly isPinned?: boolean
}

interface ReadRequest extends LogRead {
  /** The read buffer, allocated from `memory`. A restarted read reuses it. */
  into: Uint8Array
  attempts: number
  /** Whether to read only the first batch, because part of the file is unreadable. */
  firstBatchOnly: boolean
  /** The file that could not be opened; null if there is none. */
  failedPath: string | null
  /** The damage that the read has tried to get around; null if it has met none. */
  damage: IoError | null
}

/** The byte range of one segment read. It ends at the size that the segment had when the read began. */
interface Window {
  readonly segment: Segment
  readonly position: number
  /** The end of the last complete batch. */
  readonly end: number
  readonly generation: number
  /** The last offset of the batch at `position` according to the index; -1 if the index was not used. */
  readonly indexedOffset: number
  /** The base offset that the batch at `position` must have; -1 if the index was used. */
  readonly firstOffset: number
}

/** What to find in the bytes of a window. */
interface SearchContext {
  readonly window: Window
  readonly request: ReadRequest
  readonly epochs: LeaderEpochCache
}

/** The result of a search in the bytes of a window. */
type SearchResult =
  | { readonly kind: 'slice'; readonly from: number; readonly to: number; readonly nextOffset: number }
  /** The buffer ends inside the batch at this position; read this many bytes from there. */
  | { readonly kind: 'more'; readonly position: number; readonly firstOffset: number; readonly bytes: number }
  /** The offset is after this segment. */
  | { readonly kind: 'past' }
  | { readonly kind: 'damage'; readonly position: number; readonly detail: string }
  | { readonly kind: 'wrongIndex' }

/** Reads one log: from the tail cache if it has the offset, else from the segment files. */
export class LogReader {
  private readonly log: LogState
  private positions: CachedPosition[] = []
  private nextSlot = 0
  private endCheck: LogEndCheck | null = null

  constructor(log: LogState) {
    this.log = log
  }

  /** Makes the first read from the files wait for a `LogEndCheck`. */
  requireEndCheck(): void {
    this.endCheck = new LogEndCheck(this.log, () => (this.endCheck = null))
  }

  /** Runs the `LogEndCheck` if it is still pending. */
  checkEnd(done: Done<void>): void {
    if (this.endCheck === null) done(null)
    else this.endCheck.run(done)
  }

  clearPositions(): void {
    this.positions = []
    this.nextSlot = 0
  }

  read(request: LogRead): LogSlice | null {
    const { log } = this
    const { from, maxBytes, below, done, memory } = request
    const limit = Math.min(below, log.endOffset)
    const rejected = this.rejection(from, request)
    if (rejected !== null) {
      log.deps.world.timers.after(0, () => done(rejected, EMPTY_SLICE))
      return null
    }
    if (from >= limit) return { parts: [], bytes: 0, nextOffset: from }
    const cappedBytes = Math.min(maxBytes, LIMITS.readBytes)
    const cached = log.tail.read(from, cappedBytes, limit, memory)
    if (cached !== null) return cached
    this.start({
      ...request,
      maxBytes: cappedBytes,
      below: limit,
      into: NO_BYTES,
      attempts: MAX_ATTEMPTS,
      firstBatchOnly: false,
      failedPath: null,
      damage: null,
    })
    return null
  }

  peek(from: number, maxBytes: number, below: number): LogSlice | null {
    const { log } = this
    if (this.rejection(from) !== null) return null
    return log.tail.peek(from, maxBytes, Math.min(below, log.endOffset))
  }

  private rejection(from: number, read?: LogRead): IoError | null {
    const { log } = this
    if (log.closed) return new IoError('ECLOSED', log.dir, 'the log is closed')
    if (log.quarantined !== null) return new IoError('EIO', log.dir, `the log is quarantined: ${log.quarantined}`)
    if (from < (read?.isPinned === true ? (log.segments[0] as Segment).baseOffset : log.logStart))
      return new IoError('ENOENT', log.dir, `offset ${from} is below the log start ${log.logStart}`)
    return null
  }

  /** Begins a read of the files, or restarts it because the log changed. */
  private start(request: ReadRequest): void {
    const { log } = this
    const rejected = this.rejection(request.from, request)
    if (rejected !== null) return request.done(rejected, EMPTY_SLICE)
    if (request.from >= log.endOffset || request.attempts-- === 0)
      return request.done(null, { parts: [], bytes: 0, nextOffset: request.from })
    if (this.endCheck !== null)
      return this.endCheck.run((error) => (error === null ? this.start(request) : this.reject(request, error)))
    const cached = this.positions.find(({ offset }) => offset === request.from)
    if (cached !== undefined && !cached.segment.removed) return this.begin(request, cached.segment, cached.position)
    this.locate(request, segmentAt(log.segments, request.from))
  }

  private locate(request: ReadRequest, segment: Segment): void {
    const { log } = this
    const indexed = segment.index.lookup(segment.relative(request.from))
    log.deps.indexes.touch(segment)
    if (indexed !== null) {
      const indexedOffset = indexed.lastOffset < 0 ? -1 : segment.baseOffset + indexed.lastOffset
      return this.begin(request, segment, indexed.position, indexedOffset)
    }
    log.deps.indexes.load(segment, log.config.indexIntervalBytes, (error) =>
      this.onIndexLoaded(request, segment, error),
    )
  }

  private onIndexLoaded(request: ReadRequest, segment: Segment, error: IoError | null): void {
    if (segment.removed || error === null) return this.start(request)
    if (error instanceof CorruptLogError) this.log.reportCorruption(error)
    // A damaged segment cannot be indexed, but the batches before the damage can still be read.
    if (error instanceof CorruptLogError && this.log.isUsable) this.begin(request, segment, 0)
    else this.retryOrFail(request, segment, error)
  }

  /**
   * Starts reading a segment, after writing any buffered appends to its file. If a resource shortage prevents that
   * write, it reads only what the file already has.
   */
  private begin(request: ReadRequest, segment: Segment, position: number, indexedOffset = -1): void {
    const { log } = this
    const rejected = segment === log.active ? tryIo(() => log.store.writeBuffered()) : null
    const end = segment.size - segment.bufferedBytes
    if (rejected !== null && (!isResourceShortage(rejected) || position >= end)) return this.reject(request, rejected)
    // A position that is neither indexed nor the segment's start is where an earlier read of this offset ended.
    const firstOffset = position === 0 ? segment.baseOffset : indexedOffset < 0 ? request.from : -1
    this.open(request, { segment, position, end, generation: log.generation, indexedOffset, firstOffset })
  }

  private reject(request: ReadRequest, error: IoError): void {
    this.log.deps.world.timers.after(0, () => request.done(error, EMPTY_SLICE))
  }

  /** Reads at least `bytes`, if the segment has them. */
  private open(request: ReadRequest, window: Window, bytes = 0): void {
    const { files } = this.log.deps
    const usual = request.firstBatchOnly
      ? BATCH_HEADER_BYTES
      : Math.max(this.usefulBytes(request, window), LIMITS.readAheadBytes)
    const wanted = Math.min(Math.max(bytes, usual), window.end - window.position)
    if (wanted <= 0) return this.nextSegment(request, window.segment)
    files.get(window.segment, (error, file) => {
      if (error !== null) return this.onOpenError(request, window, error)
      if (request.into.length < wanted) request.into = request.memory.take(wanted)
      const into = request.into.subarray(0, wanted)
      readSegment(request.isCopy ? scheduled(file).readingAs('copy') : file, window.position, into, (readError) => {
        if (readError === null) this.onRead(request, window, into)
        else if (readError instanceof UnreadableError) this.onUnreadable(request, window, readError)
        else this.retryOrFail(request, window.segment, readError)
      })
    })
  }

  private onOpenError(request: ReadRequest, window: Window, error: IoError): void {
    const { segment, position } = window
    if (!isLostFile(error) || segment.removed) return this.retryOrFail(request, segment, error)
    if (request.failedPath === segment.logPath)
      return this.onUnreadable(request, window, new UnreadableError(segment.logPath, position, error))
    request.failedPath = error.path
    this.start(request)
  }

  /**
   * Handles a read that hit an unreadable part of a file. Unless the log is quarantined as a result, the read is
   * retried for its first batch only, which may lie before the damage.
   */
  private onUnreadable(request: ReadRequest, window: Window, error: UnreadableError): void {
    const { log } = this
    // The file may be short because of a truncation rather than damage. If so, restart the read.
    if (this.isOutdated(window)) return this.start(request)
    log.reportCorruption(error)
    if (log.quarantined !== null) return request.done(error, EMPTY_SLICE)
    if (request.firstBatchOnly) return this.skipDamage(request, window.segment, error)
    request.firstBatchOnly = true
    this.start(request)
  }

  /**
   * Returns how many bytes to read from the file. The read stops short of a large batch that would not fit into the
   * response, because the partial batch would be discarded and read again by the next fetch.
   */
  private usefulBytes({ maxBytes }: ReadRequest, { segment, position }: Window): number {
    const { indexIntervalBytes } = this.log.config
    const allowed = maxBytes + Math.min(indexIntervalBytes, LIMITS.offsetScanBytes)
    const last = segment.index.startBefore(position + allowed)
    // `last` is the last indexed position within the byte limit. Stop reading at `last + indexIntervalBytes`. A batch
    // that extends further would not fit anyway: it ends at the next indexed position, which is beyond the limit.
    const fitting = last + indexIntervalBytes - position
    return last >= position && allowed - fitting >= LIMITS.wastedReadBytes ? fitting : allowed
  }

  private onRead(request: ReadRequest, window: Window, bytes: Uint8Array): void {
    const { log } = this
    if (this.isOutdated(window)) return this.start(request)
    const found = findBatches(bytes, { window, request, epochs: log.epochs })
    const isMissed = found.kind === 'slice' ? baseOffset(bytes, found.from) > request.from : found.kind === 'wrongIndex'
    if (request.damage !== null && isMissed) return request.done(request.damage, EMPTY_SLICE)
    switch (found.kind) {
      case 'slice':
        this.cachePosition(found.nextOffset, window.segment, window.position + found.to)
        // Much of this read was wasted. Load the index in the background, so that later reads know where large batches
        // end.
        if (bytes.length - found.to >= LIMITS.wastedReadBytes && !isIndexInMemory(window.segment, found.nextOffset))
          this.loadIndex(window.segment)
        for (let at = found.from; at < found.to; at += batchBytes(bytes, at)) repairCompacted(bytes, at)
        return request.done(null, toSlice(bytes, found, request.memory))
      case 'more':
        return this.readBatch(
          request,
          { ...window, position: found.position, firstOffset: found.firstOffset, indexedOffset: -1 },
          found.bytes,
        )
      case 'past':
        return this.nextSegment(request, window.segment)
      case 'wrongIndex':
        return log.deps.indexes.rebuild(window.segment, log.config.indexIntervalBytes, (error) =>
          this.onIndexLoaded(request, window.segment, error),
        )
      case 'damage':
        return this.onDamage(
          request,
          window.segment,
          new CorruptLogError(window.segment.logPath, `${found.detail}, at byte ${found.position}`),
        )
    }
  }

  /** Reads a batch that the last read has cut off, once there is memory for it. */
  private readBatch(request: ReadRequest, window: Window, bytes: number): void {
    const { memory } = request
    if (memory.admit === undefined || bytes <= request.into.length) return this.open(request, window, bytes)
    memory.admit(bytes, (isAdmitted) => {
      if (!isAdmitted) request.done(null, { parts: [], bytes: 0, nextOffset: request.from })
      else if (this.isOutdated(window)) this.start(request)
      else this.open(request, window, bytes)
    })
  }

  /** Whether the log was truncated or the segment was removed since the read began. */
  private isOutdated({ generation, segment }: Window): boolean {
    return generation !== this.log.generation || segment.removed
  }

  private loadIndex(segment: Segment): void {
    const { log } = this
    log.deps.indexes.load(segment, log.config.indexIntervalBytes, (error) => {
      if (error instanceof CorruptLogError && !segment.removed && !log.closed) log.reportCorruption(error)
    })
  }

  private onDamage(request: ReadRequest, segment: Segment, error: CorruptLogError): void {
    this.log.reportCorruption(error)
    const rejected = this.rejection(request.from, request)
    if (rejected === null) this.skipDamage(request, segment, error)
    else request.done(rejected, EMPTY_SLICE)
  }

  /**
   * Tries the next indexed batch, which may contain the offset. The index lists a batch by its last offset, so a read
   * from an earlier offset of that batch begins at the previous entry, and passes the batches in between.
   */
  private skipDamage(request: ReadRequest, segment: Segment, error: IoError): void {
    const next = request.damage === null ? segment.index.lookupAfter(segment.relative(request.from)) : null
    if (next === null) return request.done(request.damage ?? error, EMPTY_SLICE)
    request.damage = error
    this.begin(request, segment, next.position, segment.baseOffset + next.lastOffset)
  }

  private nextSegment(request: ReadRequest, segment: Segment): void {
    const { segments } = this.log
    const next = segments[indexAfter(segments, segment.baseOffset)]
    if (segment.bufferedBytes > 0)
      return this.reject(
        request,
        new IoError(
          'ENOSPC',
          segment.logPath,
          'the disk is full: these records are not in the segment file yet and cannot be read from it',
        ),
      )
    if (next !== undefined && next.baseOffset > request.from) {
      const error = new CorruptLogError(segment.logPath, `the segment ends before offset ${request.from}`)
      return void this.log.deps.world.timers.after(0, () => this.onDamage(request, segment, error))
    }
    if (next === undefined) return request.done(null, { parts: [], bytes: 0, nextOffset: request.from })
    this.begin(request, next, 0)
  }

  private retryOrFail(request: ReadRequest, segment: Segment, error: IoError): void {
    // Restart the read if the file was closed or removed by a truncation, retention or the open file limit.
    const gone = error.code === 'ECLOSED' || (error.code === 'ENOENT' && segment.removed)
    if (gone && !this.log.closed) return this.start(request)
    request.done(error, EMPTY_SLICE)
  }

  private cachePosition(offset: number, segment: Segment, position: number): void {
    this.positions[this.nextSlot] = { offset, segment, position }
    this.nextSlot = (this.nextSlot + 1) % CACHED_POSITIONS
  }
}

const NO_BYTES = new Uint8Array(0)
const EMPTY_SLICE: LogSlice = { parts: [], bytes: 0, nextOffset: -1 }

/**
 * Whether the offset can be looked up without reading the index file. The newest entries are in memory even if the file
 * is not loaded.
 */
function isIndexInMemory(segment: Segment, offset: number): boolean {
  return segment.index.lookup(segment.relative(offset)) !== null
}

function findBatches(bytes: Uint8Array, { window, request, epochs }: SearchContext): SearchResult {
  const { from, below, maxBytes } = request
  const problemAt = (at: number): string | null => headerProblem(bytes, at, window.end - window.position - at)
  const isWholeHeader = (at: number): boolean => bytes.length - at >= BATCH_HEADER_BYTES
  const check = new BatchCheck(window.firstOffset, epochs)
  const damage = (detail: string): SearchResult => ({ kind: 'damage', position: window.position + at, detail })
  let at = 0
  for (;;) {
    const position = window.position + at
    if (position === window.end) return { kind: 'past' }
    if (!isWholeHeader(at) && window.end - position >= BATCH_HEADER_BYTES)
      return { kind: 'more', position, firstOffset: check.next, bytes: BATCH_HEADER_BYTES }
    const problem = problemAt(at)
    if (at === 0 && window.indexedOffset >= 0 && (problem !== null || lastOffset(bytes, 0) !== window.indexedOffset))
      return { kind: 'wrongIndex' }
    if (problem !== null) return damage(problem)
    if (nextOffset(bytes, at) > from) break
    const misplaced = check.header(bytes, at)
    if (misplaced !== null) return damage(misplaced)
    at += batchBytes(bytes, at)
  }
  const size = batchBytes(bytes, at)
  if (at + size > bytes.length)
    return { kind: 'more', position: window.position + at, firstOffset: check.next, bytes: size }
  const problem = check.whole(bytes, at)
  if (problem !== null) return damage(problem)
  if (baseOffset(bytes, at) < from && isGap(bytes, at)) bytes.set(restOfGap(bytes, at, from), at)
  let to = at + size
  // Stop before a damaged batch. The next read begins there and reports it.
  while (window.position + to < window.end && isWholeHeader(to) && check.next < below && problemAt(to) === null) {
    const more = batchBytes(bytes, to)
    if (to + more > bytes.length || to + more - at > maxBytes || check.whole(bytes, to) !== null) break
    to += more
  }
  return { kind: 'slice', from: at, to, nextOffset: check.next }
}

function toSlice(
  bytes: Uint8Array,
  found: { from: number; to: number; nextOffset: number },
  memory: ReadMemory,
): LogSlice {
  const used = found.to - found.from
  // If the result is only a small part of the read buffer, copy it. A view would keep the whole buffer in memory until
  // the response is sent.
  const copied = memory.take === UNPOOLED_MEMORY.take && used * 4 < bytes.length
  const part = bytes.subarray(found.from, found.to)
  return { parts: [copied ? new Uint8Array(part) : part], bytes: used, nextOffset: found.nextOffset }
}
