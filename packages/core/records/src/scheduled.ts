// The format of a record that waits in a schedule topic. The key is the schedule ID, and the headers say when and how
// to deliver the record. Any Kafka client can write such records, so the format must not change. It is documented in
// docs/develop/delayed-delivery.md.
import { durationText } from '@millrace/base'
import type { BatchRecord, RecordHeader } from './record-reader.ts'

export const DELIVERY_HEADER_PREFIX = 'millrace-deliver-'

/** The headers of a scheduled record. All values are text, except for `key`. */
export const DELIVERY_HEADERS = {
  /** The due time, in milliseconds since the Unix epoch. */
  at: 'millrace-deliver-at',
  /** An alternative to `at`: a delay in milliseconds, relative to the record's timestamp. */
  after: 'millrace-deliver-after',
  key: 'millrace-deliver-key',
  partition: 'millrace-deliver-partition',
  /** The hash function that maps the key to a partition at delivery time. */
  partitioner: 'millrace-deliver-partitioner',
  timestamp: 'millrace-deliver-timestamp',
  /**
   * Tells the scheduler to deliver a null value. The scheduled record cannot have a null value itself, because a
   * tombstone in the schedule topic cancels the delivery.
   */
  tombstone: 'millrace-deliver-tombstone',
} as const

export const MAX_DELAY_MS = 366 * 86_400_000
export const MAX_SCHEDULE_ID_BYTES = 255
/** The earliest plausible due time (in 1973). A smaller number must be a time in seconds, or a delay. */
const MIN_DUE_MS = 1e11

const KEY_HASHES = ['murmur2', 'crc32', 'kafkajs-legacy'] as const
type Field = keyof typeof DELIVERY_HEADERS
/**
 * The values of the delivery headers. The object always has the same shape, for speed: a scheduler reads millions of
 * records at startup.
 */
type Fields = Record<Field, Uint8Array | null>

const FIELDS = new Map(Object.entries(DELIVERY_HEADERS).map(([field, name]) => [name as string, field as Field]))
const NUMBERS: ReadonlySet<Field> = new Set(['at', 'after', 'partition', 'timestamp'])

/** A parsed record of a schedule topic: what to deliver, and when. */
export interface ScheduledRecord {
  readonly dueMs: number
  readonly key: Uint8Array | null
  readonly value: Uint8Array | null
  /** The headers to deliver, excluding the `millrace-deliver-*` headers. */
  readonly headers: readonly RecordHeader[]
  readonly partition: number | null
  readonly partitioner: (typeof KEY_HASHES)[number]
  /** The timestamp of the delivered record, or null to use the delivery time. */
  readonly timestamp: number | null
}

/** Parses a non-tombstone record of a schedule topic. Returns an error message if it is invalid. */
export function readScheduled(record: Omit<BatchRecord, 'offset'>): ScheduledRecord | string {
  const idBytes = record.key?.length ?? 0
  if (idBytes === 0 || idBytes > MAX_SCHEDULE_ID_BYTES)
    return `the schedule ID, which is the key of the record, must have 1 to ${MAX_SCHEDULE_ID_BYTES} bytes, not ${idBytes}`
  const fields: Fields = {
    at: null,
    after: null,
    key: null,
    partition: null,
    partitioner: null,
    timestamp: null,
    tombstone: null,
  }
  const headers: RecordHeader[] = []
  for (const header of record.headers) {
    const { key, value } = header
    const field = FIELDS.get(key)
    if (field === undefined && !key.startsWith(DELIVERY_HEADER_PREFIX)) headers.push(header)
    else if (field === undefined)
      return `header ${key.slice(0, 100)} is unknown; the names are ${[...FIELDS.keys()].join(', ')}`
    else if (fields[field] !== null) return `header ${key} occurs twice`
    else if (value === null) return `header ${key} has no value`
    else if (NUMBERS.has(field) && Number.isNaN(decimal(value))) return `header ${key} must have 1 to 15 decimal digits`
    else fields[field] = value
  }
  return fromFields(record, fields, headers)
}

function fromFields(
  record: Pick<BatchRecord, 'timestamp' | 'value'>,
  { at, after, key, partition, partitioner: hash, timestamp, tombstone }: Fields,
  headers: readonly RecordHeader[],
): ScheduledRecord | string {
  if ((at === null) === (after === null))
    return `it needs exactly one of the headers ${DELIVERY_HEADERS.at} and ${DELIVERY_HEADERS.after}`
  const dueMs = at === null ? record.timestamp + decimal(after as Uint8Array) : decimal(at)
  if (dueMs < MIN_DUE_MS) return `the due time ${dueMs} is before 1973; use milliseconds since the Unix epoch`
  const partitioner = hash === null ? 'murmur2' : KEY_HASHES.find((name) => name === ascii(hash))
  if (partitioner === undefined) return `header ${DELIVERY_HEADERS.partitioner} must be one of ${KEY_HASHES.join(', ')}`
  if (tombstone !== null && ascii(tombstone) !== 'true') return `header ${DELIVERY_HEADERS.tombstone} must be "true"`
  return {
    dueMs,
    key,
    value: tombstone === null ? record.value : null,
    headers,
    partition: partition === null ? null : decimal(partition),
    partitioner,
    timestamp: timestamp === null ? null : decimal(timestamp),
  }
}

/** The limits that a target topic places on records. Omitted limits are not checked. */
export interface DeliveryLimits {
  readonly partitions: number
  readonly isCompacted?: boolean
  readonly timestampBeforeMaxMs?: number
  readonly timestampAfterMaxMs?: number
}

/** The target topic's limits at the time when a record is scheduled. */
export interface ScheduleLimits extends DeliveryLimits {
  readonly nowMs: number
}

/** Why a record cannot be scheduled; null if it can. */
export function scheduleProblem(record: Omit<BatchRecord, 'offset'>, limits: ScheduleLimits): string | null {
  const scheduled = readScheduled(record)
  if (typeof scheduled === 'string') return scheduled
  const { dueMs } = scheduled
  const delayMs = dueMs - Math.max(limits.nowMs, record.timestamp)
  if (delayMs > MAX_DELAY_MS)
    return `the delay is ${durationText(delayMs)}, but at most ${durationText(MAX_DELAY_MS)} are allowed`
  return deliveryProblem(scheduled, limits, Math.max(dueMs, limits.nowMs))
}

/** Returns why the target topic would reject the record now, or null if it would accept it. The size is not checked. */
export function deliveryProblem(
  { key, partition, timestamp }: ScheduledRecord,
  limits: DeliveryLimits,
  atMs: number,
): string | null {
  const { partitions, isCompacted = false, timestampBeforeMaxMs = Infinity, timestampAfterMaxMs = Infinity } = limits
  if (key === null && isCompacted) return 'the topic is compacted, and the record has no key'
  if (partition !== null && partition >= partitions)
    return `the topic has no partition ${partition}, only 0 to ${partitions - 1}`
  const ageMs = atMs - (timestamp ?? atMs)
  if (ageMs > timestampBeforeMaxMs) return 'its timestamp is older than message.timestamp.before.max.ms allows'
  return -ageMs > timestampAfterMaxMs ? 'its timestamp is later than message.timestamp.after.max.ms allows' : null
}

/** Parses 1 to 15 decimal digits. Returns NaN for anything else. */
function decimal(bytes: Uint8Array): number {
  let value = bytes.length === 0 || bytes.length > 15 ? Number.NaN : 0
  for (const byte of bytes) value = byte >= 0x30 && byte <= 0x39 ? value * 10 + byte - 0x30 : Number.NaN
  return value
}

function ascii(bytes: Uint8Array): string {
  return String.fromCharCode(...bytes.subarray(0, 32))
}
