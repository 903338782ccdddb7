import { crc32c } from '@millrace/records'
import type { Entry, EntryKind } from '@millrace/base'

/** Each kind is stored on disk as its index in this list, so new kinds must be added at the end. */
const KINDS: readonly EntryKind[] = ['data', 'noop', 'voters']
/** The entry header: a CRC-32C of all following bytes, then the index, term and kind. */
const HEADER_BYTES = 4 + 8 + 8 + 1

/** The key of an entry. Keys have the same order as the indexes. */
export function entryKey(index: number): Buffer {
  const key = Buffer.alloc(9)
  key[0] = 0x65
  key.writeBigUInt64BE(BigInt(index), 1)
  return key
}

/** The index in a key that {@link entryKey} made. */
export function entryIndex(key: Buffer): number {
  return Number(key.readBigUInt64BE(1))
}

/**
 * Encodes an entry with its index and term under a checksum, so that lost or swapped blocks of the database are
 * detected.
 */
export function encodeEntry(entry: Entry): Buffer {
  const value = Buffer.allocUnsafe(HEADER_BYTES + entry.payload.length)
  value.writeBigUInt64BE(BigInt(entry.index), 4)
  value.writeBigUInt64BE(BigInt(entry.term), 12)
  value.writeUInt8(KINDS.indexOf(entry.kind), 20)
  value.set(entry.payload, HEADER_BYTES)
  value.writeUInt32BE(crc32c(value, 4), 0)
  return value
}

/** Decodes an entry; returns null if its checksum, index or kind is wrong. The payload shares the value's memory. */
export function decodeEntry(value: Buffer, index: number): Entry | null {
  if (value.length < HEADER_BYTES || value.readUInt32BE(0) !== crc32c(value, 4)) return null
  const kind = KINDS[value.readUInt8(20)]
  if (kind === undefined || Number(value.readBigUInt64BE(4)) !== index) return null
  return { index, term: Number(value.readBigUInt64BE(12)), kind, payload: value.subarray(HEADER_BYTES) }
}
