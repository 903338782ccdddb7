import {
  baseOffset,
  baseTimestamp,
  type BatchRecord,
  codec,
  inflate,
  isGap,
  lastOffset,
  maxTimestamp,
  readRecords,
  recordCount,
  recordsSection,
  wholeBatchBytes,
} from '@millrace/records'
import { checkCrc } from './problems.ts'

const LARGEST_BYTES = 256 * 1024 * 1024

/**
 * Whether the source still has what was copied. `copied` is the last batch of the copy, and `bytes` what the source has from there on. The source may have
 * compacted it since, so only the records are compared that it still has.
 */
export function hasSameRecords(copied: Uint8Array, bytes: Uint8Array): boolean {
  const own = new Map<number, BatchRecord>()
  const last = lastOffset(copied, 0)
  for (let at = 0; ;) {
    const size = wholeBatchBytes(bytes, at)
    if (size <= 0 || baseOffset(bytes, at) > last) return true
    const batch = bytes.subarray(at, at + size)
    at += size
    checkCrc(batch)
    if (isGap(batch, 0) || hasEqualBytes(batch, copied)) continue
    if (own.size === 0) for (const record of recordsOf(copied)) own.set(record.offset, record)
    const theirs = recordsOf(batch).filter(({ offset }) => offset >= baseOffset(copied, 0) && offset <= last)
    if (!theirs.every((record) => isEqual(record, own.get(record.offset)))) return false
    // A batch that goes on behind the copy was written after the log became shorter.
    if (lastOffset(batch, 0) > last) return false
  }
}

/** The copy has another producer and leader epoch, but the same records. */
function hasEqualBytes(one: Uint8Array, other: Uint8Array): boolean {
  return (
    baseOffset(one, 0) === baseOffset(other, 0) &&
    lastOffset(one, 0) === lastOffset(other, 0) &&
    recordCount(one, 0) === recordCount(other, 0) &&
    baseTimestamp(one, 0) === baseTimestamp(other, 0) &&
    maxTimestamp(one, 0) === maxTimestamp(other, 0) &&
    areEqual(recordsSection(one, 0), recordsSection(other, 0))
  )
}

export function recordsOf(batch: Uint8Array): readonly BatchRecord[] {
  const name = codec(batch, 0)
  if (recordCount(batch, 0) === 0 || name === null) return []
  return readRecords(batch, 0, name === 'none' ? undefined : inflate(name, recordsSection(batch, 0), LARGEST_BYTES))
}

function isEqual(one: BatchRecord, other: BatchRecord | undefined): boolean {
  return (
    other !== undefined &&
    one.timestamp === other.timestamp &&
    areEqual(one.key, other.key) &&
    areEqual(one.value, other.value)
  )
}

function areEqual(one: Uint8Array | null, other: Uint8Array | null): boolean {
  if (one === null || other === null) return one === other
  return Buffer.compare(one, other) === 0
}
