import { firstIndex, IoError } from '@millrace/base'
import { crc32c, readInt32, readInt64, readUint32, writeInt32, writeInt64 } from '@millrace/records'

/** The size of an entry, in both the block table and the table of aborted transactions. */
export const ENTRY_BYTES = 32

/** A position between two batches of a segment object. */
export interface Boundary {
  readonly offset: number
  readonly position: number
}

/** A run of whole batches from one leader epoch. The blocks of a segment are contiguous. */
export interface Block {
  endOffset: number
  endPosition: number
  /** The block's max timestamp, or -1 if no record has one. */
  maxTimestamp: number
  leaderEpoch: number
  crc: number
}

/** An aborted transaction, from its first record to its marker. */
export interface AbortedRange {
  readonly producerId: number
  readonly firstOffset: number
  readonly lastOffset: number
}

/**
 * The index of a segment object, or of a range of its blocks. Searches work directly on the encoded bytes, so loading
 * an index allocates nothing per entry.
 */
export class SegmentIndex {
  private readonly start: Boundary
  private readonly blockTable: Uint8Array
  private readonly abortedTable: Uint8Array

  constructor(start: Boundary, blockTable: Uint8Array, abortedTable: Uint8Array) {
    this.start = start
    this.blockTable = blockTable
    this.abortedTable = abortedTable
  }

  get blocks(): number {
    return this.blockTable.length / ENTRY_BYTES
  }

  get tableBytes(): number {
    return this.blockTable.length + this.abortedTable.length
  }

  /** Returns the first offset of a block. Passing the block count returns the end offset of the last block. */
  offsetOf(block: number): number {
    return block === 0 ? this.start.offset : readInt64(this.blockTable, (block - 1) * ENTRY_BYTES)
  }

  /** Like `offsetOf`, but returns the byte position in the object. */
  positionOf(block: number): number {
    return block === 0 ? this.start.position : readInt64(this.blockTable, (block - 1) * ENTRY_BYTES + 8)
  }

  maxTimestampOf(block: number): number {
    return readInt64(this.blockTable, block * ENTRY_BYTES + 16)
  }

  leaderEpochOf(block: number): number {
    return readInt32(this.blockTable, block * ENTRY_BYTES + 24)
  }

  /** Returns the first block that ends above the offset, or the block count if there is none. */
  blockAt(offset: number): number {
    return firstIndex(this.blocks, (block) => this.offsetOf(block + 1) > offset)
  }

  /** Returns the first block that begins at or after the position, or the block count if there is none. */
  blockFrom(position: number): number {
    return firstIndex(this.blocks, (block) => this.positionOf(block) >= position)
  }

  /** The bytes of the object that the blocks occupy. */
  get range(): { at: number; bytes: number } {
    return { at: this.start.position, bytes: this.positionOf(this.blocks) - this.start.position }
  }

  /** Verifies the downloaded bytes of `range`. Returns an error that names `path`, or null if they are intact. */
  findCorruption(bytes: Uint8Array, path: string): IoError | null {
    const { at, bytes: expected } = this.range
    if (bytes.length !== expected) return new IoError('EIO', path, `got ${bytes.length} bytes instead of ${expected}`)
    for (let block = 0; block < this.blocks; block++) {
      const crc = crc32c(bytes, this.positionOf(block) - at, this.positionOf(block + 1) - at)
      if (crc !== readUint32(this.blockTable, block * ENTRY_BYTES + 28))
        return new IoError('EIO', path, `the records from offset ${this.offsetOf(block)} do not match their checksum`)
    }
    return null
  }

  /** The aborted transactions that overlap `[from, below)`, in the order of their markers. */
  abortedWithin(from: number, below: number): AbortedRange[] {
    const table = this.abortedTable
    const first = firstIndex(table.length / ENTRY_BYTES, (entry) => readInt64(table, entry * ENTRY_BYTES + 16) >= from)
    const found: AbortedRange[] = []
    for (let at = first * ENTRY_BYTES; at < table.length && readInt64(table, at + 24) < below; at += ENTRY_BYTES) {
      const firstOffset = readInt64(table, at + 8)
      if (firstOffset < below)
        found.push({ producerId: readInt64(table, at), firstOffset, lastOffset: readInt64(table, at + 16) })
    }
    return found
  }

  /** Returns a copy of the index that covers only the blocks `[from, below)`. */
  slice(from: number, below: number): SegmentIndex {
    const start = { offset: this.offsetOf(from), position: this.positionOf(from) }
    const blocks = new Uint8Array(this.blockTable.subarray(from * ENTRY_BYTES, below * ENTRY_BYTES))
    return new SegmentIndex(start, blocks, encodeAborted(this.abortedWithin(start.offset, this.offsetOf(below))))
  }
}

export function encodeBlocks(blocks: readonly Block[]): Uint8Array {
  const table = new Uint8Array(blocks.length * ENTRY_BYTES)
  blocks.forEach((block, entry) => {
    const at = entry * ENTRY_BYTES
    writeInt64(table, at, block.endOffset)
    writeInt64(table, at + 8, block.endPosition)
    writeInt64(table, at + 16, block.maxTimestamp)
    writeInt32(table, at + 24, block.leaderEpoch)
    writeInt32(table, at + 28, block.crc)
  })
  return table
}

/**
 * Encodes the table of aborted transactions. Each entry also stores the minimum `firstOffset` from that entry to the
 * end of the table. A search can stop once this minimum is beyond its range.
 */
export function encodeAborted(aborted: readonly AbortedRange[]): Uint8Array {
  const table = new Uint8Array(aborted.length * ENTRY_BYTES)
  let at = table.length
  let lowest = Number.POSITIVE_INFINITY
  for (const { producerId, firstOffset, lastOffset } of aborted.toSorted((a, b) => b.lastOffset - a.lastOffset)) {
    at -= ENTRY_BYTES
    lowest = Math.min(lowest, firstOffset)
    writeInt64(table, at, producerId)
    writeInt64(table, at + 8, firstOffset)
    writeInt64(table, at + 16, lastOffset)
    writeInt64(table, at + 24, lowest)
  }
  return table
}
