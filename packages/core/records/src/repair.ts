import {
  BATCH_HEADER_BYTES,
  baseTimestamp,
  batchBytes,
  clearCodec,
  codec,
  crcMatches,
  hasDeleteHorizon,
  maxTimestamp,
  recordCount,
  replaceDeleteHorizon,
} from './header.ts'

/**
 * Repairs a complete batch that compaction in an earlier release left unreadable. Returns whether the batch was
 * changed. There are two cases:
 *
 * - An empty batch that is still marked as compressed, which clients fail to decompress.
 * - A delete horizon that overflowed 2^63 because `delete.retention.ms` had its maximum value. The overflow also
 *   negated the timestamp deltas. Only the header is repaired, so a record that was 5 ms older than the batch's newest
 *   record now appears to be 5 ms newer.
 *
 * A batch with a CRC mismatch is left unchanged, so that the corruption is still detected.
 */
export function repairCompacted(bytes: Uint8Array, at: number): boolean {
  const isEmpty = batchBytes(bytes, at) === BATCH_HEADER_BYTES && recordCount(bytes, at) === 0
  const hasOverflow = hasDeleteHorizon(bytes, at) && baseTimestamp(bytes, at) < 0
  if (!(isEmpty && codec(bytes, at) !== 'none') && !hasOverflow) return false
  if (!crcMatches(bytes, at)) return false
  if (hasOverflow) {
    const compactedMs = baseTimestamp(bytes, at) + 2 ** 63
    replaceDeleteHorizon(bytes, at, 2 * maxTimestamp(bytes, at) - compactedMs)
  }
  if (isEmpty) clearCodec(bytes, at)
  return true
}
