import type { CoordinatorRecord } from '@millrace/base'
import { BATCH_HEADER_BYTES, type BatchOptions, encodeBatch, type NewRecord, recordBytes } from '@millrace/records'

/** The limit for a single record, whatever the topic allows: see {@link recordBatches}. */
export const MAX_BATCH_BYTES = 16 * 1024 * 1024

const NO_HEADERS = [] as const

/**
 * Encodes the records of one decision as batches of at most `maxBytes` (`max.message.bytes` of the topic). Usually this is one batch. All of them
 * are appended in one write. A larger record gets its own batch up to {@link MAX_BATCH_BYTES}: Kafka rejects it, and a group whose members send
 * that much can then never complete a rebalance. Followers and readers accept such a batch. Returns null if a record is even larger.
 * `options` name the producer if the records are part of its transaction.
 */
// oxlint-disable-next-line max-params -- the records, their time, the limit and the producer.
export function recordBatches(
  records: readonly CoordinatorRecord[],
  timestamp: number,
  maxBytes: number,
  options: Partial<BatchOptions> = {},
): Uint8Array[] | null {
  const batches: Uint8Array[] = []
  let batch: NewRecord[] = []
  let bytes = BATCH_HEADER_BYTES
  for (const { key, value, headers = NO_HEADERS } of records) {
    const record: NewRecord = { timestamp, key, value, headers }
    const size = recordBytes(record, 0, batch.length)
    if (BATCH_HEADER_BYTES + size > Math.max(maxBytes, MAX_BATCH_BYTES)) return null
    if (batch.length > 0 && bytes + size > maxBytes) {
      batches.push(encodeBatch(batch, options))
      batch = []
      bytes = BATCH_HEADER_BYTES
    }
    batch.push(record)
    bytes += size
  }
  if (batch.length > 0) batches.push(encodeBatch(batch, options))
  return batches
}
