import type { ProducedBatch, ProducerView } from './batch.ts'
import { baseSequence } from './sequence.ts'

/** The number of batches kept per producer. Clients have at most five requests in flight and rely on this number. */
export const WINDOW = 5

// The columns of a row in the Float64Array. The last two are ring buffers with WINDOW entries.
export const ID = 0
export const LAST_TIMESTAMP = 1
export const LAST_WRITE_MS = 2
export const TXN_START_OFFSET = 3
/** The offset of the last batch or marker; -1 if the row is from a snapshot. */
export const CHANGED_AT = 4
/**
 * The log's max timestamp when the producer's last batch was appended, used to expire old producers early. It is
 * Infinity if this replica accepted the batch as leader, so that the producer never looks old.
 */
export const LOG_TIME_MS = 5
const OFFSETS = 6
const TIMESTAMPS = OFFSETS + WINDOW
const DOUBLES = TIMESTAMPS + WINDOW
// The columns of a row in the Int32Array. The last two are ring buffers.
export const EPOCH = 0
export const COORDINATOR_EPOCH = 1
const COUNT = 2
const NEWEST = 3
const SEQUENCES = 4
const DELTAS = SEQUENCES + WINDOW
const INTEGERS = DELTAS + WINDOW

const PAGE_BITS = 10
export const PAGE_ROWS = 1 << PAGE_BITS
const IN_PAGE = PAGE_ROWS - 1
const FIRST_CAPACITY = 2
/** Tables up to this size are never shrunk, because the table of staged batches is filled and cleared all the time. */
const KEPT_CAPACITY = 16
/** All empty tables share this array to save memory, because each partition has several tables. */
const NO_DOUBLES = new Float64Array(0)
const NO_INTEGERS = new Int32Array(0)
/** The epoch of a producer without any appended batch. */
export const NO_EPOCH = -1

/**
 * Producer state, stored as rows in typed arrays. There can be very many producers, each kept for a day, and objects
 * would need several times the memory and slow down garbage collection. The rows are contiguous and split into pages,
 * so growth never copies them all.
 */
export class ProducerRows {
  size = 0
  /** Each page holds `PAGE_ROWS` rows, except that a table's only page may be smaller. */
  private readonly doubles = [NO_DOUBLES]
  private readonly integers = [NO_INTEGERS]
  private capacity = 0

  /** The size of the arrays in bytes. */
  get bytes(): number {
    return this.capacity * (DOUBLES * 8 + INTEGERS * 4)
  }

  double(row: number, column: number): number {
    return this.doublePage(row)[(row & IN_PAGE) * DOUBLES + column] as number
  }

  setDouble(row: number, column: number, value: number): void {
    this.doublePage(row)[(row & IN_PAGE) * DOUBLES + column] = value
  }

  integer(row: number, column: number): number {
    return this.integerPage(row)[(row & IN_PAGE) * INTEGERS + column] as number
  }

  setInteger(row: number, column: number, value: number): void {
    this.integerPage(row)[(row & IN_PAGE) * INTEGERS + column] = value
  }

  /** Adds a producer without any batch and returns its row. */
  addBlank(producerId: number): number {
    const row = this.grow()
    const doubles = this.doublePage(row)
    const integers = this.integerPage(row)
    const at = row & IN_PAGE
    for (let i = 0; i < OFFSETS; i++) doubles[at * DOUBLES + i] = -1
    for (let i = 0; i < SEQUENCES; i++) integers[at * INTEGERS + i] = -1
    doubles[at * DOUBLES + ID] = producerId
    integers[at * INTEGERS + COUNT] = 0
    return row
  }

  addCopy(from: ProducerRows, row: number): number {
    const to = this.grow()
    this.copy(to, from, row)
    return to
  }

  copy(to: number, from: ProducerRows, row: number): void {
    const at = to & IN_PAGE
    const fromAt = row & IN_PAGE
    const doubles = this.doublePage(to)
    const fromDoubles = from.doublePage(row)
    for (let i = 0; i < DOUBLES; i++) doubles[at * DOUBLES + i] = fromDoubles[fromAt * DOUBLES + i] as number
    const integers = this.integerPage(to)
    const fromIntegers = from.integerPage(row)
    for (let i = 0; i < INTEGERS; i++) integers[at * INTEGERS + i] = fromIntegers[fromAt * INTEGERS + i] as number
  }

  /** Removes the rows from `size` on, and frees memory when little of it is used. */
  shrink(size: number): void {
    this.size = size
    // Keep half a page spare, so that a size near a page boundary does not cause repeated allocations.
    const pages = ((size + PAGE_ROWS / 2) >> PAGE_BITS) + 1
    if (pages < this.doubles.length) {
      this.doubles.length = this.integers.length = pages
      this.capacity = pages * PAGE_ROWS
    }
    const { capacity } = this
    if (size * 4 < capacity && capacity > KEPT_CAPACITY) this.resizeFirstPage(Math.max(KEPT_CAPACITY, size * 2))
  }

  /** Sets the producer epoch. A new epoch clears the producer's recent batches. */
  setEpoch(row: number, epoch: number): void {
    if (this.integer(row, EPOCH) === epoch) return
    this.setInteger(row, EPOCH, epoch)
    this.setInteger(row, COUNT, 0)
  }

  /** Adds a batch to the producer's recent batches, replacing the oldest if there are already `WINDOW`. */
  push(row: number, lastSequence: number, delta: number, lastOffset: number, timestampMs: number): void {
    const count = this.count(row)
    const slot = count === 0 ? 0 : (this.integer(row, NEWEST) + 1) % WINDOW
    this.setInteger(row, NEWEST, slot)
    if (count < WINDOW) this.setInteger(row, COUNT, count + 1)
    this.setInteger(row, SEQUENCES + slot, lastSequence)
    this.setInteger(row, DELTAS + slot, delta)
    this.setDouble(row, OFFSETS + slot, lastOffset)
    this.setDouble(row, TIMESTAMPS + slot, timestampMs)
  }

  /** The number of recent batches stored for the producer. */
  count(row: number): number {
    return this.integer(row, COUNT)
  }

  /** The slot of the newest batch (`age` 0) or of an older one. */
  slot(row: number, age: number): number {
    return (this.integer(row, NEWEST) - age + WINDOW) % WINDOW
  }

  /** The slot of the batch with exactly these sequence numbers, or -1. */
  find(row: number, lastSequence: number, delta: number): number {
    const count = this.count(row)
    for (let age = 0; age < count; age++) {
      const slot = this.slot(row, age)
      if (this.sequenceAt(row, slot) === lastSequence && this.deltaAt(row, slot) === delta) return slot
    }
    return -1
  }

  /** The last sequence number of this epoch; -1 when there is none. */
  lastSequence(row: number): number {
    return this.count(row) === 0 ? -1 : this.sequenceAt(row, this.integer(row, NEWEST))
  }

  /** The last offset of this epoch; -1 when there is none. */
  lastOffset(row: number): number {
    return this.count(row) === 0 ? -1 : this.offsetAt(row, this.integer(row, NEWEST))
  }

  sequenceAt(row: number, slot: number): number {
    return this.integer(row, SEQUENCES + slot)
  }

  deltaAt(row: number, slot: number): number {
    return this.integer(row, DELTAS + slot)
  }

  offsetAt(row: number, slot: number): number {
    return this.double(row, OFFSETS + slot)
  }

  timestampAt(row: number, slot: number): number {
    return this.double(row, TIMESTAMPS + slot)
  }

  view(row: number): ProducerView {
    const batches: ProducedBatch[] = []
    for (let age = this.count(row) - 1; age >= 0; age--) batches.push(this.batchView(row, this.slot(row, age)))
    return {
      producerId: this.double(row, ID),
      producerEpoch: this.integer(row, EPOCH),
      lastSequence: this.lastSequence(row),
      lastTimestamp: this.double(row, LAST_TIMESTAMP),
      coordinatorEpoch: this.integer(row, COORDINATOR_EPOCH),
      txnStartOffset: this.double(row, TXN_START_OFFSET),
      batches,
    }
  }

  private batchView(row: number, slot: number): ProducedBatch {
    const lastSequence = this.sequenceAt(row, slot)
    const delta = this.deltaAt(row, slot)
    const lastOffset = this.offsetAt(row, slot)
    return {
      baseSequence: baseSequence(lastSequence, delta),
      lastSequence,
      baseOffset: lastOffset - delta,
      lastOffset,
      timestampMs: this.timestampAt(row, slot),
    }
  }

  private doublePage(row: number): Float64Array {
    return this.doubles[row >> PAGE_BITS] as Float64Array
  }

  private integerPage(row: number): Int32Array {
    return this.integers[row >> PAGE_BITS] as Int32Array
  }

  private grow(): number {
    const row = this.size++
    if (row < this.capacity) return row
    if (row < PAGE_ROWS) this.resizeFirstPage(Math.min(PAGE_ROWS, Math.max(FIRST_CAPACITY, row * 2)))
    else {
      this.doubles.push(new Float64Array(PAGE_ROWS * DOUBLES))
      this.integers.push(new Int32Array(PAGE_ROWS * INTEGERS))
      this.capacity += PAGE_ROWS
    }
    return row
  }

  private resizeFirstPage(capacity: number): void {
    this.doubles[0] = copyInto(this.doublePage(0), new Float64Array(capacity * DOUBLES))
    this.integers[0] = copyInto(this.integerPage(0), new Int32Array(capacity * INTEGERS))
    this.capacity = capacity
  }
}

function copyInto<A extends Float64Array | Int32Array>(from: Float64Array | Int32Array, to: A): A {
  to.set(from.length > to.length ? from.subarray(0, to.length) : from)
  return to
}
