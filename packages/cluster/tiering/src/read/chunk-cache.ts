import { type Clock, firstIndex, getOrInsert, LIMITS } from '@millrace/base'
import type { SegmentPart } from './catalog.ts'
import { ChunkBuffers } from './chunk-buffers.ts'
import type { ChunkFile, ChunkFiles } from './chunk-files.ts'
import { type Demand, CachePriority } from './demand.ts'
import type { RemoteLog } from './types.ts'

/** The memory overhead of a `Chunk`, excluding its index. */
const CHUNK_OBJECT_BYTES = 1024

/**
 * A part of a remote segment that is downloaded and cached as a unit. A chunk includes its slice of the segment index,
 * so it can be read without any other object.
 */
export interface Chunk extends SegmentPart {
  readonly log: RemoteLog
  readonly demand: Demand
  /** The lowest offset that maps to this chunk. It is below the first batch if the log has a hole there. */
  from: number
  readonly endOffset: number
  readonly bytes: number
  /**
   * The chunk's bytes, or null if they are not in memory. Readers must copy them, because the buffer is reused after
   * eviction.
   */
  content: Uint8Array | null
  file: ChunkFile | null
  /** Where the last read ended; -1 before the first one. */
  readEnd: number
  /** Whether the current reader has caused read-ahead. */
  hasReadAhead: boolean
  /** Whether a reader missed this chunk in the cache and has not read it yet. */
  isAwaited: boolean
}

/**
 * Caches chunks in memory and on disk. A chunk is queued, downloaded into memory, and then copied to disk in the
 * background. Either copy can serve reads, so reads do not depend on the disk. Downloads wait while all space is taken
 * by chunks that readers still need.
 */
export class ChunkCache {
  /** The chunks waiting to be downloaded, in order of arrival. */
  readonly queued = new Set<Chunk>()
  memoryBytes = 0
  private readonly clock: Clock
  private readonly files: ChunkFiles
  /** The chunks of each log, in offset order. */
  private readonly byLog = new Map<RemoteLog, Chunk[]>()
  /** This set and the next two are in LRU order, least recently used first. */
  private readonly all = new Set<Chunk>()
  private readonly inMemory = new Set<Chunk>()
  private readonly onDisk = new Set<Chunk>()
  private readonly unwritten = new Set<Chunk>()
  private readonly buffers = new ChunkBuffers()
  /** The buffer that is being copied to disk. It must not be reused until the copy ends. */
  private writing: Uint8Array | null = null
  private indexBytes = 0

  constructor(clock: Clock, files: ChunkFiles) {
    this.clock = clock
    this.files = files
  }

  get isEmpty(): boolean {
    return this.all.size === 0
  }

  find(log: RemoteLog, offset: number): Chunk | null {
    const chunks = this.byLog.get(log) ?? []
    const chunk = chunks[findChunkIndex(chunks, offset)]
    return chunk !== undefined && chunk.from <= offset ? chunk : null
  }

  /** Queues the chunk that was found for `offset`, unless the cache already has it. */
  add(found: SegmentPart & Pick<Chunk, 'log' | 'demand'>, offset: number): void {
    const { log, index } = found
    const endOffset = index.offsetOf(index.blocks)
    const from = Math.min(offset, index.offsetOf(0))
    const known = this.find(log, endOffset - 1)
    if (known !== null) return void (known.from = Math.min(known.from, from))
    const unread = { content: null, file: null, readEnd: -1, hasReadAhead: false, isAwaited: false }
    const chunk: Chunk = { ...found, from, endOffset, bytes: index.range.bytes, ...unread }
    this.indexBytes += indexSize(chunk)
    const nowUs = this.clock.monotonicUs()
    for (const oldest of this.all) {
      if (this.indexBytes <= LIMITS.remoteIndexBytes) break
      if (isReadable(oldest) && oldest.demand.priority(nowUs) !== CachePriority.PINNED) this.remove(oldest)
    }
    const chunks = getOrInsert(this.byLog, log, () => [])
    chunks.splice(findChunkIndex(chunks, from), 0, chunk)
    this.all.add(chunk)
    this.queued.add(chunk)
  }

  touch(chunk: Chunk): void {
    for (const order of [this.all, this.inMemory, this.onDisk]) if (order.delete(chunk)) order.add(chunk)
  }

  /**
   * Dequeues a chunk and returns a buffer for its download, which must end with `completeDownload`. Returns null if
   * there is no room even after evicting chunks of lower priority.
   */
  admit(chunk: Chunk, priority: number): Uint8Array | null {
    const nowUs = this.clock.monotonicUs()
    const bytes = this.memoryBytes - Math.max(0, LIMITS.remoteChunkMemoryBytes - chunk.bytes)
    const priorityOf = (other: Chunk): number =>
      other.file === null ? other.demand.priority(nowUs) : CachePriority.USED
    const victims = selectVictims(this.inMemory, { bytes, below: priority }, priorityOf)
    if (victims === null) return null
    for (const victim of victims) this.dropContent(victim)
    this.queued.delete(chunk)
    this.memoryBytes += chunk.bytes
    return this.buffers.take(chunk.bytes)
  }

  /**
   * Finishes a download. If it failed (`content` is null), the chunk is queued again. Its buffer is then not reused,
   * because the store may still write to it.
   */
  completeDownload(chunk: Chunk, content: Uint8Array | null): void {
    if (content !== null && this.all.has(chunk)) {
      chunk.content = content
      this.inMemory.add(chunk)
      this.unwritten.add(chunk)
      return
    }
    this.memoryBytes -= chunk.bytes
    if (this.all.has(chunk)) this.queued.add(chunk)
  }

  /** Keeps the files within their capacity, and begins to write the next chunk. */
  updateFiles(): void {
    const { files } = this
    for (const oldest of this.onDisk) {
      if (files.bytes <= files.capacityBytes) break
      this.dropFile(oldest)
    }
    if (!files.isWritable) return
    const nowUs = this.clock.monotonicUs()
    const priorityOf = (cached: Chunk): number => cached.demand.priority(nowUs)
    let next: Chunk | null = null
    for (const candidate of this.unwritten)
      if (candidate.log.isMemoryOnly?.() === true) this.unwritten.delete(candidate)
      else if (candidate.bytes <= files.capacityBytes && (next === null || priorityOf(candidate) > priorityOf(next)))
        next = candidate
    if (next !== null) this.write(next, priorityOf)
    if (files.hasDiscarded) files.maintain()
  }

  /** Removes the chunks that can no longer be read, and the queued ones that nobody asks for. */
  sweep(): void {
    const nowUs = this.clock.monotonicUs()
    for (const chunk of this.queued) if (chunk.demand.isAbandoned(nowUs)) this.remove(chunk)
    for (const [log, chunks] of this.byLog) {
      const { logStart, localStart } = log.bounds()
      // If all of a partition's records are local, tiered storage may have been disabled, so drop all of its chunks.
      // They would be stale if it were enabled again, because the same records would be uploaded as new objects.
      const count = log.isOver() || logStart >= localStart ? chunks.length : findChunkIndex(chunks, logStart)
      for (const chunk of chunks.slice(0, count).toReversed()) this.remove(chunk)
    }
    if (this.memoryBytes === 0) this.buffers.clear()
  }

  dropFile(chunk: Chunk): void {
    if (chunk.file !== null) this.files.discard(chunk.file)
    this.onDisk.delete(chunk)
    chunk.file = null
    if (chunk.content === null) this.remove(chunk)
  }

  private dropContent(chunk: Chunk): void {
    if (this.inMemory.delete(chunk)) this.memoryBytes -= chunk.bytes
    this.unwritten.delete(chunk)
    if (chunk.content !== null && chunk.content !== this.writing) this.buffers.release(chunk.content)
    chunk.content = null
    if (chunk.file === null) this.remove(chunk)
  }

  private write(chunk: Chunk, priorityOf: (chunk: Chunk) => number): void {
    const { files } = this
    const needed = {
      bytes: files.bytes + chunk.bytes - files.capacityBytes,
      below: Math.max(CachePriority.EXPECTED, priorityOf(chunk)),
    }
    const victims = selectVictims(this.onDisk, needed, priorityOf)
    if (victims === null) return
    for (const victim of victims) this.dropFile(victim)
    this.unwritten.delete(chunk)
    const content = (this.writing = chunk.content as Uint8Array)
    files.write(content, (file) => {
      this.writing = null
      if (chunk.content === null && this.memoryBytes > 0) this.buffers.release(content)
      if (file === null) return
      if (!this.all.has(chunk)) return files.discard(file)
      chunk.file = file
      this.onDisk.add(chunk)
    })
  }

  private remove(chunk: Chunk): void {
    if (!this.all.delete(chunk)) return
    this.queued.delete(chunk)
    this.dropContent(chunk)
    this.dropFile(chunk)
    this.indexBytes -= indexSize(chunk)
    const chunks = this.byLog.get(chunk.log) as Chunk[]
    chunks.splice(chunks.lastIndexOf(chunk), 1)
    if (chunks.length === 0) this.byLog.delete(chunk.log)
  }
}

export function isReadable({ content, file }: Chunk): boolean {
  return content !== null || file !== null
}

function indexSize({ index }: Chunk): number {
  return CHUNK_OBJECT_BYTES + index.tableBytes
}

/** The index of the first chunk that ends above the offset. */
function findChunkIndex(chunks: readonly Chunk[], offset: number): number {
  return firstIndex(chunks.length, (at) => (chunks[at] as Chunk).endOffset > offset)
}

/**
 * Picks chunks to evict, lowest priority first, until they add up to `bytes`. Only chunks whose priority is less than
 * `below` qualify. Returns null if they cannot free enough space.
 */
function selectVictims(
  chunks: ReadonlySet<Chunk>,
  { bytes, below }: { bytes: number; below: number },
  priorityOf: (chunk: Chunk) => number,
): Chunk[] | null {
  const chosen: Chunk[] = []
  let missing = bytes
  for (let priority: number = CachePriority.USED; priority < below; priority++)
    for (const chunk of chunks) {
      if (missing <= 0) return chosen
      if (priorityOf(chunk) !== priority) continue
      chosen.push(chunk)
      missing -= chunk.bytes
    }
  return missing <= 0 ? chosen : null
}
