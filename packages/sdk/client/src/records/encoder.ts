import { argument, errorMessage, isRetriable } from '@millrace/base'
import { ClientError } from '../errors.ts'
import type { Format, FormatContext, RecordFormats } from './formats.ts'
import { checkLimits } from './record-checks.ts'
import { type Data, headerEntries, isData, type ProducerHeaders, type ProducerRecord } from './record.ts'
import { type Snapshot, snapshot } from './snapshot.ts'

/** A format could not encode a key or a value. The record was not sent. */
export class EncodingError extends ClientError {
  override readonly name = 'EncodingError'
  readonly topic: string
  readonly part: 'key' | 'value'
  /** Whether `cause` is a retriable error, such as a schema registry that cannot be reached. */
  readonly retriable: boolean
  readonly fix: string

  constructor({ topic, part }: FormatContext, cause: unknown) {
    super(`topic ${topic}: the ${part} cannot be encoded: ${errorMessage(cause)}`, {
      cause,
    })
    this.topic = topic
    this.part = part
    this.retriable = isRetriable(cause)
    const { fix } = (cause ?? {}) as { readonly fix?: string | null }
    this.fix = fix ?? `Send a ${part} that matches the producer's format.`
  }
}

/** The `EncodingError` of a topic whose schema cannot be loaded or registered, whatever the record contains. */
export class MissingSchemaError extends EncodingError {}

/** A record whose key and value are bytes, with the original record. */
class EncodedRecord<K, V> implements ProducerRecord {
  /** The application's record, or a snapshot of it if the encoded record cannot be batched immediately. */
  original: ProducerRecord<K, V> | Snapshot<ProducerRecord<K, V>>
  readonly topic: string
  readonly key: Data | null
  readonly value: Data | null
  readonly headers?: ProducerHeaders
  readonly partition?: number
  readonly timestamp?: number

  constructor(
    original: ProducerRecord<K, V>,
    key: Data | null,
    value: Data | null,
    headers: ProducerHeaders | undefined,
  ) {
    const { topic, partition, timestamp } = original
    this.original = original
    this.topic = topic
    this.key = key
    this.value = value
    if (headers !== undefined) this.headers = headers
    if (partition !== undefined) this.partition = partition
    if (timestamp !== undefined) this.timestamp = timestamp
  }
}

/** The record as the application has sent it. */
export function originalRecord<K, V>(record: ProducerRecord): ProducerRecord<K, V> {
  const original = record instanceof EncodedRecord ? record.original : (record as ProducerRecord<K, V>)
  return typeof original === 'function' ? original() : original
}

/**
 * Copies an encoded record that cannot be batched immediately, because the application may mutate it after `send`
 * returns. The unencoded record is preserved as well, but only if a custom partitioner needs it.
 */
export function ownRecord(
  record: ProducerRecord,
  { hasCustomPartitioner }: { readonly hasCustomPartitioner: boolean },
): ProducerRecord {
  const { key = null, value, headers } = record
  const ownHeaders = headers && headerEntries(headers).map(([name, data]) => ({ key: name, value: copyData(data) }))
  const own = new EncodedRecord(record, copyData(key), copyData(value), ownHeaders)
  own.original = hasCustomPartitioner ? snapshot(originalRecord<Data, Data>(record)) : own
  return own
}

function copyData(data: Data | null): Data | null {
  return data instanceof Uint8Array ? Buffer.from(data) : data
}

/** Estimates the encoded size of a value. It calls no getters and visits each object once, so cycles are safe. */
export function approximateBytes(value: unknown): number {
  if (isData(value)) return value.length
  let bytes = 8
  if (typeof value !== 'object' || value === null) return bytes
  const objects = new Set<unknown>([value])
  for (const object of objects)
    for (const part of partsOf(object)) {
      bytes += isData(part) ? part.length : 8
      if (typeof part === 'object') objects.add(part)
    }
  return bytes
}

function partsOf(object: unknown): readonly unknown[] {
  if (Array.isArray(object)) return object
  return isPlainObject(object) ? Object.values(Object.getOwnPropertyDescriptors(object)).map(({ value }) => value) : []
}

function isPlainObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null && Object.getPrototypeOf(value) === Object.prototype
}

/** Encodes keys and values with the formats of a producer. */
export class RecordEncoder<K, V> {
  private readonly formats: RecordFormats<K, V>
  private readonly mustPrepare: boolean
  private readonly hasCustomPartitioner: boolean
  private readonly droppedHeaders: readonly string[]

  constructor(formats: RecordFormats<K, V>, { hasCustomPartitioner = false } = {}) {
    this.hasCustomPartitioner = hasCustomPartitioner
    this.formats = formats
    this.mustPrepare = formats.key?.prepareEncode !== undefined || formats.value?.prepareEncode !== undefined
    this.droppedHeaders = [formats.key?.describedBy?.key, formats.value?.describedBy?.value].filter(
      (name) => name !== undefined,
    )
  }

  /**
   * Encodes a record. Throws `EncodingError` if a format fails, and `KafkaError` if the record is too large.
   *
   * Returns a promise if a format must first load something, such as a schema. That promise never rejects: it resolves
   * with either the encoded record or the error.
   */
  encode(record: ProducerRecord<K, V>): ProducerRecord | Promise<ProducerRecord | Error> {
    if (!this.mustPrepare) return this.encodeNow(record)
    const { key, value } = this.formats
    const missing = [prepare(record, 'key', key), prepare(record, 'value', value)].filter(
      (loading) => loading !== undefined,
    )
    if (missing.length === 0) return this.encodeNow(record)
    const { hasCustomPartitioner } = this
    const sent = snapshot(record)
    return Promise.all(missing)
      .then(() => ownRecord(this.encodeNow(sent()), { hasCustomPartitioner }))
      .catch((error: Error) => error)
  }

  private encodeNow(record: ProducerRecord<K, V>): ProducerRecord {
    const { key, value } = this.formats
    const headers = without(record.headers, this.droppedHeaders)
    const encoded = new EncodedRecord(
      record,
      encodePart(record, 'key', key),
      encodePart(record, 'value', value),
      headers,
    )
    checkLimits(encoded)
    return encoded
  }
}

function without(headers: ProducerHeaders | undefined, names: readonly string[]): ProducerHeaders | undefined {
  if (names.length === 0 || headers === undefined || headers === null) return headers
  const kept = headerEntries(headers).filter(([name]) => !names.includes(name))
  return Array.isArray(headers)
    ? (kept.map(([key, value]) => ({ key, value })) as ProducerHeaders)
    : Object.fromEntries(kept)
}

/** Lets a format load what it needs to encode a key or value. Rejects with `EncodingError`. */
function prepare<T>(
  record: ProducerRecord<unknown, unknown>,
  part: 'key' | 'value',
  format: Format<T> | undefined,
): Promise<void> | undefined {
  const value = record[part] ?? null
  if (value === null || format?.prepareEncode === undefined) return undefined
  const context = { topic: record.topic, part }
  // A registry's format loads the schema of the topic. Any other format may have failed because of the value.
  const Failure = format.schemaIds === undefined ? EncodingError : MissingSchemaError
  const failed = (error: unknown): Promise<never> => Promise.reject(new Failure(context, error))
  try {
    return format.prepareEncode(value as T, context)?.catch(failed)
  } catch (error) {
    return failed(error)
  }
}

function encodePart<T>(
  record: ProducerRecord<unknown, unknown>,
  part: 'key' | 'value',
  format: Format<T> | undefined,
): Data | null {
  const value = record[part] ?? null
  if (value === null) return null
  const context = { topic: record.topic, part }
  try {
    const bytes = format === undefined ? value : format.encode(value as T, context)
    if (isData(bytes)) return bytes
    throw new TypeError(
      `${format === undefined ? 'it' : 'the result of the format'} must be a string or bytes, not ${argument.describeValue(bytes)}`,
    )
  } catch (error) {
    throw new EncodingError(context, error)
  }
}
