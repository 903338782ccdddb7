import type { Schema } from './schema.ts'

/** A value with its schema. Without a schema (null) it is whatever JSON can hold. */
export interface Data {
  readonly schema: Schema | null
  readonly value: unknown
}

/** No key, or the value of a tombstone. Use {@link isTombstone} to detect one: the worker has its own copy of this object. */
export const NOTHING: Data = Object.freeze({ schema: null, value: null })

/** Whether a key, a value or a header is null. Its schema makes no difference, and neither does a default in it. */
export function isNull({ value }: Data): boolean {
  return value === null || value === undefined
}

/** Whether a record deletes its key: its value is null, with or without a schema. Every converter writes it as a null value. */
export function isTombstone(record: { readonly value: Data }): boolean {
  return isNull(record.value)
}

/** A header of a record. A record can have several with the same key. */
export interface Header extends Data {
  readonly key: string
  /** The bytes in the topic. A sink gets them besides the converted value. If a source sets them, they are written without the header converter. */
  readonly raw?: Uint8Array
}

/** A JSON object that identifies a source partition, such as a table, or an offset in it. The order of its fields makes no difference. */
export type SourceMap = Readonly<Record<string, string | number | bigint | boolean | null>>

/** How far a source partition was read. */
export interface SourcePosition {
  readonly sourcePartition: SourceMap
  readonly sourceOffset: SourceMap
  /** A transaction of the source ends here. With `transaction.boundary=connector` the transaction in the topics ends here, too. */
  readonly endsTransaction?: boolean
}

/** A source partition that no longer exists, such as a deleted file. Its offset is deleted. */
export interface SourceRemoval {
  readonly sourcePartition: SourceMap
  readonly sourceOffset: null
  /** Marks the end of a transaction of the source, as in a {@link SourcePosition}. */
  readonly endsTransaction?: boolean
}

/** The header of records that were copied from another system, with their location there. */
export const COPIED_FROM = '__connect.copied.from'

/** A record that a source connector has read. After a restart the connector gets the last offset of each source partition whose records are in the topic. */
export interface SourceRecord extends SourcePosition {
  readonly topic: string
  /** The partition of the topic to write to. Default: the key decides. */
  readonly partition?: number
  /** The key of the record, which the key converter serializes. Default: none. */
  readonly key?: Data
  readonly value: Data
  /** The headers of the record, which the header converter serializes. Default: none. */
  readonly headers?: readonly Header[]
  /** The time of the record, in milliseconds since 1970. Default: the time of the write. */
  readonly timestamp?: number
  /** Where sinks may have stored the record. It is written as the header {@link COPIED_FROM}, by which a sink skips records from its own location. */
  readonly copiedFrom?: string
}

/** A partition of a topic. */
export interface TopicPartition {
  readonly topic: string
  readonly partition: number
}

/** A record of a topic for a sink connector. */
export interface SinkRecord {
  /** The topic after the transformations of the connector. It determines the table, index or file. */
  readonly topic: string
  readonly partition: number
  readonly offset: number
  readonly timestamp: number
  readonly key: Data
  readonly value: Data
  readonly headers: readonly Header[]
  /** Where the record was read. Use it for offsets, because transformations do not change it. Records of one partition share the object, so that it can be the key of a `Map`. */
  readonly source: TopicPartition
}

/** The offset of the next record that a sink has not yet stored. */
export interface SinkOffset extends TopicPartition {
  readonly offset: number
}

/** Debezium's placeholder for a large value that the database did not send, because the change did not touch it. */
const TEXT = '__debezium_unavailable_value'
const isDefaultPlaceholder = placeholderTest(TEXT)

/**
 * Whether a change event lacks the value of this column, so that a sink must leave it unchanged. Where the type of the column cannot hold Debezium's
 * placeholder, it is in a part of the value: in a field, a list or a map, or as the numbers of its bytes, or as its bits.
 */
export function isUnavailable(value: unknown): boolean {
  return isDefaultPlaceholder(value)
}

/** Creates `isUnavailable` for a source that uses another placeholder. */
export function placeholderTest(text: string): (value: unknown) => boolean {
  const bytes = Buffer.from(text)
  const bits = [...bytes].flatMap((byte) => Array.from({ length: 8 }, (_, bit) => ((byte >> (7 - bit)) & 1) === 1))
  // The bytes in JSON without a schema.
  const base64 = bytes.toString('base64')
  const isMarker = (value: unknown): boolean => {
    if (typeof value === 'string') return value === text || value === base64
    return value instanceof Uint8Array && value.length === bytes.length && bytes.equals(value)
  }
  return function isPlaceholder(value: unknown): boolean {
    if (typeof value !== 'object' || value === null || value instanceof Uint8Array) return isMarker(value)
    if (value instanceof Map) return value.size === 1 && value.has(text)
    if (!Array.isArray(value)) return Object.values(value).some(isMarker)
    if (value.length === 1) return isPlaceholder(value[0])
    if (value.length === bits.length) return value.every((one, at) => one === bits[at])
    return value.length === bytes.length && value.every((one, at) => Number(one) === bytes[at])
  }
}
