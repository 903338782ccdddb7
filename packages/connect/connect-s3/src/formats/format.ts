import { type Data, OPTIONAL_BYTES, type Schema } from '@millrace/connect'

/**
 * Returns the data to store for a null key or value. If the format needs a schema and the record has none, this uses a
 * nullable `bytes` schema.
 */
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
  /**
   * Validates a record, and returns a function that adds it to the file. Throws if the record does not fit the format.
   * Call the returned function before preparing the next record.
   */
  prepare(data: Data): () => void
  /** Encodes the records that were added since the last call. */
  encode(): readonly Uint8Array[]
  /**
   * Returns the file header. Called just before the header is uploaded, with the offsets of the records added so far.
   */
  head?(offsets: string | null): readonly Uint8Array[]
  /** Returns the last bytes of the file. `offsets` has the offsets of all records in the file. */
  end(offsets: string | null): readonly Uint8Array[]
}

/** A file format. */
export interface Format {
  /** The file extension, such as `.json.gz`. */
  readonly extension: string
  /** Whether all records in a file must share one schema. */
  readonly hasSchema: boolean
  /** Whether each record must be a struct, as a row of a table. Default: no. */
  readonly needsStructs?: boolean
  /** Whether the format can store a null record, whatever the file's schema. Default: no. */
  readonly storesNull?: boolean
  /** Creates the encoder for a new file whose records all have this schema. Pass null for schemaless records. */
  encoder(schema: Schema | null): Encoder
}
