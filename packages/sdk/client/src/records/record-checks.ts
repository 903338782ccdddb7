import { argument, ErrorCode } from '@millrace/base'
import { KafkaError } from '../errors.ts'
import { check, topicName } from '../options.ts'
import { type Data, isData, isHeaderList, type ProducerHeaders, type ProducerRecord } from './record.ts'

const { listOf, objectOf, optional, orNull, text, recordOf } = argument

/**
 * The size limit of a record. A larger record would exceed a broker's default request limit, and the broker would close
 * the connection.
 */
const MAX_RECORD_BYTES = 100 * 1024 * 1024

/** The fast type check that runs for every record. `recordKind` applies the same rules, but explains a failure. */
function isRecord(record: ProducerRecord): boolean {
  if (!isRecordOfAnyType(record)) return false
  const { key = null, value } = record
  return (key === null || isData(key)) && (value === null || isData(value))
}

/** Like `isRecord`, but leaves the key and value to be checked by their formats. */
function isRecordOfAnyType(record: ProducerRecord<unknown, unknown>): boolean {
  if (typeof record !== 'object' || record === null) return false
  const { topic, value, headers } = record
  return (
    typeof topic === 'string' && topic !== '' && value !== undefined && (headers === undefined || areHeaders(headers))
  )
}

function areHeaders(headers: ProducerHeaders): boolean {
  return isHeaderList(headers) ? headers.every(isHeader) : isHeaderObject(headers)
}

function isHeader(header: { readonly key: string; readonly value: Data | null } | undefined): boolean {
  return typeof header?.key === 'string' && (header.value === null || isData(header.value))
}

/** Whether these are valid headers in the form of an object. */
export function isHeaderObject(headers: unknown): headers is Readonly<Record<string, Data | null>> {
  if (typeof headers !== 'object' || headers === null || Symbol.iterator in headers) return false
  // Unlike `Object.values`, this loop allocates nothing.
  for (const name in headers) {
    const value = (headers as Record<string, unknown>)[name]
    if (value !== null && !isData(value) && Object.hasOwn(headers, name)) return false
  }
  return true
}

/** Throws `KafkaError` for a record that every broker rejects. */
export function checkLimits({ topic, timestamp, key, value }: ProducerRecord): void {
  if (timestamp !== undefined && !(Number.isSafeInteger(timestamp) && timestamp >= 0))
    throw new KafkaError(
      ErrorCode.INVALID_TIMESTAMP,
      `record for topic ${topic}`,
      `${timestamp} is not a valid timestamp`,
    )
  if ((key?.length ?? 0) + (value?.length ?? 0) > MAX_RECORD_BYTES)
    throw new KafkaError(
      ErrorCode.MESSAGE_TOO_LARGE,
      `record for topic ${topic}`,
      `it is larger than ${MAX_RECORD_BYTES} bytes`,
    )
}

const dataOrNull = orNull({ expected: 'a string or bytes', fits: isData }, 'a string, bytes or null')
const headers: argument.Validator = {
  expected: 'an object of names and values, or a list of { key, value }',
  fits: (value) => typeof value === 'object' && value !== null && (Array.isArray(value) || !(Symbol.iterator in value)),
  parts: (value, at) =>
    (Array.isArray(value)
      ? listOf(objectOf('a header, { key, value }', { key: text, value: dataOrNull }, { open: true }))
      : recordOf(dataOrNull, 'headers')
    ).parts?.(value, at),
}

const anything: argument.Validator = { expected: 'a value', fits: () => true }
const anythingGiven: argument.Validator = { expected: 'a value or null', fits: (value) => value !== undefined }

/**
 * Returns the record validator for a producer. A key or value with a format may have any type, since the format checks
 * it.
 */
function recordKind(formats: { readonly key?: unknown; readonly value?: unknown }): argument.Validator {
  return objectOf<ProducerRecord>(
    "a record, as in { topic: 'orders', value: 'x' }",
    {
      topic: topicName,
      key: optional(formats.key === undefined ? dataOrNull : anything),
      value: formats.value === undefined ? dataOrNull : anythingGiven,
      headers: optional(headers),
      // These fields are validated later, when the topic is known.
      partition: optional(anything),
      timestamp: optional(anything),
      deliverAt: optional(anything),
      deliverAfter: optional(anything),
      scheduleId: optional(anything),
    },
    {
      open: true,
      instead: {
        messages: 'send takes one record; for several, use sendAll([{ topic, value }])',
        message: 'use value',
        msg: 'use value',
        payload: 'use value',
        delay: 'use deliverAfter',
      },
    },
  )
}

/** Checks the types of a producer's records. */
export class RecordValidator {
  private readonly kind: argument.Validator
  private readonly hasFormats: boolean
  /**
   * Whether a record's property names have been checked. Only the first record is checked, because an application uses
   * the same names in every record.
   */
  private namesChecked = false

  constructor(formats: { readonly key?: unknown; readonly value?: unknown }) {
    this.kind = recordKind(formats)
    this.hasFormats = formats.key !== undefined || formats.value !== undefined
  }

  /** Throws a `TypeError` that describes what is wrong with a record. */
  check(record: ProducerRecord<unknown, unknown>): void {
    if (this.namesChecked && (this.hasFormats ? isRecordOfAnyType(record) : isRecord(record as ProducerRecord))) return
    try {
      check('producer.send', this.kind, record)
    } catch (error) {
      throw new TypeError((error as Error).message, { cause: error })
    }
    this.namesChecked = true
  }
}

/** Checks only that the argument is an array. Each record is validated separately. */
export const RECORDS: argument.Validator = { expected: 'a list of records', fits: (value) => Array.isArray(value) }
