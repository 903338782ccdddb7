import type { Data, Schema } from '@millrace/connect'

const OPTIONAL_BYTES: Schema = Object.freeze({ type: 'bytes', optional: true })

/** A null key or value. A file needs a schema even if the converter gives none for a null. */
export function storedNull({ hasSchema }: Format, schema: Schema | null): Data {
  return { schema: schema ?? (hasSchema ? OPTIONAL_BYTES : null), value: null }
}

/** Turns records into the bytes of one file. */
export interface Encoder {
  /** The approximate memory used by the records that were added since the last `encode`. */
  readonly heldBytes: number
  /** When `heldBytes` reaches this size, `encode` should be called. */
  readonly blockBytes: number
  /** Whether the file can store the offsets of its records. Default: no. */
  readonly storesOffsets?: boolean
  /** Throws if the record does not fit. The returned function adds it, and must be called before the next record is prepared. */
  prepare(data: Data): () => void
  /** The bytes of what was added since the last call. */
  encode(): readonly Uint8Array[]
  /** The first bytes of the file. Called when they are to be sent, with the offsets of the records so far. */
  head?(offsets: string | null): readonly Uint8Array[]
  /** The last bytes of the file, with the offsets of all records. */
  end(offsets: string | null): readonly Uint8Array[]
}

/** A file format. */
export interface Format {
  /** The file extension, such as `.json.gz`. */
  readonly extension: string
  /** Whether a file has one schema, by which all of its records are written. */
  readonly hasSchema: boolean
  /** Whether each record must be a struct, as a row of a table. Default: no. */
  readonly needsStructs?: boolean
  /** Whether a whole record can be null, in a file of any schema. Default: no. */
  readonly storesNull?: boolean
  /** A new file. Its records all have this schema; null for records without one. */
  encoder(schema: Schema | null): Encoder
}
