import type { Schema } from './schema.ts'

/** A value with its schema. If the schema is null, the value can be any JSON value. */
export interface Data {
  readonly schema: Schema | null
  readonly value: unknown
}

/**
 * A missing key, or a tombstone's value. Detect tombstones with {@link isTombstone} rather than `=== NOTHING`, because
 * the worker has its own copy of this object.
 */
export const NOTHING: Data = Object.freeze({ schema: null, value: null })

/** Whether a key, value or header is null, regardless of its schema and the schema's default. */
export function isNull({ value }: Data): boolean {
  return value === null || value === undefined
}

/**
 * Whether a record deletes its key, meaning that the record's value is null, with or without a schema. Every converter
 * writes such a record with a null value.
 */
export function isTombstone(record: { readonly value: Data }): boolean {
  return isNull(record.value)
}

/** A header of a record. A record can have several with the same key. */
export interface Header extends Data {
  readonly key: string
  /**
   * The header's raw bytes. Sinks receive them along with the converted value. If a source sets them, they bypass the
   * header converter.
   */
  readonly raw?: Uint8Array
}

/**
 * A JSON object that identifies either a source partition, such as a table, or an offset within that partition. The
 * order of the fields does not matter.
 */
export type SourceMap = Readonly<Record<string, string | number | bigint | boolean | null>>

/** How far a source partition was read. */
export interface SourcePosition {
  readonly sourcePartition: SourceMap
  readonly sourceOffset: SourceMap
  /**
   * Marks the end of a transaction in the source. With `transaction.boundary=connector`, it also ends the Kafka
   * transaction.
   */
  readonly endsTransaction?: boolean
}

/** A source partition that no longer exists, such as a deleted file. Its offset is deleted. */
export interface SourceRemoval {
  readonly sourcePartition: SourceMap
  readonly sourceOffset: null
  /** Marks the end of a transaction of the source, as in a {@link SourcePosition}. */
  readonly endsTransaction?: boolean
}

/** The header that gives the original location of a record copied from another system. */
export const COPIED_FROM = '__connect.copied.from'
/**
 * The header after {@link COPIED_FROM} that names the topic of the copy, unless a directory of the location has that
 * name. Records that are derived from a copy inherit its headers, and differ from it by their topic.
 */
export const COPIED_TO = '__connect.copied.to'

/**
 * A record that a source connector has read. After a restart, the connector gets the offset of the last written record
 * of each source partition.
 */
export interface SourceRecord extends SourcePosition {
  readonly topic: string
  /** The partition to write to. By default, it is chosen from the key. */
  readonly partition?: number
  /** The key of the record, which the key converter serializes. Default: none. */
  readonly key?: Data
  readonly value: Data
  /** The headers of the record, which the header converter serializes. Default: none. */
  readonly headers?: readonly Header[]
  /** The time of the record, in milliseconds since 1970. Default: the time of the write. */
  readonly timestamp?: number
  /**
   * Where the record was read from, such as the URL of an S3 directory. It becomes the {@link COPIED_FROM} header. Set
   * it if a sink may write to the same place, so that the sink can skip records that it has already stored.
   */
  readonly copiedFrom?: string
}

/** A partition of a topic. */
export interface TopicPartition {
  readonly topic: string
  readonly partition: number
}

/** A consumed record, as a sink connector receives it. */
export interface SinkRecord {
  /**
   * The topic name after the connector's transformations have been applied. Use it to choose the target table, index or
   * file.
   */
  readonly topic: string
  readonly partition: number
  readonly offset: number
  readonly timestamp: number
  readonly key: Data
  readonly value: Data
  readonly headers: readonly Header[]
  /**
   * The topic and partition that the record was read from. Use this for offsets, because transformations never change
   * it. All records of a partition share the same object, so it works as a `Map` key.
   */
  readonly source: TopicPartition
  /**
   * The epoch of the leader that wrote the record, if it is known. A redelivered record keeps its epoch, whereas a new
   * record at the offset of a lost one has another.
   */
  readonly leaderEpoch?: number | undefined
  /**
   * Whether this task has read, or its group had committed, another record at this offset, which an unclean leader
   * election has removed.
   */
  readonly reusesOffset?: boolean | undefined
}

/** The offset of the next record that a sink has not yet stored. */
export interface SinkOffset extends TopicPartition {
  readonly offset: number
}

/**
 * Debezium's placeholder for a large column value that the database did not send, because the update left that column
 * unchanged.
 */
const TEXT = '__debezium_unavailable_value'
const isDefaultPlaceholder = placeholderTest(TEXT)

/**
 * Whether a value is Debezium's "unavailable" placeholder, in which case a sink must leave the column unchanged. This
 * also recognizes the placeholder inside a field, list or map, or encoded as an array of bytes or bits. Those forms are
 * used for column types that cannot hold the text itself.
 */
export function isUnavailable(value: unknown): boolean {
  return isDefaultPlaceholder(value)
}

/** Creates `isUnavailable` for a source that uses another placeholder. */
export function placeholderTest(text: string): (value: unknown) => boolean {
  const bytes = Buffer.from(text)
  const bits = [...bytes].flatMap((byte) => Array.from({ length: 8 }, (_, bit) => ((byte >> (7 - bit)) & 1) === 1))
  // In schemaless JSON, the placeholder's bytes appear as Base64.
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
    if (value.length === bits.length) return value.every((bit, at) => bit === bits[at])
    return value.length === bytes.length && value.every((byte, at) => Number(byte) === bytes[at])
  }
}
