// Reads the headers that the writers of dead letters add to a record.
import { createHash } from 'node:crypto'
import type { ConsumedRecord, RecordHeader } from '../records/record.ts'
import { readRetried } from '../records/retried.ts'
import { isInternal } from './origin.ts'
import type { DeadLetter, DeadLetterFailure } from './types.ts'

/** The header that counts how many times a record was sent back. */
export const SENT_BACK = 'millrace-sent-back'

/** The header in which a streams application names the step at which a record continues when it is sent back. */
export const REDELIVERY = 'millrace-redelivery'

/** The headers that describe one failure, keyed by name without the writer's prefix. */
type Fields = ReadonlyMap<string, Uint8Array | null>

interface Writer {
  /** Matches this writer's header keys, and captures the name without the prefix. */
  readonly keys: RegExp
  /** Like `keys`, but for headers that other writers add too. A match does not identify the writer. */
  readonly sharedKeys?: RegExp
  /**
   * Matches the header that begins the description of a failure. A record that failed repeatedly has several such
   * headers, and the last one begins the most recent failure. Null if all of the writer's headers describe attempts of
   * a single failure.
   */
  readonly first: RegExp | null
  /** Headers that apply even if they precede `first`. */
  readonly anywhere?: RegExp
  /** Headers of which one failure can have several. */
  readonly repeated?: RegExp
  failure(fields: Fields): Partial<DeadLetterFailure>
}

const WRITERS: readonly Writer[] = [
  {
    keys: /^__connect\.errors\.(.*)/,
    first: /^topic$/,
    failure: (fields) => ({
      ...parseOrigin(fields),
      writer: fields.has('consumer.group') ? 'consumer' : 'connector',
      failedIn: text(fields, 'consumer.group') ?? text(fields, 'connector.name'),
      error: text(fields, 'exception.class.name'),
      message: text(fields, 'exception.message'),
      stack: text(fields, 'exception.stacktrace'),
      attempts: decimal(fields, 'attempts'),
    }),
  },
  {
    keys: /^__dlq\.errors\.(.*)/,
    first: /^topic$/,
    failure: (fields) => ({
      ...parseOrigin(fields),
      writer: 'share-group',
      failedIn: text(fields, 'group'),
      message: text(fields, 'message'),
      attempts: decimal(fields, 'delivery.count'),
    }),
  },
  {
    keys: /^millrace-(step|error|topic|key-topic|partition|offset|timestamp|missing)$/,
    first: /^step$/,
    repeated: /^key-topic$/,
    failure: (fields) => ({
      ...parseOrigin(fields),
      writer: 'stream',
      failedIn: text(fields, 'step'),
      message: text(fields, 'error'),
    }),
  },
  {
    keys: /^kafka_dlt-(?!original-consumer-group$)(.*)/,
    sharedKeys: /^kafka_dlt-(original-consumer-group)$/,
    first: /^(key-)?exception-fqcn$/,
    // Spring can be configured to write the `original-*` headers only at the first failure.
    anywhere: /^original-/,
    failure: springFailure,
  },
  {
    // The headers of Spring's @RetryableTopic. The attempt count must be stripped along with the error headers.
    // Otherwise Spring would not retry a record that was sent back.
    keys: /^kafka_((?:original|exception|key-exception)-.*)/,
    sharedKeys: /^(?:kafka_dlt-(?=original-consumer-group$)|retry_topic-)(.*)/,
    first: null,
    failure: (fields) => {
      const nextAttempt = binary(fields, 'attempts')
      return { ...springFailure(fields), attempts: nextAttempt === null ? null : Math.max(1, nextAttempt - 1) }
    },
  },
]

function springFailure(fields: Fields): Partial<DeadLetterFailure> {
  const exception = (name: string): string | null =>
    text(fields, `exception-${name}`) ?? text(fields, `key-exception-${name}`)
  return {
    writer: 'spring',
    failedIn: text(fields, 'original-consumer-group'),
    origin: text(fields, 'original-topic'),
    originPartition: binary(fields, 'original-partition'),
    originOffset: binary(fields, 'original-offset'),
    // Prefer the cause, because Spring wraps every listener error in the same exception class.
    error: exception('cause-fqcn') ?? exception('fqcn'),
    message: exception('message'),
    stack: exception('stacktrace'),
  }
}

const UNKNOWN: DeadLetterFailure = {
  writer: null,
  failedIn: null,
  origin: null,
  originPartition: null,
  originOffset: null,
  error: null,
  message: null,
  stack: null,
  attempts: null,
}

/** Parses a record's most recent failure. The state is never `sent`, because headers do not record that. */
export function parseDeadLetter(record: ConsumedRecord): DeadLetter {
  const { topic, partition, offset, timestamp, value } = record
  // Writers append their headers, so the last recognized header identifies the most recent writer.
  const writer = record.headers.map(detectWriter).findLast((detected) => detected !== undefined)
  const { fields, headers: own } = split(record.headers, writer)
  const { failure, headers } = unwrapRetry({ ...record, headers: own }, { ...UNKNOWN, ...writer?.failure(fields) })
  const key = hasSubstituteKey(record, failure) ? null : record.key
  const isBare = failure.writer === 'share-group' ? key === null && value === null : fields.has('missing')
  const hasWayBack = headers.some((header) => header.key === REDELIVERY) || !failure.origin?.endsWith('-repartition')
  const state =
    !failure.origin || isInternal(failure.origin) || !hasWayBack ? 'no-origin' : isBare ? 'no-payload' : 'waiting'
  const facts = { cause: computeCauseId(failure), state, timesSentBack: timesSentBack(headers) } as const
  return { topic, partition, offset, timestamp, key, value, headers, ...failure, ...facts }
}

/** The headers with which a dead letter is sent back. */
export function headersToSend({ headers, timesSentBack }: DeadLetter): readonly RecordHeader[] {
  const count = { key: SENT_BACK, value: Buffer.from(`${timesSentBack + 1}`) }
  return [...headers.filter(({ key }) => key !== SENT_BACK), count]
}

/**
 * Traces a delayed retry back to its original record. A broker knows nothing of delayed retries, so its dead letters
 * name the retry topic as their origin.
 */
function unwrapRetry(
  letter: ConsumedRecord,
  failure: DeadLetterFailure,
): { readonly failure: DeadLetterFailure; readonly headers: readonly RecordHeader[] } {
  const { record, failures } = readRetried({ ...letter, topic: failure.origin ?? '' })
  const { topic: origin, partition: originPartition, offset: originOffset, headers } = record
  if (failures === 0) return { failure, headers }
  const attempts = failures + (failure.attempts ?? 1)
  return { failure: { ...failure, origin, originPartition, originOffset, attempts }, headers }
}

function detectWriter({ key }: RecordHeader): Writer | undefined {
  return WRITERS.find(({ keys }) => keys.test(key))
}

/** Separates the headers of the most recent failure from the headers that the record already had. */
function split(all: readonly RecordHeader[], writer: Writer | undefined): { fields: Fields; headers: RecordHeader[] } {
  const fields = new Map<string, Uint8Array | null>()
  if (writer === undefined) return { fields, headers: [...all] }
  const headers: RecordHeader[] = []
  let isEarlier = false
  for (const header of all.toReversed()) {
    const name = (writer.keys.exec(header.key) ?? writer.sharedKeys?.exec(header.key))?.[1]
    if (name === undefined) headers.push(header)
    else if (writer.first === null) {
      // Take the error from the last attempt, but the origin from the first, because later origins are retry topics.
      if (!fields.has(name) || name.startsWith('original-')) fields.set(name, header.value)
    } else if (isEarlier && writer.anywhere?.test(name) !== true) headers.push(header)
    else if (fields.has(name) && writer.repeated?.test(name) !== true) headers.push(header)
    else {
      fields.set(name, header.value)
      isEarlier ||= writer.first.test(name)
    }
  }
  return { fields, headers: headers.toReversed() }
}

/**
 * Whether the dead letter's key was generated rather than copied from the original record. A compacted dead letter
 * topic requires a key, so for a keyless record, a streams application uses `TOPIC-PARTITION-OFFSET` as the key.
 */
function hasSubstituteKey({ key }: ConsumedRecord, failure: DeadLetterFailure): boolean {
  const { writer, origin, originPartition, originOffset } = failure
  return writer === 'stream' && key !== null && Buffer.from(`${origin}-${originPartition}-${originOffset}`).equals(key)
}

/** The parts of an error message that usually identify the record rather than the problem. */
const VARIABLE_PARTS = [
  // Quoted values. A truncated value may lack its closing quote. An apostrophe inside a word is not a quote.
  /"(?:[^"\\]|\\.)*(?:"|\\?$)|`[^`]*`|[“„][^“”„]*[”“]|‘[^‘’]*’|«[^«»]*»/u,
  /(?<![\p{L}\d])'(?:[^']|(?<=[\p{L}\d])'(?=[\p{L}\d]))*'/u,
  // E-mail addresses.
  /(?<![\p{L}\w.%+'-])[\p{L}\w.%+'-]+@[\p{L}\w-]+(?:\.[\p{L}\w-]+)*/u,
  // UUIDs, and words with a digit.
  /[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}|\b\w*\d\w*/u,
]
const VARIABLE = new RegExp(VARIABLE_PARTS.map(({ source }) => source).join('|'), 'gisu')
const CAUSE_LENGTH = 300

function computeCauseId({ writer, failedIn, origin, error, message }: DeadLetterFailure): string {
  const pattern = (message ?? '').slice(0, 2_000).replaceAll(VARIABLE, '#').slice(0, CAUSE_LENGTH)
  const identity = JSON.stringify([writer, failedIn, origin, error, pattern])
  return createHash('sha256').update(identity).digest('hex').slice(0, 8)
}

function timesSentBack(headers: readonly RecordHeader[]): number {
  return decimal(new Map(headers.map(({ key, value }) => [key, value])), SENT_BACK) ?? 0
}

function parseOrigin(fields: Fields): Partial<DeadLetterFailure> {
  return {
    origin: text(fields, 'topic'),
    originPartition: decimal(fields, 'partition'),
    originOffset: decimal(fields, 'offset'),
  }
}

const utf8 = new TextDecoder()

function text(fields: Fields, name: string): string | null {
  const bytes = fields.get(name) ?? null
  return bytes === null ? null : utf8.decode(bytes)
}

function decimal(fields: Fields, name: string): number | null {
  const digits = text(fields, name) ?? ''
  return /^\d{1,15}$/.test(digits) ? Number(digits) : null
}

/** A big-endian integer of 4 or 8 bytes. */
function binary(fields: Fields, name: string): number | null {
  const bytes = Buffer.from(fields.get(name) ?? [])
  const value = bytes.length === 4 ? bytes.readInt32BE() : bytes.length === 8 ? Number(bytes.readBigInt64BE()) : -1
  return value >= 0 && Number.isSafeInteger(value) ? value : null
}
