import { readInt32, readInt64, writeInt32, writeInt64 } from '@millrace/records'

const FIRST_CAPACITY = 16
/** All empty tables share this buffer, which saves several allocations per segment. */
const NO_BYTES = new Uint8Array(0)

/** A table of fixed-size entries, in the format of Kafka's index files. */
export class IndexTable {
  readonly entryBytes: number
  count = 0
  private bytes: Uint8Array

  constructor(entryBytes: number, bytes: Uint8Array = NO_BYTES) {
    this.entryBytes = entryBytes
    this.bytes = bytes
    this.count = Math.floor(bytes.length / entryBytes)
  }

  /** A view of the entries in their on-disk format. */
  get content(): Uint8Array {
    return this.bytes.subarray(0, this.count * this.entryBytes)
  }

  int32(entry: number, at: number): number {
    return readInt32(this.bytes, entry * this.entryBytes + at)
  }

  int64(entry: number, at: number): number {
    return readInt64(this.bytes, entry * this.entryBytes + at)
  }

  truncate(count: number): void {
    this.count = Math.min(this.count, count)
  }

  /** Adds an entry, and returns the position for its bytes. */
  push(): { readonly bytes: Uint8Array; readonly at: number } {
    const at = this.count++ * this.entryBytes
    if (at + this.entryBytes > this.bytes.length) {
      const grown = new Uint8Array(Math.max(FIRST_CAPACITY * this.entryBytes, this.bytes.length * 2))
      grown.set(this.bytes)
      this.bytes = grown
    }
    return { bytes: this.bytes, at }
  }

  /** Counts the leading entries whose key (at byte `at` of each entry) is at most `key`. Keys must be increasing. */
  countUpTo(key: number, at: number, isInt64 = false): number {
    let low = 0
    let high = this.count
    while (low < high) {
      const middle = (low + high) >>> 1
      const value = isInt64 ? this.int64(middle, at) : this.int32(middle, at)
      if (value <= key) low = middle + 1
      else high = middle
    }
    return low
  }

  clear(): void {
    this.count = 0
    this.bytes = NO_BYTES
  }
}

/** `int32 offset - base | int32 position`: the batch at `position` ends with that offset. */
export const OFFSET_ENTRY_BYTES = 8
/** `int64 timestamp | int32 offset - base`: the max timestamp so far, and the last offset of its batch. */
export const TIME_ENTRY_BYTES = 12

export function pushOffsetEntry(table: IndexTable, relativeOffset: number, position: number): void {
  const { bytes, at } = table.push()
  writeInt32(bytes, at, relativeOffset)
  writeInt32(bytes, at + 4, position)
}

export function pushTimeEntry(table: IndexTable, timestamp: number, relativeOffset: number): void {
  const { bytes, at } = table.push()
  writeInt64(bytes, at, timestamp)
  writeInt32(bytes, at + 8, relativeOffset)
}

/**
 * Whether an offset index is valid: its offsets and positions must increase, and the positions must lie within a log
 * file of `size` bytes. Position 0 is rejected, because a segment's first batch is never indexed. This catches the
 * zeros that a power loss can leave in place of unsynced entries.
 */
export function isOffsetTable(table: IndexTable, size: number): boolean {
  let offset = -1
  let position = 0
  for (let i = 0; i < table.count; i++) {
    if (table.int32(i, 0) <= offset || table.int32(i, 4) <= position) return false
    offset = table.int32(i, 0)
    position = table.int32(i, 4)
  }
  return table.count === 0 || position < size
}

/** Whether timestamps increase, offsets do not decrease, and all values are valid. */
export function isTimeTable(table: IndexTable): boolean {
  let timestamp = -1
  let offset = 0
  for (let i = 0; i < table.count; i++) {
    const next = table.int64(i, 0)
    if (next <= timestamp || !Number.isSafeInteger(next) || table.int32(i, 8) < offset) return false
    timestamp = next
    offset = table.int32(i, 8)
  }
  return true
}
