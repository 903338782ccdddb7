import { BUDGETS } from '@millrace/base'
import type { ConsumedRecord } from '@millrace/client'

/** The bytes of the key, the value and the headers of a record. */
export function recordBytes({ key, value, headers }: ConsumedRecord): number {
  let bytes = (key?.length ?? 0) + (value?.length ?? 0)
  for (const header of headers) bytes += header.key.length + (header.value?.length ?? 0)
  return bytes
}

/** Only the position and the timestamp of a record. */
export function withoutData(record: ConsumedRecord): ConsumedRecord {
  return { ...record, key: null, value: null, headers: [] }
}

/** A record is a view of all the bytes with which it was fetched, which would stay in memory. */
export function copyRecord(record: ConsumedRecord): ConsumedRecord {
  // The `slice` of a Buffer copies nothing, and `Buffer.from` shares a pool.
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
/** A piece is in memory as bytes, as text and as a message, and the next one is read meanwhile. */
const PIECES_IN_BUDGET = 8

type Batch = readonly ConsumedRecord[]

/** The records of batches in pieces that are decoded together: neither many records nor many bytes. */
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
