import type { RecordHeader } from '@millrace/client'

/**
 * The limits that a topic puts on records. A task checks each output record against them as soon as the record is
 * created. If the broker rejected the record at commit time instead, the task could not tell which input had produced
 * it.
 */
export interface TopicLimits {
  /** The maximum size of a batch. */
  readonly maxBytes: number
  readonly isCompacted: boolean
  /** How far a timestamp may lie in the past (`beforeMs`) and in the future (`afterMs`). */
  readonly beforeMs: number
  readonly afterMs: number
  /** Timestamps that the broker has rejected although the limits allow them. */
  readonly refusedTimes?: ReadonlySet<number>
}

/** No topic limits apply, apart from the maximum request size. */
export const NO_LIMITS: TopicLimits = { maxBytes: 100e6, isCompacted: false, beforeMs: Infinity, afterMs: Infinity }

/** The largest supported timestamp. Batches store timestamps as deltas, and larger deltas would lose precision. */
const LAST_TIMESTAMP = 2 ** 52

/** Thrown for a record that its topic would reject. */
export class RefusedError extends RangeError {}

export interface RecordContent {
  readonly key: Uint8Array | null
  readonly value: Uint8Array | null
  readonly headers: readonly RecordHeader[]
  readonly timestamp: number
}

/** Converts a time to a valid record timestamp, which is a non-negative integer. */
export function toTimestamp(time: number): number {
  return Math.max(0, Math.floor(time))
}

/** Returns the reason why a topic would reject a record at the time `now`, or null if the record is acceptable. */
export function rejectionReason(limits: TopicLimits, record: RecordContent, now: number): string | null {
  if (limits.isCompacted && record.key === null) return 'has no key, and the topic is compacted (cleanup.policy)'
  const problem = timeRefusal(limits, record.timestamp, now)
  return problem ?? (batchBytesBound(record) <= limits.maxBytes ? null : sizeRefusal(limits, batchBytes(record)))
}

/** An upper bound of `batchBytes`, which is much faster to compute. */
function batchBytesBound({ key, value, headers }: RecordContent): number {
  let bytes = BATCH_HEADER_BYTES + 3 + 4 * MAX_LENGTH_BYTES + (key?.length ?? 0) + (value?.length ?? 0)
  // An iterator over a frozen array is slow, even if the array is empty.
  for (let at = 0; at < headers.length; at++) {
    const header = headers[at] as RecordHeader
    bytes += 2 * MAX_LENGTH_BYTES + 3 * header.key.length + (header.value?.length ?? 0)
  }
  return bytes
}

export function timeRefusal(limits: TopicLimits, time: number, now: number): string | null {
  const timestamp = toTimestamp(time)
  if (timestamp > LAST_TIMESTAMP) return `has the timestamp ${timestamp}, which is too far ahead for a record`
  if (timestamp > now + limits.afterMs)
    return `has the timestamp ${timestamp}, more than ${limits.afterMs} ms after the clock of this machine (message.timestamp.after.max.ms)`
  if (timestamp < now - limits.beforeMs)
    return `has the timestamp ${timestamp}, more than ${limits.beforeMs} ms before the clock of this machine (message.timestamp.before.max.ms)`
  if (limits.refusedTimes?.has(timestamp) !== true) return null
  return `has the timestamp ${timestamp}, which the topic has rejected (message.timestamp.before.max.ms or message.timestamp.after.max.ms)`
}

export function sizeRefusal({ maxBytes }: TopicLimits, bytes: number): string | null {
  return bytes <= maxBytes ? null : `has ${bytes} bytes, and its topic accepts at most ${maxBytes} (max.message.bytes)`
}

/**
 * The maximum overhead of a record in an internal topic, in bytes. It covers the batch header, and the framing of the
 * record headers for the event time and the old value.
 */
export const INTERNAL_BYTES = 150

const BATCH_HEADER_BYTES = 61
const MAX_LENGTH_BYTES = 5

/** The size of a batch that has only this record. */
export function batchBytes({ key, value, headers }: Omit<RecordContent, 'timestamp'>): number {
  // The attributes, the timestamp and the offset have a byte each.
  let bytes = 3 + withLength(key?.length ?? 0) + withLength(value?.length ?? 0) + lengthBytes(headers.length)
  for (const header of headers)
    bytes += withLength(Buffer.byteLength(header.key)) + withLength(header.value?.length ?? 0)
  return BATCH_HEADER_BYTES + withLength(bytes)
}

function withLength(bytes: number): number {
  return lengthBytes(bytes) + bytes
}

/** Returns the size of a length encoded as a signed varint. */
function lengthBytes(length: number): number {
  return Math.ceil((33 - Math.clz32(length)) / 7)
}

/**
 * The header that carries a record's event time when an internal topic would not accept it as a timestamp. It is always
 * the first header.
 */
const OWN_TIME = 'millrace-early'

/**
 * Prepares a record for an internal topic. If the topic would reject its timestamp, the event time moves into a header.
 */
export function withAnyTime<R extends RecordContent>(record: R, limits: TopicLimits, now: number): R {
  const { timestamp: time, headers } = record
  const isRefused = timeRefusal(limits, time, now) !== null
  if (!isRefused && time >= 0) return record
  const header = { key: OWN_TIME, value: Buffer.from(String(time)) }
  return { ...record, timestamp: isRefused ? now : 0, headers: [header, ...headers] }
}

/** The event time and the headers that a record had before `withAnyTime`. */
export function ownTime(
  record: Pick<RecordContent, 'timestamp' | 'headers'>,
): Pick<RecordContent, 'timestamp' | 'headers'> {
  const first = record.headers.length === 0 ? undefined : record.headers[0]
  if (first?.key !== OWN_TIME) return record
  return { timestamp: Number(Buffer.from(first.value ?? '0').toString()), headers: record.headers.slice(1) }
}

/** Validates the output of a format, which may be user-defined. */
export function asBytes(encoded: unknown): Uint8Array {
  if (encoded instanceof Uint8Array) return encoded
  if (typeof encoded === 'string') return Buffer.from(encoded)
  throw new TypeError(`a format must encode to bytes, not to ${encoded === null ? 'null' : typeof encoded}`)
}
