// The format of the records in a group's retry topic. Each is a copy of a failed record, with extra headers that say
// where the record came from and how it failed.
import { DELIVERY_HEADER_PREFIX } from '@millrace/records'
import { isRetryTopic } from '@millrace/base'
import { describeThrown } from '../thrown.ts'
import type { ConsumedRecord, RecordHeader } from './record.ts'

const PREFIX = 'millrace-retry-'
/** The prefix that escapes an original header whose name would clash with a retry or scheduler header. */
const ESCAPE = `${PREFIX}header-`
const MAX_ERROR_CHARACTERS = 60
const MAX_MESSAGE_CHARACTERS = 300
const MAX_HEADER_BYTES = 1_000

/** A record as it was first consumed, with its number of failed attempts. */
export interface Retried {
  readonly record: ConsumedRecord
  readonly failures: number
}

/** Why the last attempt to handle a record failed. A field is null if the consumer did not record it. */
export interface RetryCause {
  readonly group: string | null
  /** The name of the error, such as `TypeError`. */
  readonly error: string | null
  /** The error message. It can quote the record, so show it only to users who may read the retry topic. */
  readonly message: string | null
}

/** A summary of a group's pending delayed retries, built from the schedule topic. */
export interface WaitingRetries {
  readonly group: string
  /** The retry topic. */
  readonly topic: string
  readonly waiting: number
  /** When the next retry is due, in milliseconds since the Unix epoch, or null if no retry is pending. */
  readonly nextDueMs: number | null
  /** Whether consecutive records have failed, which suggests an outage rather than isolated errors. */
  readonly isOutage: boolean
  /** The latest failure, with the offset of its retry in the schedule topic. */
  readonly last: (Omit<RetryCause, 'group'> & { readonly atMs: number; readonly offset: number }) | null
}

/** The headers of the record in the retry topic. */
export function retryHeaders({ record, failures }: Retried, group: string, thrown: unknown): readonly RecordHeader[] {
  const { topic, partition, offset, timestamp, headers } = record
  const { name, message } = describeThrown(thrown)
  const cause = { group, error: name.slice(0, MAX_ERROR_CHARACTERS), message: message.slice(0, MAX_MESSAGE_CHARACTERS) }
  const added = Object.entries({ topic, partition, offset, timestamp, failures, ...cause })
  const isReserved = (key: string): boolean => key.startsWith(PREFIX) || key.startsWith(DELIVERY_HEADER_PREFIX)
  const own = headers.map(({ key, value }) => ({ key: isReserved(key) ? ESCAPE + key : key, value }))
  return [...own, ...added.map(([name, value]) => ({ key: PREFIX + name, value: Buffer.from(String(value)) }))]
}

/** Unwraps the original record from a retry record. Any other record is returned unchanged. */
export function readRetried(raw: ConsumedRecord): Retried {
  const unchanged = { record: raw, failures: 0 }
  if (!isRetryTopic(raw.topic)) return unchanged
  const text = (name: string): string => headerText(raw.headers, name)
  const integer = (name: string): number => (/^-?\d{1,16}$/.test(text(name)) ? Number(text(name)) : Number.NaN)
  const position = { partition: integer('partition'), offset: integer('offset'), timestamp: integer('timestamp') }
  const [topic, failures] = [text('topic'), integer('failures')]
  if (topic === '' || [failures, ...Object.values(position)].some(Number.isNaN)) return unchanged
  const headers = raw.headers.flatMap(({ key, value }) => {
    if (key.startsWith(ESCAPE)) return { key: key.slice(ESCAPE.length), value }
    return key.startsWith(PREFIX) ? [] : { key, value }
  })
  return { record: { ...raw, topic, ...position, headers }, failures }
}

/**
 * Reads the cause of the failure from a retry record's headers. Long texts are truncated on reading as well as on
 * writing, because any client could have written the headers.
 */
export function readRetryCause(headers: readonly RecordHeader[]): RetryCause {
  return {
    group: headerText(headers, 'group') || null,
    error: headerText(headers, 'error').slice(0, MAX_ERROR_CHARACTERS) || null,
    message: headerText(headers, 'message').slice(0, MAX_MESSAGE_CHARACTERS) || null,
  }
}

/** Removes the error message, for users who may not read the retry topic. */
export function withoutErrorMessage(retries: WaitingRetries): WaitingRetries {
  return { ...retries, last: retries.last && { ...retries.last, message: null } }
}

function headerText(headers: readonly RecordHeader[], name: string): string {
  const value = headers.findLast(({ key }) => key === PREFIX + name)?.value
  return Buffer.from(value?.subarray(0, MAX_HEADER_BYTES) ?? []).toString()
}
