import { CHANGED_AT, ID, PAGE_ROWS, ProducerRows } from './producer-rows.ts'

const NONE = -1
/** The index of a table up to this size is never made smaller. */
const KEPT_LENGTH = 64
/**
 * The maximum number of hash buckets to free when a row is removed. One would not be enough, because loading a snapshot
 * reserves up to six buckets per row: one for each of the producer's snapshot entries.
 */
const MAX_FREED_BUCKETS = 6
/** Producer IDs that differ only in this many low bits get adjacent hash buckets. */
const NEIGHBOR_BITS = 6

/**
 * Producer rows with an index by producer id. The index is a hash table with one bucket per row, which grows and
 * shrinks by one bucket at a time (linear hashing). A `Map` rehashes all of its entries at once, which stops the event
 * loop when there are millions.
 */
export class ProducerTable extends ProducerRows {
  /** The first row of each bucket. */
  private heads = new Int32Array(2).fill(NONE)
  /** For each row, the next one in its bucket. */
  private next = new Int32Array(2)
  private buckets = 1
  /** For each page of rows, an upper bound on their `CHANGED_AT` offsets. */
  private readonly pageChanges: number[] = []

  override get bytes(): number {
    return super.bytes + this.heads.byteLength + this.next.byteLength
  }

  /** Returns a producer's row number, or -1 if the producer is unknown. Removing any row invalidates the result. */
  rowOf(producerId: number): number {
    let row = this.heads[this.bucketOf(producerId)] as number
    while (row !== NONE && this.double(row, ID) !== producerId) row = this.next[row] as number
    return row
  }

  /**
   * Preallocates buckets in an empty table, so that adding this many rows needs no rehashing. Later removals free the
   * unused buckets.
   */
  reserve(rows: number): void {
    if (this.size > 0 || rows <= this.next.length) return
    this.resizeIndex(2 ** Math.ceil(Math.log2(rows)))
    this.heads.fill(NONE, 0, rows)
    this.buckets = rows
  }

  override addBlank(producerId: number): number {
    return this.added(super.addBlank(producerId))
  }

  override addCopy(from: ProducerRows, row: number): number {
    return this.added(super.addCopy(from, row))
  }

  override copy(to: number, from: ProducerRows, row: number): void {
    super.copy(to, from, row)
    this.changed(to, from.double(row, CHANGED_AT))
  }

  /** Records that the batch at `offset` has changed the row. */
  changed(row: number, offset: number): void {
    this.setDouble(row, CHANGED_AT, offset)
    const page = Math.floor(row / PAGE_ROWS)
    this.pageChanges[page] = Math.max(this.pageChanges[page] ?? NONE, offset)
  }

  /** Whether a batch at or above `offset` may have changed any row in the same page as `row`. */
  isPageChanged(row: number, offset: number): boolean {
    return (this.pageChanges[Math.floor(row / PAGE_ROWS)] ?? NONE) >= offset
  }

  /** Removes a row. The last row takes its place. */
  remove(row: number): void {
    const last = this.size - 1
    this.unlink(row)
    if (row !== last) {
      this.unlink(last)
      this.copy(row, this, last)
      this.link(row)
    }
    this.shrink(last)
    const buckets = Math.max(1, last, this.buckets - MAX_FREED_BUCKETS)
    while (this.buckets > buckets) this.relink(--this.buckets)
    if (this.next.length > Math.max(KEPT_LENGTH, 4 * buckets)) this.resizeIndex(this.next.length / 2)
  }

  clear(): void {
    this.shrink(0)
    this.buckets = 1
    this.heads[0] = NONE
    if (this.next.length > KEPT_LENGTH) this.resizeIndex(KEPT_LENGTH)
  }

  private added(row: number): number {
    if (row === this.next.length) this.resizeIndex(2 * row)
    if (row === this.buckets) {
      // Linear hashing: fill the new bucket by splitting an existing one. To find the bucket to split, clear the
      // highest set bit of the new bucket's number.
      const bucket = this.buckets++
      this.heads[bucket] = NONE
      this.relink(bucket - (1 << (31 - Math.clz32(bucket))))
    }
    this.link(row)
    return row
  }

  /**
   * Hashes a producer ID. Consecutive IDs get adjacent buckets, so that loading millions of them does not cause a CPU
   * cache miss for each.
   */
  private bucketOf(producerId: number): number {
    let hash = Math.imul((producerId >>> NEIGHBOR_BITS) ^ (producerId / 0x1_0000_0000), 0x9e3779b1)
    hash = Math.imul(hash ^ (hash >>> 15), 0x85ebca6b)
    const mask = -1 >>> Math.clz32(this.buckets)
    const bucket = ((hash ^ (hash >>> 13)) + (producerId & ((1 << NEIGHBOR_BITS) - 1))) & mask
    return bucket < this.buckets ? bucket : bucket & (mask >>> 1)
  }

  private link(row: number): void {
    const bucket = this.bucketOf(this.double(row, ID))
    this.next[row] = this.heads[bucket] as number
    this.heads[bucket] = row
  }

  private unlink(row: number): void {
    const { heads, next } = this
    const bucket = this.bucketOf(this.double(row, ID))
    let before = heads[bucket] as number
    if (before === row) heads[bucket] = next[row] as number
    else {
      while (next[before] !== row) before = next[before] as number
      next[before] = next[row] as number
    }
  }

  /** Rehashes the rows of a bucket after the number of buckets has changed. */
  private relink(bucket: number): void {
    let row = this.heads[bucket] as number
    this.heads[bucket] = NONE
    while (row !== NONE) {
      const following = this.next[row] as number
      this.link(row)
      row = following
    }
  }

  private resizeIndex(length: number): void {
    const { heads, next } = this
    this.heads = new Int32Array(length)
    this.heads.set(heads.subarray(0, length))
    this.next = new Int32Array(length)
    this.next.set(next.subarray(0, length))
  }
}
