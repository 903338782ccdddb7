import type { RecordHeader } from '@millrace/client'
import type { Data } from '../record.ts'
import type { Schema } from '../schema.ts'

/** A serialized key, value or header. Null means a tombstone or a missing key. */
export type Encoded = string | Uint8Array | null

/** Converts keys, values or headers between Connect data and the bytes in a topic. Throws `DataError` if it cannot. */
export interface Converter {
  encode(topic: string, data: Data): Encoded | Promise<Encoded>
  /**
   * Decodes bytes. For a key or value, `headers` are the record's headers, which may identify the schema. A converter
   * that replaces nulls while it decodes first passes the data to `checkNulls`, with its nulls still in place.
   */
  decode(
    topic: string,
    bytes: Uint8Array | null,
    headers?: readonly RecordHeader[],
    checkNulls?: (data: Data) => void,
  ): Data | Promise<Data>
  /** Says what `encode` writes for a null in an optional field, and how to keep it. Returns null if it is kept. */
  nullProblem?(field: Schema): string | null
}

/** Returns the `nullProblem` of a converter that writes defaults in place of nulls, unless it has the given setting. */
export function defaultProblem(field: Schema, setting = 'ignore.default.for.nullables=true'): string | null {
  if (field.default === undefined || field.default === null) return null
  return `A null becomes the field's default. Set ${setting} on the converters of the source and its sinks.`
}
