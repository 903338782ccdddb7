import { MIRRORED_PRODUCER_ID_BASE } from '@millrace/base'
import {
  baseOffset,
  encodeGap,
  isTransactional,
  leaderEpoch,
  MALFORMED,
  nextOffset,
  NONE,
  baseSequence,
  producerEpoch,
  producerId,
  recordCount,
  setProducer,
  wholeBatchBytes,
} from '@millrace/records'
import { checkCrc, CopyStopped } from './problems.ts'

/** Where a copy ends. */
export interface CopiedEnd {
  readonly endOffset: number
  /** The leader epoch of the last batch at the source; null if the next batch may have any. */
  readonly sourceEpoch: number | null
}

export interface TakenBatches {
  /** They continue the copy without a hole. */
  readonly batches: readonly Uint8Array[]
  readonly sourceEpoch: number | null
  /** The leader epoch of the next batch, if it is another one. Before it is taken, the source must show that it still has what was copied: an election may have made its log shorter. */
  readonly nextEpoch: number | null
}

/** A gap holds its length in 32 bits. */
const MAX_GAP = 2 ** 31 - 1

/** The batches of a response from the source that continue a copy. Throws `CopyStopped` if the source has other records than the copy. */
export function takeBatches(bytes: Uint8Array, { endOffset, sourceEpoch }: CopiedEnd): TakenBatches {
  const batches: Uint8Array[] = []
  let end = endOffset
  let epoch = sourceEpoch
  /** Of the copied batches with which the response begins. */
  let copiedEpoch: number | null = null
  for (let at = 0; ;) {
    const size = wholeBatchBytes(bytes, at)
    if (size === MALFORMED) throw new CopyStopped(OLD_FORMAT)
    if (size === 0) return { batches, sourceEpoch: epoch ?? copiedEpoch, nextEpoch: null }
    const batch = bytes.subarray(at, at + size)
    at += size
    const base = baseOffset(batch, 0)
    // A response begins with the whole batch that has the offset.
    if (nextOffset(batch, 0) <= end) {
      copiedEpoch = leaderEpoch(batch, 0)
      continue
    }
    checkCrc(batch)
    // Compaction leaves batches without records, which may begin within the copy. An emptied marker would commit what it has aborted.
    const isEmpty = recordCount(batch, 0) === 0
    if (base < end && !isEmpty)
      throw new CopyStopped(`the source has other records: a batch from ${base} to ${nextOffset(batch, 0) - 1}`)
    const next = leaderEpoch(batch, 0)
    if (epoch !== null && next !== epoch) return { batches, sourceEpoch: epoch, nextEpoch: next }
    batches.push(...(isEmpty ? gaps(end, nextOffset(batch, 0)) : [...gaps(end, base), withCopiedProducer(batch)]))
    end = nextOffset(batch, 0)
    epoch = next
  }
}

const OLD_FORMAT =
  'the source has records in a format from before Kafka 0.11; copy this topic with a consumer and a producer instead'

/** Batches without records that fill the offsets from `from` to the one before `to`. */
export function gaps(from: number, to: number): readonly Uint8Array[] {
  const count = Math.max(0, Math.ceil((to - from) / MAX_GAP))
  return Array.from({ length: count }, (_, at) => {
    const base = from + at * MAX_GAP
    return encodeGap({ baseOffset: base, lastOffset: Math.min(to, base + MAX_GAP) - 1, leaderEpoch: 0 })
  })
}

/** The id that a producer of transactions at the source has in the copy. */
export function copiedId(id: number): number {
  return id < MIRRORED_PRODUCER_ID_BASE ? id + MIRRORED_PRODUCER_ID_BASE : id
}

/**
 * Changes the producer of a batch in place. Producers of the source and of this cluster may have the same ids. So copied transactions get other ids, and other
 * batches lose theirs: otherwise a leader would treat the first records of a new producer as duplicates.
 */
function withCopiedProducer(batch: Uint8Array): Uint8Array {
  const id = producerId(batch, 0)
  if (id === NONE || id >= MIRRORED_PRODUCER_ID_BASE) return batch
  const producer = isTransactional(batch, 0)
    ? { producerId: copiedId(id), producerEpoch: producerEpoch(batch, 0), baseSequence: baseSequence(batch, 0) }
    : { producerId: NONE, producerEpoch: NONE, baseSequence: NONE }
  setProducer(batch, 0, producer)
  return batch
}
