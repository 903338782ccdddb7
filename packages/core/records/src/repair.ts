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
 * Repairs a complete batch that compaction by an earlier version left unreadable. Returns whether it did. There are two cases:
 *
 * - A batch without records that is still marked as compressed. Clients decompress the empty section, and fail.
 * - A batch with a delete horizon beyond 2^63, because `delete.retention.ms` was the largest one. The overflow also turned the signs of the
 *   timestamp deltas around. So the records are read with timestamps that are mirrored at the largest one, which is as close as the
 *   header alone can bring them.
 *
 * A batch that does not match its CRC stays as it is, so that the damage is found.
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
