import type { ConsumedRecord } from '../../records/record.ts'

const MIN_BYTES = 1 << 10
/** The size of the largest buffer that is kept for reuse. */
const MAX_REUSED_BYTES = 64 << 10

/** The content of a record before a handler call. */
export interface RecordBackup {
  readonly record: ConsumedRecord
  /** The copy passed to the handler. It shares only the underlying bytes with `record`. */
  readonly copy: ConsumedRecord
  readonly bytes: Uint8Array
}

/**
 * Backs up records for retries and dead letters, because a handler may modify them, for example by decrypting in place.
 * Buffers are reused, since an allocation would cost as much as the rest of the dispatch.
 */
export class RecordBackups {
  private readonly free: Uint8Array[] = []

  save(record: ConsumedRecord): RecordBackup {
    const { topic, partition, offset, timestamp, key, value } = record
    const headers = record.headers.length === 0 ? [] : record.headers.map((header) => ({ ...header }))
    let size = (key?.length ?? 0) + (value?.length ?? 0)
    for (const header of headers) size += header.value?.length ?? 0
    let bytes = this.free.pop()
    if (bytes === undefined || bytes.length < size) bytes = new Uint8Array(Math.max(size, MIN_BYTES))
    let at = append(bytes, append(bytes, 0, key), value)
    for (const header of headers) at = append(bytes, at, header.value)
    return { record, copy: { topic, partition, offset, timestamp, key, value, headers }, bytes }
  }

  /**
   * Restores a record's content into new buffers. The record object is kept, because the decoder tracks it by identity.
   */
  restore({ record, bytes }: RecordBackup): void {
    let at = 0
    const read = (part: Uint8Array | null): Uint8Array | null =>
      part === null ? null : Buffer.from(bytes.slice(at, (at += part.length)).buffer)
    Object.assign(record, {
      key: read(record.key),
      value: read(record.value),
      headers: record.headers.map(({ key, value }) => ({ key, value: read(value) })),
    })
  }

  release({ bytes }: RecordBackup): void {
    if (bytes.length <= MAX_REUSED_BYTES) this.free.push(bytes)
  }
}

function append(bytes: Uint8Array, at: number, part: Uint8Array | null): number {
  if (part === null) return at
  bytes.set(part, at)
  return at + part.length
}
