import { type Schema, type SinkRecord, timeOf, zoneOffset } from '@millrace/connect'
import { type SinkConfig, SettingError } from './sink-config.ts'
import { pathFormat } from './path-format.ts'

/** A record's directory, relative to its topic's directory. */
export interface Directory {
  readonly path: string
  /** The start of the directory's time window, for time-based partitioning. */
  readonly fromMs?: number
}

/** Chooses a record's directory. Throws if the record lacks a field that partitioning needs. */
export type Partitioner = (record: SinkRecord, timeMs: number) => Directory

const HOUR_MS = 3_600_000
const DAY_MS = 24 * HOUR_MS
const MAX_KNOWN = 10_000

/** Creates the configured partitioner. Throws a `SettingError` if a setting is invalid. */
export function createPartitioner(config: SinkConfig): Partitioner {
  const name = config['partitioner.class'].split('.').at(-1) ?? ''
  const delimiter = config['directory.delim']
  switch (name) {
    case 'DefaultPartitioner':
      return defaultPartitioner()
    case 'FieldPartitioner':
      return fieldPartitioner(config, delimiter)
    case 'TimeBasedPartitioner':
      return timePartitioner(config, config['path.format'], config['partition.duration.ms'])
    case 'DailyPartitioner':
      return timePartitioner(config, ["'year'=YYYY", "'month'=MM", "'day'=dd"].join(delimiter), DAY_MS)
    case 'HourlyPartitioner':
      return timePartitioner(config, ["'year'=YYYY", "'month'=MM", "'day'=dd", "'hour'=HH"].join(delimiter), HOUR_MS)
    default:
      throw new SettingError(
        'partitioner.class',
        `There is no partitioner ${name}. Choose DefaultPartitioner, FieldPartitioner, TimeBasedPartitioner, DailyPartitioner or HourlyPartitioner.`,
      )
  }
}

function defaultPartitioner(): Partitioner {
  const directories: Directory[] = []
  return ({ partition }) => (directories[partition] ??= { path: `partition=${partition}` })
}

function fieldPartitioner(config: SinkConfig, delimiter: string): Partitioner {
  const fields = config['partition.field.name']
  if (fields.length === 0)
    throw new SettingError(
      'partition.field.name',
      'FieldPartitioner needs partition.field.name, the fields to partition by.',
    )
  const isNamed = config['partition.field.format.path']
  return ({ value: { value } }) => ({
    path: fields
      .map((name) => (isNamed ? `${name}=` : '') + escapeDirectory(directoryName(name, value), delimiter, isNamed))
      .join(delimiter),
  })
}

/** Escapes what would make a value a path or equal to another value, as Hive does. */
function escapeDirectory(text: string, delimiter: string, isNamed: boolean): string {
  if (!isNamed && text === '') return '__HIVE_DEFAULT_PARTITION__'
  const isRelative = !isNamed && /^\.\.?$/.test(text)
  const isSpecial = (char: string): boolean =>
    isRelative || char < ' ' || '%/\\\u007F'.includes(char) || delimiter.includes(char)
  const escape = (char: string): string => Buffer.from(char).toString('hex').toUpperCase().replaceAll(/../g, '%$&')
  return Array.from(text, (char) => (isSpecial(char) ? escape(char) : char)).join('')
}

function directoryName(name: string, record: unknown): string {
  const value = readField(record, name)
  if (
    typeof value === 'string' ||
    typeof value === 'boolean' ||
    typeof value === 'bigint' ||
    Number.isSafeInteger(value)
  )
    return String(value)
  throw new Error(
    `The field "${name}" determines the directory, but it is ${value === undefined ? 'missing' : JSON.stringify(value)}.`,
  )
}

/** Reads a field by name. Nested fields use dot notation. */
function readField(record: unknown, name: string): unknown {
  const of = (value: unknown, part: string): unknown =>
    value instanceof Map ? value.get(part) : (value as Record<string, unknown> | null | undefined)?.[part]
  return of(record, name) ?? name.split('.').reduce(of, record)
}

/** Returns the schema of the field that `readField` would read. */
function fieldSchema(record: Schema | null, name: string): Schema | undefined {
  const of = (schema: Schema | undefined, part: string): Schema | undefined =>
    schema?.fields?.find((field) => field.name === part)?.schema ?? schema?.values
  const whole = record?.fields?.find((field) => field.name === name)?.schema
  return whole ?? name.split('.').reduce(of, record ?? undefined)
}

function timePartitioner(config: SinkConfig, pattern: string | null, durationMs: number): Partitioner {
  if (pattern === null)
    throw new SettingError(
      'path.format',
      "TimeBasedPartitioner needs path.format, such as 'year'=YYYY/'month'=MM/'day'=dd.",
    )
  if (durationMs <= 0)
    throw new SettingError(
      'partition.duration.ms',
      'TimeBasedPartitioner needs partition.duration.ms, the time span of a directory.',
    )
  const [format, offset] = [parsePathFormat(pattern, config.locale), parseTimezone(config.timezone)]
  const directories = new Map<number, Directory>()
  return (_record, timeMs) => {
    const fromMs = Math.floor((timeMs + offset(timeMs)) / durationMs) * durationMs
    const directory = directories.get(fromMs) ?? { path: format(fromMs), fromMs }
    if (directories.size >= MAX_KNOWN) directories.clear()
    directories.set(fromMs, directory)
    return directory
  }
}

function parsePathFormat(pattern: string, locale: string): ReturnType<typeof pathFormat> {
  try {
    // Also accept Java-style locales, such as en_US.
    const format = pathFormat(pattern, locale.replaceAll('_', '-'))
    format(0)
    return format
  } catch (error) {
    const key = error instanceof RangeError ? 'locale' : 'path.format'
    throw new SettingError(
      key,
      error instanceof RangeError ? `There is no locale ${locale}.` : (error as Error).message,
    )
  }
}

export function parseTimezone(timezone: string): (utcMs: number) => number {
  try {
    return zoneOffset(timezone)
  } catch {
    throw new SettingError('timezone', `There is no time zone ${timezone}. Examples are UTC and Europe/Rome.`)
  }
}

/** The timestamp of a record, in milliseconds since 1970. Throws if it has none. */
export type TimestampExtractor = (record: SinkRecord) => number

export function timestampExtractor(config: SinkConfig): TimestampExtractor {
  const name = config['timestamp.extractor']
    .split('.')
    .at(-1)
    ?.replace(/TimestampExtractor$/, '')
    .toLowerCase()
  if (name === 'wallclock') return () => Date.now()
  if (name === 'record') return ({ timestamp }) => timestamp
  if (name === 'recordfield') return fieldExtractor(config['timestamp.field'])
  throw new SettingError(
    'timestamp.extractor',
    `There is no timestamp.extractor ${config['timestamp.extractor']}. Choose Wallclock, Record or RecordField.`,
  )
}

/** Parses a timestamp. Text without a time zone is treated as UTC, regardless of the worker's zone. */
function parseUtc(text: string): number {
  const isLocal = /^\d{4}-\d\d-\d\d[T ]\d\d:\d\d(:\d\d(\.\d+)?)?$/.test(text)
  return Date.parse(isLocal ? `${text.replace(' ', 'T')}Z` : text)
}

function fieldExtractor(field: string): TimestampExtractor {
  return ({ value: { schema, value }, timestamp }) => {
    // A tombstone has no fields, so use the record timestamp.
    if (value === null || value === undefined) return timestamp
    const found = readField(value, field)
    const ms =
      typeof found === 'string'
        ? parseUtc(found)
        : (timeOf(fieldSchema(schema, field), found) ?? Math.floor(Number(found ?? Number.NaN)))
    if (Number.isFinite(ms)) return ms
    throw new Error(
      `The field "${field}" of timestamp.field must be a timestamp, as a string such as 2024-05-01T12:00:00Z or in milliseconds, but it is ${found === undefined ? 'missing' : JSON.stringify(found)}.`,
    )
  }
}
