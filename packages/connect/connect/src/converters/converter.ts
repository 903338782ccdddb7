import type { RecordHeader } from '@millrace/client'
import type { Data } from '../record.ts'

/** A serialized key, value or header. Null means a tombstone or a missing key. */
export type Encoded = string | Uint8Array | null

/** Converts keys, values or headers between Connect data and the bytes in a topic. Throws `DataError` if it cannot. */
export interface Converter {
  encode(topic: string, data: Data): Encoded | Promise<Encoded>
  /** Decodes bytes. For a key or value, `headers` are the record's headers, which may identify the schema. */
  decode(topic: string, bytes: Uint8Array | null, headers?: readonly RecordHeader[]): Data | Promise<Data>
}
