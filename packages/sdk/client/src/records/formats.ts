import type { argument } from '@millrace/base'
import type { ConsumedRecord, RecordHeader } from './record.ts'

/** The place of a key or a value: a schema registry finds its schema by it. */
export interface FormatContext {
  readonly topic: string
  readonly part: 'key' | 'value'
  /** The headers of a record that is decoded, if it has any. One of them may name its schema. */
  readonly headers?: readonly RecordHeader[]
}

/**
 * How a key or a value becomes bytes, and bytes become it. Null stays null: it is a tombstone, or no key. A format that has to load something
 * first, such as a schema, has `prepareEncode` and `prepareDecode`: they return a promise to wait for, or undefined when nothing is missing. A
 * consumer repeats a `prepareDecode` that rejects, unless the error's `retriable` is false: then the record cannot be decoded. The partition waits meanwhile,
 * and others go on. What has been loaded must be kept, because the record is prepared again then.
 */
export interface Format<T> {
  encode(value: T, context: FormatContext): Uint8Array
  /** Throws for bytes that are not of this format. */
  decode(bytes: Uint8Array, context: FormatContext): T
  prepareEncode?(value: T, context: FormatContext): Promise<void> | undefined
  prepareDecode?(bytes: Uint8Array, context: FormatContext): Promise<void> | undefined
  /** The headers in which other producers describe the bytes of a key or value. They would be wrong for new bytes, so a producer with this format drops them. */
  readonly describedBy?: { readonly key: string; readonly value: string }
}

export const ENCODER: argument.Kind = {
  expected: 'a format, such as json() or text',
  fits: (value) => typeof (value as Partial<Format<unknown>> | null)?.encode === 'function',
}

export const DECODER: argument.Kind = {
  expected: 'a format, such as json() or text',
  fits: (value) => typeof (value as Partial<Format<unknown>> | null)?.decode === 'function',
}

/** A format that is the same in all topics. */
export interface PlainFormat<T> extends Format<T> {
  encode(value: T): Uint8Array
  decode(bytes: Uint8Array): T
}

/** UTF-8. Bytes that are not make an error, where a lenient reader would change them. */
export const text: PlainFormat<string> = {
  encode: (value) => Buffer.from(value),
  decode: (bytes) => new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(bytes),
}

/** One for all types, so that a program can recognise it. */
const JSON_FORMAT: PlainFormat<unknown> = {
  encode: (value) => text.encode(JSON.stringify(value)),
  decode: (bytes) => JSON.parse(text.decode(bytes)),
}

/** JSON in UTF-8. The type is what the program expects; nothing checks it. */
export function json<T = unknown>(): PlainFormat<T> {
  return JSON_FORMAT as PlainFormat<T>
}

export interface RecordFormats<K, V> {
  /** Default: bytes. */
  readonly key?: Format<K>
  /** Default: bytes. */
  readonly value?: Format<V>
}

/** A key or value could not be decoded. */
export class DecodingError extends Error {
  override readonly name = 'DecodingError'
  readonly retriable = false
  readonly fix =
    'Read the record without a format to see its bytes, or give `onUndecodable` to handle such records apart.'
  readonly record: ConsumedRecord

  constructor(record: ConsumedRecord, part: 'key' | 'value', cause: unknown) {
    const { topic, partition, offset } = record
    super(
      `topic ${topic} partition ${partition} offset ${offset}: the ${part} cannot be decoded: ${cause instanceof Error ? cause.message : String(cause)}`,
      { cause },
    )
    this.record = record
  }
}
