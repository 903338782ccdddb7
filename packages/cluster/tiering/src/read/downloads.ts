import { type IoError, LIMITS, type Timer, type World } from '@millrace/base'
import type { Catalog } from './catalog.ts'
import { type Chunk, type ChunkCache, isReadable } from './chunk-cache.ts'
import type { ChunkFiles } from './chunk-files.ts'
import { Demand, PIN_PERIODS, CachePriority } from './demand.ts'
import { runTask, TaskQueue } from './tasks.ts'
import type { ReadCounters, RemoteLog } from './types.ts'

/** The timeout for a whole lookup. Each of its store calls also has its own deadline. */
const LOOKUP_TIMEOUT_US = 120_000_000
/** The fraction of download slots that read-ahead may use. The rest is reserved for waiting readers. */
const READ_AHEAD_SHARE = 0.75
/** The number of chunks that a reader occupies besides its read-ahead: its current and its previous chunk. */
const CHUNKS_IN_USE = 2

export interface DownloadDeps {
  readonly world: World
  readonly url: string
  readonly catalog: Catalog
  readonly cache: ChunkCache
  readonly files: ChunkFiles
  readonly counters: ReadCounters
  readonly bytesPerSecond: () => number
  readonly failed: (log: RemoteLog, error: IoError) => void
}

/** The search for the chunk of an offset. */
interface Lookup {
  readonly log: RemoteLog
  readonly demand: Demand
  isRunning: boolean
}

/**
 * Fetches requested chunks into the cache. It locates them and downloads them in order, within the rate and memory
 * limits.
 */
export class Downloads {
  active = 0
  private readonly deps: DownloadDeps
  private readonly tasks: TaskQueue
  /** The lookups, by partition and offset. A failed lookup is kept to remember its backoff. */
  private readonly lookups = new Map<string, Lookup>()
  /**
   * The logs that have waiting readers. The next periodic sweep wakes these readers, so that they repeat their requests
   * and keep their chunks pinned.
   */
  private readonly asking = new Set<RemoteLog>()
  /** The logs with sequential readers, and the time of their latest request. */
  private readonly competing = new Map<RemoteLog, number>()
  private last = { startUs: Number.NEGATIVE_INFINITY, bytes: 0 }
  private sweepTimer: Timer | null = null
  private alarm: { readonly timer: Timer; readonly atUs: number } | null = null
  private isStopped = false

  constructor(deps: DownloadDeps) {
    this.deps = deps
    this.tasks = new TaskQueue(deps.world.timers, { parallel: LIMITS.remoteDownloads, source: deps.url })
  }

  /**
   * Returns the chunk for an offset if it is cached. Otherwise requests its download and returns the pending `Demand`,
   * or null if the queue is full.
   */
  request(log: RemoteLog, offset: number): Chunk | Demand | null {
    const { nowUs } = this
    this.asking.add(log)
    if (this.competing.has(log)) this.competing.set(log, nowUs)
    this.sweepLater()
    const chunk = this.deps.cache.find(log, offset)
    const demand = chunk?.demand ?? this.lookUp(log, offset, 0)
    const isNew = demand?.isRequested(nowUs) === false
    demand?.request(nowUs)
    if (chunk === null) return demand
    if (isReadable(chunk)) return chunk
    chunk.isAwaited = true
    if (isNew) this.update()
    return demand
  }

  /**
   * Queues chunks for read-ahead, up to the log's share of the cache. Any chunks beyond that share would be evicted
   * before they are read.
   */
  readAhead(log: RemoteLog, from: number): void {
    this.competing.set(log, this.nowUs)
    const bytes = Math.max(LIMITS.remoteChunkMemoryBytes, this.deps.files.capacityBytes)
    const share = Math.floor(bytes / LIMITS.remoteChunkBytes / this.competing.size)
    this.queue(log, from, Math.min(LIMITS.remoteReadAheadChunks, share - CHUNKS_IN_USE))
  }

  /** Queues `count` chunks starting at the offset, continuing into later segments if needed. */
  private queue(log: RemoteLog, from: number, count: number): void {
    const { head, localStart } = log.bounds()
    for (let offset = from, left = count; left > 0 && offset < Math.min(localStart, head?.endOffset ?? 0); left--) {
      const chunk = this.deps.cache.find(log, offset)
      if (chunk === null) return void this.lookUp(log, offset, left)
      this.deps.cache.touch(chunk)
      offset = chunk.endOffset
    }
  }

  /** Sets a timer for `atUs`, which starts as many queued downloads as the limits allow. */
  update(atUs: number = this.nowUs): void {
    if (this.isStopped || (this.alarm !== null && this.alarm.atUs <= atUs)) return
    this.alarm?.timer.cancel()
    const timer = this.deps.world.timers.after(Math.max(0, Math.ceil(atUs - this.nowUs)), () => {
      this.alarm = null
      this.deps.cache.updateFiles()
      while (this.active < LIMITS.remoteDownloads) if (!this.startNext()) break
    })
    this.alarm = { timer, atUs }
  }

  /**
   * Charges another component's download to the rate limit. Returns false, and charges nothing, while the limit is
   * exhausted.
   */
  admit(bytes: number): boolean {
    if (this.nowUs < this.dueUs) return false
    this.last = { startUs: this.nowUs, bytes }
    return true
  }

  stop(): void {
    this.isStopped = true
    this.tasks.stop()
    this.alarm?.timer.cancel()
    this.sweepTimer?.cancel()
  }

  /** The time from which the rate allows the next download. */
  private get dueUs(): number {
    return this.last.startUs + Math.floor((this.last.bytes * 1e6) / this.deps.bytesPerSecond())
  }

  private get nowUs(): number {
    return this.deps.world.clock.monotonicUs()
  }

  /** Looks up the chunk for an offset. `ahead` is the number of chunks to read ahead, or 0 if a reader is waiting. */
  private lookUp(log: RemoteLog, offset: number, ahead: number): Demand | null {
    const { cache, catalog } = this.deps
    const key = `${log.topicId}/${log.partition}/${offset}`
    const known = this.lookups.get(key)
    const lookup = known?.log === log ? known : { log, demand: new Demand(this.nowUs), isRunning: false }
    const capacity = LIMITS.remoteQueueEntries / (ahead > 0 ? 2 : 1)
    if (known === undefined && this.lookups.size + cache.queued.size >= capacity) return null
    const { demand } = lookup
    if (lookup.isRunning || this.nowUs < demand.retryUs) return demand
    lookup.isRunning = true
    this.lookups.set(key, lookup)
    this.tasks.run(catalog.chunkAt(log, offset), LOOKUP_TIMEOUT_US, (error, part) => {
      lookup.isRunning = false
      log.wake()
      if (error !== null) return this.failed(lookup, offset + 1, error)
      if (this.lookups.get(key) === lookup) this.lookups.delete(key)
      demand.arrived(this.nowUs)
      cache.add({ ...part, log, demand }, offset)
      this.queue(log, offset, ahead)
      this.sweepLater()
      this.update()
    })
    return demand
  }

  /** Starts the next download. Returns false if none can start now. */
  private startNext(): boolean {
    const { nowUs } = this
    const chunk = this.nextInQueue(nowUs)
    if (chunk === null) return false
    const { dueUs } = this
    if (nowUs < dueUs) {
      this.update(Math.min(dueUs, nowUs + LIMITS.remotePinUs))
      return false
    }
    const priority = chunk.demand.isRequested(nowUs) ? CachePriority.PINNED : CachePriority.EXPECTED
    const into = this.deps.cache.admit(chunk, priority)
    if (into === null) return false
    this.last = { startUs: nowUs, bytes: chunk.bytes }
    this.download(chunk, into)
    return true
  }

  /**
   * Picks the next chunk to download. Chunks that a reader is waiting for come before read-ahead. A failed download is
   * retried only if a reader is waiting for it.
   */
  private nextInQueue(nowUs: number): Chunk | null {
    let ahead: Chunk | null = null
    for (const chunk of this.deps.cache.queued) {
      const { demand } = chunk
      if (nowUs < demand.retryUs) this.update(demand.retryUs)
      else if (demand.isRequested(nowUs)) return chunk
      else if (demand.failures === 0) ahead ??= chunk
    }
    return this.active < LIMITS.remoteDownloads * READ_AHEAD_SHARE ? ahead : null
  }

  private download(chunk: Chunk, into: Uint8Array): void {
    const { catalog, cache, counters } = this.deps
    this.active++
    runTask(catalog.download(chunk.log, chunk, into), (error, content) => {
      this.active--
      cache.completeDownload(chunk, error === null ? content : null)
      chunk.log.wake()
      this.update()
      if (error !== null) return this.failed(chunk, chunk.endOffset, error)
      chunk.demand.arrived(this.nowUs)
      counters.downloadedChunks++
      counters.downloadedBytes += chunk.bytes
    })
  }

  /**
   * Handles a failed download or lookup. The failure is not reported if the records below `endOffset` have been deleted
   * meanwhile.
   */
  private failed({ log, demand }: Pick<Chunk, 'log' | 'demand'>, endOffset: number, error: IoError): void {
    demand.failed(error, this.nowUs)
    if (!log.isOver() && endOffset > log.bounds().logStart) this.deps.failed(log, error)
  }

  private sweepLater(): void {
    if (!this.isStopped)
      this.sweepTimer ??= this.deps.world.timers.after(Math.floor(LIMITS.remotePinUs / 3), () => this.sweep())
  }

  private sweep(): void {
    const { cache, files } = this.deps
    this.sweepTimer = null
    for (const log of this.asking) log.wake()
    this.asking.clear()
    for (const [log, requestedUs] of this.competing)
      if (this.nowUs - requestedUs >= PIN_PERIODS * LIMITS.remotePinUs) this.competing.delete(log)
    for (const [key, { demand, isRunning }] of this.lookups)
      if (!isRunning && demand.isAbandoned(this.nowUs)) this.lookups.delete(key)
    cache.sweep()
    files.maintain()
    this.update()
    if (!cache.isEmpty || files.hasDiscarded || this.lookups.size + this.competing.size > 0) this.sweepLater()
  }
}
