import type { RecordHeader } from '@millrace/client'
import type { Data } from '../record.ts'

/** What a converter makes of a key, a value or a header. Null is a tombstone, or no key. */
export type Encoded = string | Uint8Array | null

/** Turns keys, values or headers of a connector into the bytes of a topic, and back. Throws `DataError` for what it cannot convert. */
export interface Converter {
  encode(topic: string, data: Data): Encoded | Promise<Encoded>
  /** `headers` are those of the record, for a key or a value. One of them may name its schema. */
  decode(topic: string, bytes: Uint8Array | null, headers?: readonly RecordHeader[]): Data | Promise<Data>
}
