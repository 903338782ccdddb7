import {
  assembleBatch,
  codec,
  compress,
  lastOffsetDelta,
  maxTimestamp,
  readBatchOptions,
  type RecordFilter,
} from '@millrace/records'

/** Returns a batch with the records that `filter` has kept, and with a new delete horizon unless that is null. */
export function filteredBatch(batch: Uint8Array, filter: RecordFilter, horizon: number | null = null): Uint8Array {
  const encoded = filter.encode(horizon ?? undefined)
  const options = readBatchOptions(batch)
  const section = compress(codec(batch, 0) ?? 'none', encoded.section)
  return assembleBatch(encoded, section, horizon === null ? options : { ...options, deleteHorizon: true })
}

/**
 * Returns a header-only copy of a batch. Its base timestamp is set to that of the newest record, so that crash recovery
 * knows the producer's age. Its max timestamp is cleared, so that timestamp searches do not look for the removed
 * records.
 */
export function withoutRecords(batch: Uint8Array): Uint8Array {
  const nothing = new Uint8Array(0)
  const encoded = {
    section: nothing,
    recordCount: 0,
    lastOffsetDelta: lastOffsetDelta(batch, 0),
    baseTimestamp: maxTimestamp(batch, 0),
    maxTimestamp: -1,
  }
  return assembleBatch(encoded, nothing, { ...readBatchOptions(batch), deleteHorizon: false })
}
