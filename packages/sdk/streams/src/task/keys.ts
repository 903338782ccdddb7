import { asciiText } from '@millrace/client/internal'
import { type Format, type FormatContext, type ReaderSchema, text } from '@millrace/client'
import { SmallJson } from '../json/small-json.ts'
import { forState } from './state-format.ts'
import { asBytes } from './topic-limits.ts'

/**
 * Defines how a store's keys are encoded, and how they are looked up in memory. Two keys are equal if they have the
 * same `group` and the same `id`.
 */
export interface KeyCodec<K> {
  /**
   * Returns the first-level key for the in-memory lookup, such as a window's start time. `id` is the second level. Two
   * levels are used instead of one concatenated string, because V8 hashes an existing string much faster than a newly
   * built one.
   */
  group(key: K): string | number
  id(key: K): string | number
  encode(key: K, context: FormatContext): Uint8Array
  decode(bytes: Uint8Array, context: FormatContext): K
  /** Returns a variant of this codec that ignores the field order of object keys. */
  sorted(): KeyCodec<K>
  /** The schema of the record keys, if their format has one. */
  readonly schema: ReaderSchema | undefined
  /** Returns the part of a store key that is the key of a record. */
  recordKey(key: K): unknown
  /** An encoded key is the record's key in this format, followed by `suffixBytes` bytes. */
  readonly format: Format<unknown>
  readonly suffixBytes: number
}

/**
 * The store key of a window. It is encoded as the record key followed by the window start as a 64-bit integer, as in
 * Kafka's `TimeWindowedSerializer`.
 */
export interface WindowKey<K = unknown> {
  readonly key: K
  readonly start: number
}

/**
 * The store key of one part of a window whose data is split over several entries. The part number is appended to the
 * window key as a 32-bit integer, as in Kafka Streams' window stores.
 */
export interface PartKey<K = unknown> extends WindowKey<K> {
  readonly part: number
}

/** The store key of an event's ID. It is encoded as the record key followed by `id`, a hash of `ID_BYTES` bytes. */
export interface IdKey<K = unknown> {
  readonly key: K
  readonly id: string
}

export const ID_BYTES = 22

export function plainKeys<K>(given: Format<K>): KeyCodec<K> {
  const format = SmallJson.for(forState(given))
  return {
    group: () => 0,
    id: (key) => toKeyId(key, format),
    encode: (key, context) => format.encode(key, context),
    decode: (bytes, context) => format.decode(bytes, context),
    sorted: () => plainKeys(sortedFormat(format)),
    schema: format.readerSchema,
    recordKey: (key) => key,
    format,
    suffixBytes: 0,
  }
}

export function windowKeys<K>(given: Format<K>): KeyCodec<WindowKey<K>> {
  const format = SmallJson.for(forState(given))
  const encode = reusingBytes(format, (key, context: FormatContext) => format.encode(key, context))
  return {
    group: ({ start }) => start,
    id: ({ key }) => toKeyId(key, format),
    encode: ({ key, start }, context) => withNumbers(encode(key, context), start),
    decode: (bytes, context) => {
      const at = bytes.length - 8
      return { key: format.decode(bytes.subarray(0, at), context), start: readInt64(bytes, at) }
    },
    sorted: () => windowKeys(sortedFormat(format)),
    schema: format.readerSchema,
    recordKey: ({ key }) => key,
    format,
    suffixBytes: 8,
  }
}

export function partKeys<K>(given: Format<K>): KeyCodec<PartKey<K>> {
  const format = SmallJson.for(forState(given))
  // Adding to a list, or firing its timers, looks up the same part again and again.
  const last = { start: Number.NaN, part: 0, group: '' }
  return {
    group({ start, part }) {
      if (part === 0) return start
      if (start !== last.start || part !== last.part) last.group = `${start} ${part}`
      last.start = start
      last.part = part
      return last.group
    },
    id: ({ key }) => toKeyId(key, format),
    encode: ({ key, start, part }, context) => withNumbers(format.encode(key, context), start, part),
    decode: (bytes, context) => {
      const at = bytes.length - 12
      const key = format.decode(bytes.subarray(0, at), context)
      return { key, start: readInt64(bytes, at), part: Buffer.from(bytes).readInt32BE(at + 8) }
    },
    sorted: () => partKeys(sortedFormat(format)),
    schema: format.readerSchema,
    recordKey: ({ key }) => key,
    format,
    suffixBytes: 12,
  }
}

/** Returns the bytes that follow the record's key in an encoded `PartKey`. */
export function partSuffix(start: number, part: number): Uint8Array {
  return withNumbers(new Uint8Array(), start, part)
}

export function idKeys<K>(given: Format<K>): KeyCodec<IdKey<K>> {
  const format = SmallJson.for(forState(given))
  return {
    group: ({ key }) => toKeyId(key, format),
    id: ({ id }) => id,
    encode: ({ key, id }, context) => Buffer.concat([format.encode(key, context), Buffer.from(id, 'latin1')]),
    decode: (bytes, context) => ({
      key: format.decode(bytes.subarray(0, -ID_BYTES), context),
      id: latin1(bytes.subarray(-ID_BYTES)),
    }),
    sorted: () => idKeys(sortedFormat(format)),
    schema: format.readerSchema,
    recordKey: ({ key }) => key,
    format,
    suffixBytes: ID_BYTES,
  }
}

/**
 * Wraps a function that encodes keys, so that a run of equal keys is encoded once and shares its bytes. That applies
 * only to strings and numbers in a built-in format, whose bytes depend on nothing else.
 */
export function reusingBytes<K, B, C = void>(
  format: Format<K>,
  encode: (key: K, context: C) => B,
): (key: K, context: C) => B {
  if ((format as Format<unknown>) !== text && !(format instanceof SmallJson)) return encode
  let lastKey: unknown = Number.NaN
  let lastBytes: B
  return (key, context) => {
    if (typeof key !== 'string' && typeof key !== 'number') return encode(key, context)
    if (key !== lastKey) lastBytes = encode(key, context)
    lastKey = key
    return lastBytes
  }
}

/** A string for comparing keys of one format. Keys can contain bigints, which JSON lacks. */
export function keyText(key: unknown): string {
  if (Number.isFinite(key)) return `${key as number}`
  if (typeof key === 'string') return JSON.stringify(key)
  return JSON.stringify(key, (_, part: unknown) => (typeof part === 'bigint' ? `${part}n` : part))
}

/**
 * Returns the key with all object fields sorted by name. Class instances are left unchanged, because their format may
 * need their methods.
 */
export function withSortedFields<K>(key: K): K {
  if (typeof key !== 'object' || key === null) return key
  if (Array.isArray(key)) return key.map(withSortedFields) as K
  if (Object.getPrototypeOf(key) !== Object.prototype) return key
  const fields = Object.entries(key).map(([name, value]) => [name, withSortedFields<unknown>(value)] as const)
  return Object.fromEntries(fields.sort(([a], [b]) => (a < b ? -1 : 1))) as K
}

/** Returns the same JSON key with its fields in the order of a sample. Fields that the sample lacks come last. */
export function withFieldOrder<K>(key: K, sample: unknown): K {
  if (typeof key !== 'object' || key === null || typeof sample !== 'object' || sample === null) return key
  if (Array.isArray(key)) return key.map((part: unknown, at) => withFieldOrder(part, Reflect.get(sample, at))) as K
  const fields = Object.entries({ ...sample, ...key }).filter(([name]) => Object.hasOwn(key, name))
  return Object.fromEntries(fields.map(([name, part]) => [name, withFieldOrder(part, Reflect.get(sample, name))])) as K
}

/** Wraps a format so that keys that differ only in field order have the same bytes. */
export function sortedFormat<K>(format: Format<K>): Format<K> {
  return {
    readerSchema: format.readerSchema,
    encode: (key, context) => format.encode(withSortedFields(key), context),
    decode: (bytes, context) => format.decode(bytes, context),
  }
}

/** Converts bytes to a string for use as a map key. */
export function latin1(bytes: Uint8Array): string {
  // For a short key, a buffer would cost more than the conversion.
  if (bytes.length <= 12) return asciiText(bytes, 0, bytes.length)
  if (bytes.length <= 32) return Reflect.apply(String.fromCharCode, null, bytes) as string
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('latin1')
}

const NO_TOPIC: FormatContext = { topic: '', part: 'key' }

/**
 * Returns a key's ID for in-memory lookups. A string or number is its own ID. Any other key is identified by its
 * encoded bytes, with a prefix that keeps it from colliding with a string key.
 */
function toKeyId<K>(key: K, format: Format<K>): string | number {
  if (typeof key === 'number' && Math.abs(key) <= Number.MAX_SAFE_INTEGER) return key
  // JSON has one kind of number, so equal numbers and bigints are the same key.
  if (typeof key === 'bigint' && Number.isSafeInteger(Number(key)) && format instanceof SmallJson) return Number(key)
  if (typeof key === 'string') return key.charCodeAt(0) <= 1 ? `\u0001${key}` : key
  return `\u0000${latin1(asBytes(format.encode(key, NO_TOPIC)))}`
}

function withNumbers(key: Uint8Array, start: number, part?: number): Uint8Array {
  const bytes = Buffer.allocUnsafe(key.length + (part === undefined ? 8 : 12))
  bytes.set(key)
  // Writing two 32-bit halves is faster than using a bigint.
  bytes.writeInt32BE(Math.floor(start / HALF), key.length)
  bytes.writeInt32BE(start | 0, key.length + 4)
  if (part !== undefined) bytes.writeInt32BE(part, key.length + 8)
  return bytes
}

const HALF = 2 ** 32

function readInt64(bytes: Uint8Array, at: number): number {
  const { buffer, byteOffset, length } = bytes
  return Number(new DataView(buffer, byteOffset, length).getBigInt64(at))
}
