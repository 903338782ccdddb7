/** The type of keys, values and headers. Strings are sent as UTF-8. */
export type Data = string | Uint8Array

/** A header of a record. A record can have several headers with the same key. */
export interface RecordHeader {
  readonly key: string
  readonly value: Uint8Array | null
}

/** The headers of a record to send: an object, or a list if a key occurs several times. */
export type ProducerHeaders =
  | Readonly<Record<string, Data | null>>
  | readonly { readonly key: string; readonly value: Data | null }[]

/**
 * A record to send. On a compacted topic a null value is a tombstone. The bytes are copied when `send` accepts the
 * record. The types of key and value are those of the producer's formats.
 */
export interface ProducerRecord<K = Data, V = Data> {
  readonly topic: string
  /** The key. By default, records with the same key go to the same partition, and so keep their order. */
  readonly key?: K | null
  readonly value: V | null
  /** Named metadata that travels with the record, such as a correlation ID. Default: none. */
  readonly headers?: ProducerHeaders
  /** The partition to write to, counted from 0. Default: the `partitioner` of the producer chooses it. */
  readonly partition?: number
  /** Milliseconds since the Unix epoch. Default: now, or the time of the delivery for a scheduled record. */
  readonly timestamp?: number
  /**
   * Schedules the record: it is written to `topic` at this time, at most 366 days from now. A number is in milliseconds
   * since the Unix epoch.
   */
  readonly deliverAt?: Date | number | undefined
  /** Schedules the record: it is written to `topic` after this delay, such as `'30m'`. */
  readonly deliverAfter?: Duration | undefined
  /**
   * An ID for a scheduled record, of up to 255 bytes. Scheduling another record with the same topic and ID replaces
   * this record. Pass the ID to `cancel` to remove the record.
   */
  readonly scheduleId?: string | undefined
}

/** A duration in milliseconds, or with a unit, such as `90s`, `10m`, `12h` or `7d`. */
export type Duration = number | `${number}${'ms' | 's' | 'm' | 'h' | 'd'}`

/** Identifies a scheduled record to cancel. */
export interface Cancellation {
  readonly topic: string
  readonly scheduleId: string
}

/** The position of a written record. For a scheduled record, this is its position in the schedule topic. */
export interface SentRecord {
  readonly topic: string
  readonly partition: number
  /** The record's offset. It is -1 with acks 0, or if the broker wrote the record but no longer knows its offset. */
  readonly offset: number
  /**
   * The record's timestamp, or the time when the broker appended it if the topic has
   * `message.timestamp.type=LogAppendTime`.
   */
  readonly timestamp: number
}

/**
 * A record that was read. Key, value and headers are views of the fetched bytes: copy them if they are kept for long.
 */
export interface ConsumedRecord<K = Uint8Array, V = Uint8Array> {
  readonly topic: string
  readonly partition: number
  readonly offset: number
  /** Milliseconds since the Unix epoch. */
  readonly timestamp: number
  readonly key: K | null
  readonly value: V | null
  readonly headers: readonly RecordHeader[]
}

export function isData(value: unknown): value is Data {
  return typeof value === 'string' || value instanceof Uint8Array
}

export function isHeaderList(headers: ProducerHeaders): headers is Extract<ProducerHeaders, readonly unknown[]> {
  return Array.isArray(headers)
}

const NO_ENTRIES = [] as const

/** Converts both forms of headers into a list. */
export function headerEntries(headers: ProducerHeaders): readonly (readonly [string, Data | null])[] {
  if (!isHeaderList(headers)) return Object.entries(headers)
  return headers.length === 0 ? NO_ENTRIES : headers.map(({ key, value }) => [key, value])
}
