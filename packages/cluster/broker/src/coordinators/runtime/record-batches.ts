import type { CoordinatorRecord } from '@millrace/base'
import { BATCH_HEADER_BYTES, type BatchOptions, encodeBatch, type NewRecord, recordBytes } from '@millrace/records'

/** The size limit for a single record, regardless of the topic's limit. See {@link recordBatches}. */
const MAX_BATCH_BYTES = 16 * 1024 * 1024

const NO_HEADERS = [] as const

/**
 * Encodes the records of one decision as batches of at most `maxBytes` (the topic's `max.message.bytes`). There is
 * usually one batch. If there are several, a failure can leave only the first few in the log.
 *
 * A record larger than `maxBytes` gets its own batch. (Kafka rejects such a record, so its group can never finish a
 * rebalance.) Returns null if that batch would exceed {@link MAX_BATCH_BYTES}, the most that followers and readers
 * accept.
 *
 * `options` identifies the producer if the records are transactional.
 */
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
