import {
  type Done,
  Draw,
  IoError,
  LIMITS,
  type ObjectStore,
  RateLimitedLog,
  type World,
  fromCallback,
} from '@millrace/base'
import type { TimestampHit } from '@millrace/records'
import { Catalog } from './catalog.ts'
import { type Chunk, ChunkCache } from './chunk-cache.ts'
import { type DiskCacheOptions, type ChunkFile, ChunkFiles } from './chunk-files.ts'
import { Demand } from './demand.ts'
import { Downloads } from './downloads.ts'
import type { ManifestCache } from './manifest-cache.ts'
import { RemoteSearch } from './search.ts'
import { blocksFor, holeSlice, pendingSlice, sliceBatches, withoutErased } from './slices.ts'
import { type Task, TaskQueue } from './tasks.ts'
import type { ReadCounters, ReadStatus, RemoteLog, RemoteRead, RemoteSlice } from './types.ts'

type BoundedRead = RemoteRead & { readonly below: number }

/** The timeout of a search. It is below the clients' request timeout, because a search blocks its connection. */
const SEARCH_TIMEOUT_US = 10_000_000
/** The shorter timeout for searches whose callers can do without the result. */
const OPTIONAL_TIMEOUT_US = 2_000_000
const UNAVAILABLE =
  'cannot read from remote storage: consumers of these records wait; check the bucket and its credentials'
const DAMAGED =
  'an object in remote storage is missing or unreadable: consumers of its records wait; check remote.log.storage.url, upgrade this broker if the object has a newer format, or else restore the object'
const CACHE_FAILED =
  'cannot use the disk cache for remote reads: reading through memory meanwhile; check remote.log.cache.dir'

interface TimeSearch {
  readonly timestamp: number
  readonly localStart: number
  readonly hit: TimestampHit | null
}

/** What a `RemoteReader` needs. */
export interface RemoteReaderDeps {
  readonly world: World
  /** The object store, whose calls must have deadlines. */
  readonly store: ObjectStore
  readonly manifests: ManifestCache
  /** The current limit for downloads of chunks. */
  readonly bytesPerSecond: () => number
}

/**
 * Serves records that exist only in the bucket, for all partitions of a broker. `read` never waits for a download. A
 * reader first calls `prepare`, and calls it again on each wake-up until it returns true.
 */
export class RemoteReader {
  private readonly world: World
  private readonly logger: RateLimitedLog
  private readonly catalog: Catalog
  private readonly files: ChunkFiles
  private readonly cache: ChunkCache
  private readonly downloads: Downloads
  private readonly searches: TaskQueue
  private readonly epochSearches: TaskQueue
  private readonly background: TaskQueue
  /**
   * Caches the result of each partition's last timestamp search. Some clients retry the whole request if one partition
   * times out. With the cache, each retry has to search only the partitions that are still missing.
   */
  private readonly lastSearches = new WeakMap<RemoteLog, TimeSearch>()
  private readonly counters: ReadCounters = {
    servedBytes: 0,
    downloadedBytes: 0,
    downloadedChunks: 0,
    cacheHits: 0,
    cacheMisses: 0,
    failures: 0,
    cacheFailures: 0,
    lastError: null,
  }

  constructor({ world, store, manifests, bytesPerSecond }: RemoteReaderDeps) {
    const { counters } = this
    this.world = world
    this.logger = new RateLimitedLog(world.log, world.clock)
    const catalog = (this.catalog = new Catalog(store, manifests))
    const files = (this.files = new ChunkFiles(world, {
      changed: () => this.downloads.update(),
      failed: (error) => {
        counters.cacheFailures++
        this.logger.warn('cache', { error }, CACHE_FAILED)
      },
    }))
    const cache = (this.cache = new ChunkCache(world.clock, files))
    const failed = (log: RemoteLog, error: IoError): void => this.failed(log, error)
    this.downloads = new Downloads({ world, url: store.url, catalog, cache, files, counters, bytesPerSecond, failed })
    const options = { parallel: LIMITS.remoteDownloads, source: store.url }
    this.searches = new TaskQueue(world.timers, options)
    this.epochSearches = new TaskQueue(world.timers, options)
    this.background = new TaskQueue(world.timers, { ...options, parallel: 1, draw: new Draw(world.random) })
  }

  /** Enables the disk cache, after removing any files left by an earlier process. */
  useDisk(options: DiskCacheOptions): void {
    this.files.start(options)
  }

  /** Charges a restore's download to the broker's rate limit. Returns false if the caller must wait and try again. */
  admitDownload(bytes: number): boolean {
    return this.downloads.admit(bytes)
  }

  /** Resolves when the disk has no chunk of a log that is over. Rejects with an `IoError` if the disk fails. */
  dropOutdated(): Promise<void> {
    this.cache.sweep()
    return fromCallback((done) => this.files.removeDiscarded(done))
  }

  stop(): void {
    for (const part of [this.files, this.downloads, this.searches, this.epochSearches, this.background]) part.stop()
  }

  status(): ReadStatus {
    const { counters, files, cache, downloads } = this
    const sizes = { cacheBytes: files.bytes, cacheCapacityBytes: files.capacityBytes, memoryBytes: cache.memoryBytes }
    return { ...counters, ...sizes, activeDownloads: downloads.active, queuedDownloads: cache.queued.size }
  }

  /**
   * Requests the download of the records at the offset, and pins them for a while. Returns whether `read` now has a
   * result, either records or an error.
   */
  prepare(log: RemoteLog, offset: number): boolean {
    if (offset >= (log.bounds().head?.endOffset ?? 0)) return true
    const found = this.downloads.request(log, offset)
    return found instanceof Demand ? found.error !== null : found !== null
  }

  /**
   * Returns the records if they are in memory. Otherwise returns null and calls `done` later. The offset must be
   * between the log start and the local log start. Do not reuse the read's buffer after an EAGAIN error, because a disk
   * read may still be writing to it.
   */
  read(log: RemoteLog, read: RemoteRead, done: Done<RemoteSlice>): RemoteSlice | null {
    const { offset } = read
    const { head, localStart } = log.bounds()
    if (offset >= (head?.endOffset ?? 0)) return holeSlice(offset, localStart)
    const found = this.downloads.request(log, offset)
    if (found === null) return pendingSlice(offset)
    if (!(found instanceof Demand)) {
      const first = Math.min(localStart, found.index.offsetOf(0))
      return offset < first ? holeSlice(offset, first) : this.readChunk(found, { ...read, below: localStart }, done)
    }
    if (found.error === null) return pendingSlice(offset)
    const error = new IoError('EIO', found.error.path, found.error.message, found.error)
    found.error = null
    this.world.timers.after(0, () => done(error, pendingSlice(offset)))
    return null
  }

  /**
   * Finds the first record whose timestamp is at least `timestamp`. Only records below the local log start are
   * searched. The result is null if none matches.
   */
  offsetForTimestamp(log: RemoteLog, timestamp: number, done: Done<TimestampHit | null>): void {
    const { logStart, localStart } = log.bounds()
    const last = this.lastSearches.get(log)
    if (
      last?.timestamp === timestamp &&
      (last.hit === null ? last.localStart === localStart : last.hit.offset >= logStart)
    ) {
      this.world.timers.after(0, () => done(null, last.hit))
      return
    }
    const found: Done<TimestampHit | null> = (error, hit) => {
      if (error === null) this.lastSearches.set(log, { timestamp, localStart, hit })
      done(error, hit)
    }
    this.search(log, (search) => search.firstAt(timestamp), found)
  }

  /**
   * Finds the first record with the highest timestamp. Only records below the local log start are searched. The result
   * is null if that timestamp is less than `minTimestamp`.
   */
  maxTimestamp(log: RemoteLog, minTimestamp: number, done: Done<TimestampHit | null>): void {
    this.search(log, (search) => search.newest(minTimestamp), done)
  }

  /**
   * Finds where `epoch` ends: the first offset with a higher leader epoch. The result is null if the bucket has no such
   * offset.
   */
  epochEnd(log: RemoteLog, epoch: number, done: Done<number | null>): void {
    this.epochSearches.run(this.createSearch(log).epochEnd(epoch), OPTIONAL_TIMEOUT_US, done)
  }

  /**
   * Estimates a record's timestamp from the segment index, in the background. The result is -1 if the index has no
   * timestamp for the record.
   */
  estimateTimestamp(log: RemoteLog, offset: number, done: Done<number>): void {
    this.background.run(this.createSearch(log).timeAt(offset), OPTIONAL_TIMEOUT_US, done)
  }

  /** Reads from an uploaded offset to the end of its block, in the background and without the chunk cache. */
  readBlock(log: RemoteLog, offset: number, done: Done<RemoteSlice>): void {
    this.background.run(this.createSearch(log).blockAt(offset), OPTIONAL_TIMEOUT_US, done)
  }

  private createSearch(log: RemoteLog): RemoteSearch {
    return new RemoteSearch(this.catalog, this.world.compute, log)
  }

  private search<T>(log: RemoteLog, task: (search: RemoteSearch) => Task<T>, done: Done<T>): void {
    this.searches.run(task(this.createSearch(log)), SEARCH_TIMEOUT_US, (error, value) => {
      if (error !== null && !log.isOver()) this.failed(log, error)
      done(error, value)
    })
  }

  /** Reads from a cached chunk. A read of a large batch first waits until there is memory for it. */
  private readChunk(chunk: Chunk, read: BoundedRead, done: Done<RemoteSlice>): RemoteSlice | null {
    const { memory, offset } = read
    const { bytes } = blocksFor(chunk.index, read).range
    if (memory?.admit === undefined || bytes <= LIMITS.fetchPieceBytes) return this.copyBlocks(chunk, read, done)
    const resume = (isAdmitted: boolean): void => {
      const isCached = (chunk.content !== null || chunk.file !== null) && !chunk.log.isOver()
      const slice = isAdmitted && isCached ? this.copyBlocks(chunk, read, done) : pendingSlice(offset)
      if (slice !== null) done(null, slice)
    }
    memory.admit(bytes, (isAdmitted) => this.world.timers.after(0, () => resume(isAdmitted)))
    return null
  }

  private copyBlocks(chunk: Chunk, read: BoundedRead, done: Done<RemoteSlice>): RemoteSlice | null {
    const blocks = blocksFor(chunk.index, read)
    const { bytes } = blocks.range
    const at = blocks.range.at - chunk.index.range.at
    const into = read.memory?.take(bytes) ?? new Uint8Array(bytes)
    const finish = (): RemoteSlice | null => {
      const slice = withoutErased(chunk.log, sliceBatches(blocks, into, read))
      if (!(slice instanceof IoError)) return this.served(chunk, read, slice)
      this.failed(chunk.log, slice)
      this.world.timers.after(0, () => done(slice, pendingSlice(read.offset)))
      return null
    }
    this.cache.touch(chunk)
    if (chunk.content !== null) {
      // Copy the bytes, because the chunk may be evicted before the response is sent.
      into.set(chunk.content.subarray(at, at + bytes))
      return finish()
    }
    const file = chunk.file as ChunkFile
    this.files.read(file, { at, into }, (unread, count) => {
      const error = unread ?? blocks.findCorruption(into.subarray(0, count), file.path)
      if (error === null) {
        const slice = finish()
        return slice === null ? undefined : done(null, slice)
      }
      if (chunk.file === file) this.files.fail(error)
      this.cache.dropFile(chunk)
      chunk.log.wake()
      done(error.code === 'EAGAIN' ? error : null, pendingSlice(read.offset))
    })
    return null
  }

  /**
   * Accounts for a completed read, and reads ahead if it was sequential: it continued an earlier read or reached the
   * end of the chunk.
   */
  private served(chunk: Chunk, { offset, below }: { offset: number; below: number }, slice: RemoteSlice): RemoteSlice {
    this.counters.servedBytes += slice.bytes
    this.counters[chunk.isAwaited ? 'cacheMisses' : 'cacheHits']++
    const isAtEnd = slice.nextOffset >= Math.min(below, chunk.endOffset)
    if (!chunk.hasReadAhead && (isAtEnd || offset === chunk.readEnd)) {
      chunk.hasReadAhead = true
      this.downloads.readAhead(chunk.log, chunk.endOffset)
    }
    chunk.isAwaited = false
    chunk.readEnd = slice.nextOffset
    if (isAtEnd) {
      chunk.hasReadAhead = false
      chunk.demand.satisfied()
      this.downloads.update()
    }
    return slice
  }

  private failed({ topic, partition }: RemoteLog, error: IoError): void {
    this.counters.failures++
    this.counters.lastError = { message: error.message, atMs: this.world.clock.wallMs() }
    if (error.code === 'ENOENT' || error.code === 'EIO')
      this.logger.error('damaged', { topic, partition, error }, DAMAGED)
    else this.logger.warn('unavailable', { topic, partition, error }, UNAVAILABLE)
  }
}
