import {
  BATCH_HEADER_BYTES,
  baseOffset,
  isControl,
  lastOffset,
  leaderEpoch,
  NONE,
  producerId,
  recordCount,
  writeBatchHeader,
} from './header.ts'

/** An inclusive range of offsets that compaction removed, all from one leader epoch. */
export interface Gap {
  readonly baseOffset: number
  readonly lastOffset: number
  readonly leaderEpoch: number
}

/**
 * Encodes a gap batch, which has no records and no producer. It stands in for batches that compaction removed, so that
 * a log's batches stay contiguous. Kafka and its clients accept it, because Kafka's compaction also leaves empty
 * batches.
 */
export function encodeGap({ baseOffset: base, lastOffset: last, leaderEpoch: epoch }: Gap): Uint8Array {
  const batch = new Uint8Array(BATCH_HEADER_BYTES)
  writeBatchHeader(batch, {
    baseOffset: base,
    leaderEpoch: epoch,
    lastOffsetDelta: last - base,
    baseTimestamp: NONE,
    maxTimestamp: NONE,
    recordCount: 0,
  })
  return batch
}

/** Whether the batch at `at` is a gap. A gap can be split at any offset. */
export function isGap(bytes: Uint8Array, at: number): boolean {
  return recordCount(bytes, at) === 0 && producerId(bytes, at) === NONE && !isControl(bytes, at)
}

/** Returns the gap batch at position `at`, shortened to start at offset `from`. The gap must contain that offset. */
export function restOfGap(bytes: Uint8Array, at: number, from: number): Uint8Array {
  const base = Math.max(from, baseOffset(bytes, at))
  return encodeGap({ baseOffset: base, lastOffset: lastOffset(bytes, at), leaderEpoch: leaderEpoch(bytes, at) })
}
