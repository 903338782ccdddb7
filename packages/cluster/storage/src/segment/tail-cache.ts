import { trackBorrows, concatInto, type BorrowCount, trackRetained, type ReadMemory, totalLength } from '@millrace/base'
import { BATCH_HEADER_BYTES, baseOffset, batchBytes, isGap, nextOffset } from '@millrace/records'
import type { LogSlice } from '../types.ts'

/** The size of a slab, the unit in which the cache allocates memory. A small cache uses smaller slabs. */
const SLAB_BYTES = 1024 * 1024
const MIN_SLABS = 8
/**
 * A read must cover at least this fraction of a slab to get a view of it instead of a copy. A view keeps the whole slab
 * in memory, so with smaller views, a slow reader could hold far more memory than it has read.
 */
const LENT_SHARE = 1 / 4
/** The min size of an append. */
const MIN_BYTES = BATCH_HEADER_BYTES

/** Allocates new memory for each read. */
export const UNPOOLED_MEMORY: ReadMemory = Object.freeze({ take: (bytes: number) => Buffer.allocUnsafeSlow(bytes) })

/**
 * Splits an append into runs of batches that each fit into a slab. A larger run would need a new allocation, which only
 * a full garbage collection frees.
 */
export function splitForSlabs(batches: readonly Uint8Array[]): readonly (readonly Uint8Array[])[] {
  const runs: Uint8Array[][] = []
  let room = 0
  for (const batch of batches) {
    if (batch.length > room) {
      runs.push([])
      room = SLAB_BYTES
    }
    runs.at(-1)?.push(batch)
    room -= batch.length
  }
  return runs
}

/** A block of cache memory that holds appends from all logs, in arrival order. */
export interface Slab {
  readonly bytes: Uint8Array
  used: number
  /** The number of cached appends in the slab, plus its pins. */
  refCount: number
  /**
   * Counts the readers that have borrowed the slab's bytes. Borrowing, unlike pinning, does not keep the slab in the
   * cache. The counter is a separate object, so that holding it does not keep the bytes alive.
   */
  readonly borrows: BorrowCount
}

/** The copy of one append, contiguous in a slab. */
export interface Chunk {
  readonly tail: LogTail
  readonly slab: Slab
  readonly at: number
  end: number
  readonly baseOffset: number
  endOffset: number
  /** The sequence number of the append, or -1 once the chunk is removed. */
  sequence: number
}

/**
 * Keeps the recent appends of all logs of a directory in memory, so that reads at the end of a log need no disk. The
 * bytes are copied into slabs, which are reused. Keeping the network buffers instead would cause many full garbage
 * collections. Readers borrow large appends, and get copies of small ones. The oldest append of any log is removed
 * first.
 */
export class TailCache {
  private readonly limitBytes: number
  private readonly slabBytes: number
  private allocated = 0
  private current: Slab | null = null
  private readonly free: Slab[] = []
  /** All chunks in the order of their appends. A chunk that a truncation removed is null. */
  private queue: (Chunk | null)[] = []
  /** The sequence number of the queue's first element. */
  private first = 0
  private oldest = 0

  constructor(limitBytes: number) {
    this.limitBytes = limitBytes
    this.slabBytes = Math.min(SLAB_BYTES, Math.floor(limitBytes / MIN_SLABS))
    trackRetained('the tail cache', () => {
      const slabs = this.current === null ? [...this.free] : [...this.free, this.current]
      for (const chunk of this.queue) if (chunk !== null && chunk.slab !== slabs.at(-1)) slabs.push(chunk.slab)
      return { views: slabs.map(({ bytes }) => bytes), limitBytes, spareBuffers: 0 }
    })
  }

  /** Allocated memory, used or not. */
  get allocatedBytes(): number {
    return this.allocated
  }

  /** Whether the cache is larger than its limit because of pinned slabs. */
  get isOverLimit(): boolean {
    return this.allocated > this.limitBytes
  }

  /** Number of all appends so far. */
  get appends(): number {
    return this.first + this.queue.length
  }

  /** Whether an append of this size fits into the cache. */
  fits(bytes: number): boolean {
    return bytes <= this.limitBytes
  }

  /** Copies an append into the cache. Returns null if it is larger than the whole cache. */
  add(tail: LogTail, batches: readonly Uint8Array[], from: number, to: number): Chunk | null {
    const bytes = totalLength(batches)
    const slab = this.slabFor(bytes)
    if (slab === null) return null
    const at = slab.used
    for (const batch of batches) {
      slab.bytes.set(batch, slab.used)
      slab.used += batch.length
    }
    slab.refCount++
    // Limit the queue's length as well as the cached bytes. A truncated append frees its bytes, but keeps its queue
    // slot until all older appends are evicted.
    if (this.appends - this.oldest > this.limitBytes / MIN_BYTES) this.evictOldest()
    const sequence = this.appends
    const chunk: Chunk = { tail, slab, at, end: slab.used, baseOffset: from, endOffset: to, sequence }
    this.queue.push(chunk)
    return chunk
  }

  drop(chunk: Chunk): void {
    if (chunk.sequence < 0) return
    this.queue[chunk.sequence - this.first] = null
    this.release(chunk)
  }

  /** Keeps the content of the slab until `unpin`, even if the cache removes its appends. */
  pin(slab: Slab): void {
    slab.refCount++
  }

  unpin(slab: Slab): void {
    if (--slab.refCount === 0) this.onSlabEmpty(slab)
  }

  private slabFor(bytes: number): Slab | null {
    if (bytes > this.limitBytes) return null
    if (bytes > this.slabBytes) return this.largeSlab(bytes)
    const { current } = this
    if (current !== null && current.used + bytes <= current.bytes.length) return current
    // A full slab is normally recycled when its last append is evicted. If that has already happened, recycle it now.
    this.current = null
    if (current !== null && current.refCount === 0) this.recycle(current)
    while (this.free.length === 0 && this.allocated + this.slabBytes > this.limitBytes && this.evictOldest());
    this.current = this.free.pop() ?? this.allocate(this.slabBytes)
    return this.current
  }

  /** Allocates a one-off slab for an append that is too large for a regular slab. */
  private largeSlab(bytes: number): Slab {
    while (this.allocated + bytes > this.limitBytes) {
      const spare = this.free.pop()
      if (spare !== undefined) this.allocated -= spare.bytes.length
      else if (this.evictOldest()) continue
      else if (this.current !== null) this.forgetCurrent()
      // All remaining slabs are pinned, so let the cache exceed its limit until they are unpinned.
      else break
    }
    return this.allocate(bytes)
  }

  /** Frees the current slab, or leaves that to `unpin` if it is pinned. All appends must have been evicted. */
  private forgetCurrent(): void {
    const { current } = this
    this.current = null
    if (current !== null && current.refCount === 0) this.allocated -= current.bytes.length
  }

  private allocate(bytes: number): Slab {
    this.allocated += bytes
    const memory = Buffer.allocUnsafeSlow(bytes)
    return { bytes: memory, used: 0, refCount: 0, borrows: trackBorrows(memory.buffer) }
  }

  /** Evicts the oldest append. Returns false if the cache is empty. */
  private evictOldest(): boolean {
    if (this.oldest === this.appends) return false
    const index = this.oldest++ - this.first
    const chunk = this.queue[index]
    this.queue[index] = null
    if (index > 1024 && index * 2 > this.queue.length) {
      this.queue = this.queue.slice(index + 1)
      this.first = this.oldest
    }
    if (chunk === null || chunk === undefined) return true
    chunk.tail.dropOldest(chunk.sequence)
    this.release(chunk)
    return true
  }

  private release(chunk: Chunk): void {
    chunk.sequence = -1
    this.unpin(chunk.slab)
  }

  private onSlabEmpty(slab: Slab): void {
    if (slab !== this.current) this.recycle(slab)
    else if (slab.borrows.count === 0) slab.used = 0
  }

  /**
   * Returns a slab to the free list. A slab that readers are still borrowing is dropped from the cache instead. A new
   * slab can then take its place, so slow readers do not reduce the cache's capacity.
   */
  private recycle(slab: Slab): void {
    slab.used = 0
    const isReusable = slab.borrows.count === 0 && slab.bytes.length === this.slabBytes
    if (isReusable && this.allocated <= this.limitBytes) this.free.push(slab)
    else this.allocated -= slab.bytes.length
  }
}

/** The cached appends of one log. They are contiguous up to the log end. */
export class LogTail {
  private readonly cache: TailCache
  private chunks: Chunk[] = []
  private head = 0
  /** The cache's append count at the time of this log's last read. */
  private lastReadSequence = 0
  /**
   * Whether the log appears to have no readers. This is set when an append is evicted, and the log was never read while
   * that append was cached.
   */
  private unread = false

  constructor(cache: TailCache) {
    this.cache = cache
  }

  /**
   * Caches an append only if the log has been read recently. Use `add` instead if the journal needs the cached copy.
   */
  offer(batches: readonly Uint8Array[], baseOffset: number, endOffset: number): void {
    if (!this.unread) this.add(batches, baseOffset, endOffset)
    else if (this.chunks.length > 0) this.clear()
  }

  /**
   * Adds an append and returns its copy, or null if it is larger than the whole cache. `endOffset` is the offset after
   * the last batch.
   */
  add(batches: readonly Uint8Array[], baseOffset: number, endOffset: number): Chunk | null {
    const chunk = this.cache.add(this, batches, baseOffset, endOffset)
    if (chunk === null) this.clear()
    else this.chunks.push(chunk)
    return chunk
  }

  /**
   * Returns the cached batches from offset `from` on, either as views of the cache (see `lend`) or as a copy. Returns
   * null if that offset is not cached.
   */
  read(from: number, maxBytes: number, below: number, memory: ReadMemory = UNPOOLED_MEMORY): LogSlice | null {
    const slice = this.peek(from, maxBytes, below)
    if (slice === null || slice.bytes === 0) return slice
    if (this.lend(from, slice.parts, memory)) return slice
    return {
      parts: [concatInto(memory.take(slice.bytes), slice.parts)],
      bytes: slice.bytes,
      nextOffset: slice.nextOffset,
    }
  }

  /**
   * Tries to let the reader use `parts` without copying, by marking their slabs as borrowed. The parts must come from
   * consecutive chunks. Returns false if they must be copied instead.
   */
  private lend(from: number, parts: readonly Uint8Array[], memory: ReadMemory): boolean {
    if (memory.addBorrow === undefined) return false
    if (parts.some(({ length, buffer }) => length < buffer.byteLength * LENT_SHARE)) return false
    const first = this.findChunk(from) as number
    for (const { slab } of this.chunks.slice(first, first + parts.length)) {
      const { borrows } = slab
      borrows.count++
      memory.addBorrow(() => borrows.count--)
    }
    return true
  }

  /**
   * Like `read`, but returns views of the cache without protecting them from being overwritten. They are valid only
   * until the next append to any log, unless they are passed to `borrow`.
   */
  peek(from: number, maxBytes: number, below: number): LogSlice | null {
    this.lastReadSequence = this.cache.appends
    this.unread = false
    let at = this.findChunk(from)
    if (at === null || this.splitsGap(at, from)) return null
    const regions: Uint8Array[] = []
    const found = { from, maxBytes, below, bytes: 0, nextOffset: from }
    for (; at < this.chunks.length; at++) {
      const chunk = this.chunks[at] as Chunk
      const before = found.bytes
      const end = walk(chunk, found)
      if (found.bytes > before) regions.push(chunk.slab.bytes.subarray(end - (found.bytes - before), end))
      if (end < chunk.end) break
    }
    return { parts: regions, bytes: found.bytes, nextOffset: found.nextOffset }
  }

  /**
   * Whether `from` is in the middle of a gap batch (a placeholder for removed records). Such a batch must be rewritten
   * to start at `from`, which requires a copy.
   */
  private splitsGap(number: number, from: number): boolean {
    const { slab, at } = this.chunks[number] as Chunk
    const { bytes } = slab
    let position = at
    while (nextOffset(bytes, position) <= from) position += batchBytes(bytes, position)
    return baseOffset(bytes, position) < from && isGap(bytes, position)
  }

  /** Called by the cache when it removes this log's oldest chunk, which was append number `sequence`. */
  dropOldest(sequence: number): void {
    if (sequence >= this.lastReadSequence) this.unread = true
    this.head++
    if (this.head * 2 < this.chunks.length) return
    this.chunks = this.chunks.slice(this.head)
    this.head = 0
  }

  /** Removes the appends that begin below `offset`, because compaction changed the log there. */
  evictBelow(offset: number): void {
    let kept = this.head
    for (; kept < this.chunks.length && (this.chunks[kept] as Chunk).baseOffset < offset; kept++)
      this.cache.drop(this.chunks[kept] as Chunk)
    this.chunks = this.chunks.slice(kept)
    this.head = 0
  }

  /** Removes everything at and above `offset`. */
  truncate(offset: number): void {
    for (let last = this.chunks.at(-1); last !== undefined; last = this.chunks.at(-1)) {
      if (this.chunks.length === this.head || last.endOffset <= offset || truncateChunk(last, offset)) return
      this.chunks.pop()
      this.cache.drop(last)
    }
  }

  clear(): void {
    for (let at = this.head; at < this.chunks.length; at++) this.cache.drop(this.chunks[at] as Chunk)
    this.chunks = []
    this.head = 0
  }

  private findChunk(offset: number): number | null {
    let low = this.head
    let high = this.chunks.length
    if (low === high || (this.chunks[low] as Chunk).baseOffset > offset) return null
    while (low < high) {
      const middle = (low + high) >>> 1
      if ((this.chunks[middle] as Chunk).endOffset <= offset) low = middle + 1
      else high = middle
    }
    return low < this.chunks.length ? low : null
  }
}

/** The progress of a read: the bytes found so far, and the offset that follows them. */
interface Progress {
  readonly from: number
  readonly maxBytes: number
  readonly below: number
  bytes: number
  nextOffset: number
}

/** Adds the requested batches of a chunk to `found`, and returns the position after them. */
function walk({ slab, at, end }: Chunk, found: Progress): number {
  const { bytes } = slab
  let position = at
  while (position < end) {
    const size = batchBytes(bytes, position)
    const next = nextOffset(bytes, position)
    if (next > found.from) {
      if (found.bytes > 0 && found.bytes + size > found.maxBytes) break
      if (baseOffset(bytes, position) >= found.below) break
      found.bytes += size
      found.nextOffset = next
    }
    position += size
  }
  return position
}

/** Removes the batches that end above `offset` from the chunk's end. Returns false if no batch is left. */
function truncateChunk(chunk: Chunk, offset: number): boolean {
  const { bytes } = chunk.slab
  let position = chunk.at
  let kept = -1
  while (position < chunk.end && nextOffset(bytes, position) <= offset) {
    kept = nextOffset(bytes, position)
    position += batchBytes(bytes, position)
  }
  if (kept < 0) return false
  chunk.end = position
  chunk.endOffset = kept
  return true
}
