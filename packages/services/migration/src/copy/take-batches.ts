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

/** The end of a mirror partition's log. */
export interface CopiedEnd {
  readonly endOffset: number
  /** The source's leader epoch for the last copied batch, or null to accept any epoch next. */
  readonly sourceEpoch: number | null
}

export interface TakenBatches {
  /** The batches to append, contiguous with the end of the mirror. */
  readonly batches: readonly Uint8Array[]
  readonly sourceEpoch: number | null
  /**
   * The leader epoch of the source's next batch if the epoch changes there, or else null. The mirror must be validated
   * before that batch is copied, because the leader election may have truncated the source's log.
   */
  readonly nextEpoch: number | null
}

/** The most offsets that one gap batch can span, since its length is a 32-bit integer. */
const MAX_GAP = 2 ** 31 - 1

/**
 * Returns the batches of a source response that continue the mirror. Throws `CopyStopped` if the two logs have
 * diverged.
 */
export function takeBatches(bytes: Uint8Array, { endOffset, sourceEpoch }: CopiedEnd): TakenBatches {
  const batches: Uint8Array[] = []
  let end = endOffset
  let epoch = sourceEpoch
  /** The leader epoch of the already copied batches at the start of the response. */
  let copiedEpoch: number | null = null
  for (let at = 0; ;) {
    const size = wholeBatchBytes(bytes, at)
    if (size === MALFORMED) throw new CopyStopped(OLD_FORMAT)
    if (size === 0) return { batches, sourceEpoch: epoch ?? copiedEpoch, nextEpoch: null }
    const batch = bytes.subarray(at, at + size)
    at += size
    const base = baseOffset(batch, 0)
    // Skip batches that were already copied. A response starts with the whole batch that contains the requested offset.
    if (nextOffset(batch, 0) <= end) {
      copiedEpoch = leaderEpoch(batch, 0)
      continue
    }
    checkCrc(batch)
    // Compaction can leave empty batches at the source. They may overlap the end of the mirror. Write gap batches
    // instead of copying them, because an emptied abort marker would be read as a commit marker.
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

/** Returns empty batches that fill the offsets [from, to). */
export function gaps(from: number, to: number): readonly Uint8Array[] {
  const count = Math.max(0, Math.ceil((to - from) / MAX_GAP))
  return Array.from({ length: count }, (_, at) => {
    const base = from + at * MAX_GAP
    return encodeGap({ baseOffset: base, lastOffset: Math.min(to, base + MAX_GAP) - 1, leaderEpoch: 0 })
  })
}

/** Maps the ID of a transactional producer at the source to its ID in the mirror. */
export function copiedId(id: number): number {
  return id < MIRRORED_PRODUCER_ID_BASE ? id + MIRRORED_PRODUCER_ID_BASE : id
}

/**
 * Rewrites a batch's producer ID in place. A transactional batch gets an ID in a reserved range, and any other batch
 * has its ID removed. The original ID could collide with a local producer's ID, and that producer's first records would
 * then be dropped as duplicates.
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
