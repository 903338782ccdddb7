import { type argument, errorMessage } from '@millrace/base'
import type { ConsumedRecord, RecordHeader } from './record.ts'

/** The context of a key or a value, from which a schema registry derives its subject. */
export interface FormatContext {
  readonly topic: string
  readonly part: 'key' | 'value'
  /** The headers of a record that is decoded, if it has any. One of them may identify its schema. */
  readonly headers?: readonly RecordHeader[]
}

/**
 * Serializes and deserializes a key or a value. Null stays null: it is a tombstone, or no key. A format that has to load something
 * first, such as a schema, has `prepareEncode` and `prepareDecode`: they return a promise to wait for, or undefined when nothing is missing. A
 * consumer retries a `prepareDecode` that rejects, unless the error's `retriable` is false: then the record cannot be decoded. The partition waits meanwhile,
 * and others continue. What was loaded must be cached, because the record is then prepared again.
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
  /** The headers in which other producers describe the bytes of a key or value. They would be wrong for new bytes, so a producer with this format drops them. */
  readonly describedBy?: { readonly key: string; readonly value: string }
  /** The schema to which `decode` resolves all records. Streams uses it for values that it has stored. */
  readonly readerSchema?: ReaderSchema | undefined
}

/** Lets a program that stores decoded values follow a change of the schema. */
export interface ReaderSchema {
  /** A short string that changes whenever `decode` may return another value for the same bytes. */
  readonly id: string
  /** Loads what `resolve` needs. */
  load(context: FormatContext): Promise<void>
  /** Adds the fields that a value lacks because it was decoded with an earlier schema. It may mutate the value. */
  resolve(value: unknown): unknown
}

export const ENCODER: argument.Validator = {
  expected: 'a format, such as json() or text',
  fits: (value) => typeof (value as Partial<Format<unknown>> | null)?.encode === 'function',
}

export const DECODER: argument.Validator = {
  expected: 'a format, such as json() or text',
  fits: (value) => typeof (value as Partial<Format<unknown>> | null)?.decode === 'function',
}

/** A format that is the same in all topics. */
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

/** A single instance for all types, so that callers can recognise it. */
const JSON_FORMAT: PlainFormat<unknown> = {
  encode: (value) => text.encode(JSON.stringify(value)),
  decode: (bytes) => JSON.parse(text.decode(bytes)),
}

/** Returns the format for JSON in UTF-8. `T` is what the application expects; it is not validated. */
export function json<T = unknown>(): PlainFormat<T> {
  return JSON_FORMAT as PlainFormat<T>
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

/** For ASCII up to this length, as in most keys, a loop is faster than a call into Node. */
const SHORT_TEXT = 12

function decodeText(bytes: Uint8Array): string {
  if (!(bytes instanceof Uint8Array) || bytes.length > SHORT_TEXT) return STRICT_UTF8.decode(bytes)
  let decoded = ''
  for (const byte of bytes) {
    if (byte >= 0x80) return STRICT_UTF8.decode(bytes)
    decoded += String.fromCharCode(byte)
  }
  return decoded
}
