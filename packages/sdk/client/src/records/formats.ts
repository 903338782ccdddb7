import { asciiText } from '@millrace/codec'
import { type argument, errorMessage } from '@millrace/base'
import { parseExactly, stringifyExactly } from './exact-json.ts'
import type { ConsumedRecord, RecordHeader } from './record.ts'

/** Tells a format where a key or value belongs. Schema registry formats derive the subject name from this context. */
export interface FormatContext {
  readonly topic: string
  readonly part: 'key' | 'value'
  /** The headers of the record being decoded, if any. A header may identify the record's schema. */
  readonly headers?: readonly RecordHeader[]
  /**
   * Whether another version of the reading application wrote the record. A field that the writer's schema has renamed
   * is then read under its former name, which the writer's aliases give. Default false.
   */
  readonly isOwn?: boolean
}

/**
 * Serializes and deserializes a key or a value. Null (a tombstone or a missing key) is passed through unchanged.
 *
 * A format that must first load something, such as a schema, implements `prepareEncode` and `prepareDecode`. These
 * methods return a promise, or undefined if nothing is missing. They must cache what they load, because they are called
 * again for the same record.
 *
 * If `prepareDecode` rejects, the consumer retries the call while other partitions continue. If the error has
 * `retriable: false`, the consumer treats the record as undecodable instead.
 */
export interface Format<T> {
  /** Returns the bytes of a key or value. If it throws, the send fails with `EncodingError`. */
  encode(value: T, context: FormatContext): Uint8Array
  /** Returns the key or value that the bytes stand for. Throws for bytes that are not of this format. */
  decode(bytes: Uint8Array, context: FormatContext): T
  /** Loads what `encode` needs for this value, such as a schema. Returns undefined if nothing is missing. */
  prepareEncode?(value: T, context: FormatContext): Promise<void> | undefined
  /** Loads what `decode` needs for these bytes, such as a schema. Returns undefined if nothing is missing. */
  prepareDecode?(bytes: Uint8Array, context: FormatContext): Promise<void> | undefined
  /**
   * The names of the headers in which other producers store details of a key's or value's encoding. A producer with
   * this format removes these headers from the records that it sends, because they would not match the newly encoded
   * bytes.
   */
  readonly describedBy?: { readonly key: string; readonly value: string }
  /**
   * The schema that all decoded values conform to, whichever schema they were written with. Streams applications use it
   * to upgrade stored values.
   */
  readonly readerSchema?: ReaderSchema | undefined
  /**
   * Set if the bytes begin with the ID of their schema, so that equal keys can have different bytes. Stream
   * applications use it to bring such keys together.
   */
  readonly schemaIds?: {
    /** Returns the ID in these bytes, or null if they have none. */
    of(bytes: Uint8Array, context: FormatContext): number | null
    /** Loads the function that encodes a value with the schema of this ID. It registers nothing. */
    encoder(id: number, context: FormatContext): Promise<(value: unknown) => Uint8Array>
  }
}

/** After a schema change, lets an application upgrade the values that it decoded and stored earlier. */
export interface ReaderSchema {
  /** A short version identifier. It changes whenever the same bytes may decode to a different value than before. */
  readonly id: string
  /** Loads what `resolve` needs. */
  load(context: FormatContext): Promise<void>
  /** Adds the fields that a value lacks because it was decoded with an earlier schema. It may mutate the value. */
  resolve(value: unknown, options?: ConversionOptions): unknown
  /** The complete schema as text, once it is loaded. An application keeps it for the `converter` of later schemas. */
  readonly definition?: string | undefined
  /**
   * Returns the converter for values that were decoded with the schema of another `definition`. `history` has the
   * definitions of all versions, whose aliases show which fields were renamed. Call `load` first.
   */
  converter?(definition: string, history?: readonly string[]): SchemaConverter
}

export interface ConversionOptions {
  /**
   * Whether the value keeps the fields that the reader schema lacks, so that they survive a rollback. They do not keep
   * the value, or a copy made with `...`, from being encoded.
   */
  readonly keepsRemoved?: boolean
}

/** Converts decoded values from one schema to another, as their records would be converted. */
export interface SchemaConverter {
  /** Whether the two schemas alone show that `convert` accepts every value. */
  readonly isTotal: boolean
  /** Returns the value in the form of the reader schema. Throws if that schema cannot represent it. */
  convert(value: unknown, options?: ConversionOptions): unknown
  /** Whether the value matches the schema of its writer, and still has all of its fields after `convert`. */
  keepsFields(value: unknown): boolean
}

export const ENCODER: argument.Validator = {
  expected: 'a format, such as json() or text',
  fits: (value) => typeof (value as Partial<Format<unknown>> | null)?.encode === 'function',
}

export const DECODER: argument.Validator = {
  expected: 'a format, such as json() or text',
  fits: (value) => typeof (value as Partial<Format<unknown>> | null)?.decode === 'function',
}

/** A format whose encoding does not depend on the topic. */
export interface PlainFormat<T> extends Format<T> {
  /** Returns the bytes of a key or value. */
  encode(value: T): Uint8Array
  /** Returns the key or value that the bytes stand for. Throws for bytes that are not of this format. */
  decode(bytes: Uint8Array): T
}

/** The format for strings, as UTF-8. Invalid bytes cause an error instead of being replaced. */
export const text: PlainFormat<string> = {
  encode: (value) => Buffer.from(value),
  decode: decodeText,
}

/** The format that `json()` returns for every type, so that callers can recognize it by identity. */
const JSON_FORMAT: PlainFormat<unknown> = {
  encode: (value) => text.encode(stringifyExactly(value)),
  decode: (bytes) => parseExactly(text.decode(bytes), bytes),
}

const LOSSY_JSON_FORMAT: PlainFormat<unknown> = {
  encode: (value) => text.encode(JSON.stringify(value)),
  decode: (bytes) => JSON.parse(text.decode(bytes)),
}

/**
 * Returns the format for JSON in UTF-8. `T` is what the application expects; it is not validated.
 *
 * A bigint is written as an integer, and an integer whose digits a number would change is read as a bigint. Encoding
 * throws for a value that JSON would lose, such as a `Map`, a `Set` or `NaN`. With `lossy`, the format is plain
 * `JSON.stringify` and `JSON.parse`.
 */
export function json<T = unknown>(options?: {
  /** Rounds large integers, and writes what JSON lacks as `JSON.stringify` does. Default false. */
  readonly lossy?: boolean
}): PlainFormat<T> {
  return (options?.lossy === true ? LOSSY_JSON_FORMAT : JSON_FORMAT) as PlainFormat<T>
}

export interface RecordFormats<K, V> {
  /** The format that encodes and decodes keys, such as `text`. Default: bytes, and producers accept strings too. */
  readonly key?: Format<K>
  /**
   * The format that encodes and decodes values, such as `json<Order>()`. Default: bytes, and producers accept strings
   * too.
   */
  readonly value?: Format<V>
}

/** A key or value could not be decoded. */
export class DecodingError extends Error {
  override readonly name = 'DecodingError'
  readonly retriable = false
  readonly fix =
    'Read the record without a format to see its bytes, or set `onUndecodable` to handle such records separately.'
  readonly record: ConsumedRecord
  readonly part: 'key' | 'value'

  constructor(record: ConsumedRecord, part: 'key' | 'value', cause: unknown) {
    const { topic, partition, offset } = record
    super(
      `topic ${topic} partition ${partition} offset ${offset}: the ${part} cannot be decoded: ${errorMessage(cause)}`,
      { cause },
    )
    this.record = record
    this.part = part
  }
}

const STRICT_UTF8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true })

/**
 * The maximum length of an ASCII string that is converted in a JavaScript loop. For short strings, such as keys, a loop
 * is faster than a native call.
 */
const SHORT_TEXT = 12

function decodeText(bytes: Uint8Array): string {
  if (!(bytes instanceof Uint8Array) || bytes.length > SHORT_TEXT) return STRICT_UTF8.decode(bytes)
  for (let at = 0; at < bytes.length; at++) if ((bytes[at] as number) >= 0x80) return STRICT_UTF8.decode(bytes)
  return asciiText(bytes, 0, bytes.length)
}
