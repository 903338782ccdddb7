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

/** The offsets of batches that compaction removed, from first to last, all of one leader epoch. */
export interface Gap {
  readonly baseOffset: number
  readonly lastOffset: number
  readonly leaderEpoch: number
}

/**
 * Encodes a batch without records and producer. It replaces the batches that compaction removed, so that the batches of a log follow each
 * other without a hole. Kafka and its clients know such empty batches from Kafka's own compaction.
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

/** The part from `from` on of the gap at `at`, which must contain `from`. */
export function restOfGap(bytes: Uint8Array, at: number, from: number): Uint8Array {
  const base = Math.max(from, baseOffset(bytes, at))
  return encodeGap({ baseOffset: base, lastOffset: lastOffset(bytes, at), leaderEpoch: leaderEpoch(bytes, at) })
}
