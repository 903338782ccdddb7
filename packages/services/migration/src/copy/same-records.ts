import {
  attributes,
  baseOffset,
  baseTimestamp,
  type BatchRecord,
  codec,
  inflateStored,
  isGap,
  lastOffset,
  leaderEpoch,
  MAX_INFLATED_BYTES,
  maxTimestamp,
  readRecords,
  recordCount,
  recordsSection,
  wholeBatchBytes,
} from '@millrace/records'
import { checkCrc } from './problems.ts'
import type { CopiedEnd } from './take-batches.ts'

/**
 * Whether a copied batch agrees with the source's batches (`bytes`) at the same offsets.
 *
 * Replicas compact independently, so a record that only one side has is ignored. The batch boundaries and the records
 * that both sides have must match, because compaction does not change those.
 */
export function hasSameRecords(copied: Uint8Array, bytes: Uint8Array): boolean {
  const [first, last] = [baseOffset(copied, 0), lastOffset(copied, 0)]
  for (const batch of wholeBatches(bytes)) {
    if (baseOffset(batch, 0) > last) break
    checkCrc(batch)
    if (isGap(batch, 0) || lastOffset(batch, 0) < first || isSameBatch(batch, copied)) continue
    if (baseOffset(batch, 0) !== first || lastOffset(batch, 0) !== last) return false
    const own = new Map(decodeRecords(copied).map((record) => [record.offset, record]))
    if (!decodeRecords(batch).every((record) => isEqual(record, own.get(record.offset) ?? record))) return false
  }
  return true
}

/**
 * Whether the source has written new records at offsets that were already copied. Such records have a higher leader
 * epoch than the last batch that was copied. This check works even where the mirror has only gaps, and so no records to
 * compare.
 */
export function isRewritten(bytes: Uint8Array, { endOffset, sourceEpoch }: CopiedEnd): boolean {
  return wholeBatches(bytes).some(
    (batch) =>
      baseOffset(batch, 0) < endOffset &&
      recordCount(batch, 0) > 0 &&
      leaderEpoch(batch, 0) > (sourceEpoch ?? Infinity),
  )
}

export function hasRecordsBefore(bytes: Uint8Array, offset: number): boolean {
  return wholeBatches(bytes).some((batch) => baseOffset(batch, 0) < offset && recordCount(batch, 0) > 0)
}

/** Splits a response into batches, dropping an incomplete one at the end. */
export function wholeBatches(bytes: Uint8Array): readonly Uint8Array[] {
  const batches: Uint8Array[] = []
  for (let at = 0, size = wholeBatchBytes(bytes, 0); size > 0; at += size, size = wholeBatchBytes(bytes, at))
    batches.push(bytes.subarray(at, at + size))
  return batches
}

/** Compares two batches, ignoring the producer and leader epoch, which change when a batch is copied. */
export function isSameBatch(one: Uint8Array, other: Uint8Array): boolean {
  const fields = [baseOffset, lastOffset, attributes, recordCount, baseTimestamp, maxTimestamp]
  return fields.every((of) => of(one, 0) === of(other, 0)) && areEqual(recordsSection(one, 0), recordsSection(other, 0))
}

export function decodeRecords(batch: Uint8Array): readonly BatchRecord[] {
  const name = codec(batch, 0)
  if (recordCount(batch, 0) === 0 || name === null) return []
  return readRecords(
    batch,
    0,
    name === 'none' ? undefined : inflateStored(name, recordsSection(batch, 0), MAX_INFLATED_BYTES),
  )
}

function isEqual(one: BatchRecord, other: BatchRecord): boolean {
  return one.timestamp === other.timestamp && areEqual(one.key, other.key) && areEqual(one.value, other.value)
}

export function areEqual(one: Uint8Array | null, other: Uint8Array | null): boolean {
  if (one === null || other === null) return one === other
  return Buffer.compare(one, other) === 0
}
