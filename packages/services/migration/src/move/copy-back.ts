import { ErrorCode } from '@millrace/base'
import { type Client, KafkaError } from '@millrace/client'
import { type BatchRecord, codec, crc32c, encodeBatch, isTransactional } from '@millrace/records'
import { decodeRecords } from '../copy/same-records.ts'
import { type MovedPartition, sourcePartition } from './ends.ts'
import type { PartitionReader } from './partition-readers.ts'

/** The records that are missing from a partition at the source, as the offset range [from, to). */
export interface NewRecords extends MovedPartition {
  readonly own: PartitionReader
  readonly from: number
  readonly to: number
}

/**
 * The start of the producer ID range for records that a failback copies back to the source. The range lies above the
 * IDs that clusters allocate, and below the IDs of mirrored transactions.
 */
const RETURNING_IDS = 2 ** 51
const SEQUENCES = 2 ** 31
/** Small batches are merged up to this size, because requests are sent one at a time. */
const JOINED_BYTES = 256 * 1024
const REPEATED: ReadonlySet<number> = new Set([
  ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER,
  ErrorCode.DUPLICATE_SEQUENCE_NUMBER,
])

/**
 * Writes records back to the source at the same offsets, and yields the count after each write. Throws at the first
 * record that cannot keep its offset.
 *
 * Every run uses the same idempotent producer, with offsets as sequence numbers. So the source itself rejects
 * duplicates from a concurrent or interrupted run.
 */
export async function* copyRecordsBack(source: Client, wanted: NewRecords): AsyncGenerator<number, void, undefined> {
  const producerId = returningId(wanted)
  for await (const { records, codec: compression } of mergeBatches(wanted)) {
    const offset = (records[0] as BatchRecord).offset
    const header = { producerId, producerEpoch: 0, baseSequence: offset % SEQUENCES, codec: compression }
    const written = await source.admin
      .writeBatch(sourcePartition(wanted), encodeBatch(records, header))
      .catch((error: unknown) => {
        if (!(error instanceof KafkaError && REPEATED.has(error.code))) throw error
        throw new Error(`another command has written offset ${offset} to the source meanwhile: run this one again`)
      })
    if (written !== offset)
      throw new Error(
        `a producer writes to the source: ${records.length} records from offset ${offset} on are at ${written} there`,
      )
    yield records.length
  }
}

/** Returns the producer ID with which this topic's records are written back to the source. */
export function returningId({ topic }: MovedPartition): number {
  return RETURNING_IDS + crc32c(Buffer.from(topic.topicId))
}

interface MergedBatch {
  readonly records: BatchRecord[]
  readonly codec: NonNullable<ReturnType<typeof codec>>
  bytes: number
}

/** Yields the records in merged batches. Throws on reaching an offset gap or a transaction. */
async function* mergeBatches({ topic, own, from, to }: NewRecords): AsyncGenerator<MergedBatch, void, undefined> {
  const maxBytes = Math.min(JOINED_BYTES, topic.maxBatchBytes / 2)
  let next = from
  let open = null as MergedBatch | null
  let stopReason = 'has lost records to compaction'
  for await (const batch of own.batches(from, to)) {
    const records = decodeRecords(batch).filter(({ offset }) => offset >= from)
    if (records.some(({ offset }, at) => offset !== next + at)) break
    if (isTransactional(batch, 0)) {
      stopReason = 'belongs to a transaction'
      break
    }
    if (records.length === 0) continue
    const compression = codec(batch, 0) ?? 'none'
    if (open !== null && (open.codec !== compression || open.bytes + batch.length > maxBytes)) {
      yield open
      open = null
    }
    open ??= { records: [], codec: compression, bytes: 0 }
    for (const record of records) open.records.push(record)
    open.bytes += batch.length
    next += records.length
  }
  if (open !== null) yield open
  if (next < to)
    throw new Error(`the source ends at offset ${next} and not at ${to}, because the batch there ${stopReason}`)
}
