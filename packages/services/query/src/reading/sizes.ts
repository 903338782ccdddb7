import { BUDGETS } from '@millrace/base'
import type { ConsumedRecord } from '@millrace/client'

/** The bytes of the key, the value and the headers of a record. */
export function recordBytes({ key, value, headers }: ConsumedRecord): number {
  let bytes = (key?.length ?? 0) + (value?.length ?? 0)
  for (const header of headers) bytes += header.key.length + (header.value?.length ?? 0)
  return bytes
}

/** Strips a record's key, value and headers, leaving its position and timestamp. */
export function withoutData(record: ConsumedRecord): ConsumedRecord {
  return { ...record, key: null, value: null, headers: [] }
}

/** Copies a record's bytes, so that keeping the record does not pin its whole fetch response in memory. */
export function copyRecord(record: ConsumedRecord): ConsumedRecord {
  // Use Uint8Array's `slice`: Buffer's does not copy, and `Buffer.from` allocates from a shared pool.
  const copy = (bytes: Uint8Array | null): Uint8Array | null =>
    bytes === null ? null : Uint8Array.prototype.slice.call(bytes)
  return {
    ...record,
    key: copy(record.key),
    value: copy(record.value),
    headers: record.headers.map(({ key, value }) => ({ key, value: copy(value) })),
  }
}

const PIECE_RECORDS = 2_000
/**
 * How many chunks fit in the memory budget. Chunks must be small, because each is held three times while the next is
 * read: as bytes, as text, and as a message to the SQLite process.
 */
const PIECES_IN_BUDGET = 8

type Batch = readonly ConsumedRecord[]

/** Regroups batches into chunks for decoding, limited by record count and by size. */
export async function* chunkRecords(batches: AsyncIterable<Batch> | Iterable<Batch>): AsyncGenerator<Batch> {
  const maxBytes = BUDGETS.readAheadBytes / PIECES_IN_BUDGET
  let piece: ConsumedRecord[] = []
  let bytes = 0
  for await (const records of batches)
    for (const record of records) {
      piece.push(record)
      bytes += recordBytes(record)
      if (piece.length < PIECE_RECORDS && bytes < maxBytes) continue
      yield piece
      piece = []
      bytes = 0
    }
  if (piece.length > 0) yield piece
}
