import { encodingName } from '@millrace/base'
import { type ConfigKeys, type ConfigOf, type ConfigProblem, problemsOf } from '@millrace/connect'
import { CONNECTION_KEYS, connectionProblems } from '../connection.ts'
import { readAvro } from './avro-reader.ts'
import { LIMIT_KEYS } from './limits.ts'
import { readParquet } from './parquet-reader.ts'
import { fileExtension, type Reader } from './reader.ts'
import { readBytes, readCsv, readJson } from './text-readers.ts'

const ignored = (doc: string) => ({ type: 'STRING', default: null, ignored: true, importance: 'LOW', doc }) as const
const ALL_DIRECTORIES = 'All directories below topics.dir are read, whatever their names.'

export const SOURCE_CONFIG = {
  ...CONNECTION_KEYS,
  mode: {
    type: 'STRING',
    default: 'RESTORE_BACKUP',
    oneOf: ['RESTORE_BACKUP', 'GENERIC'],
    importance: 'HIGH',
    group: 'Objects',
    doc: 'RESTORE_BACKUP reads what the sink has written, into the topics and partitions given by the object names. GENERIC reads any files, into the topics of topic.regex.list.',
  },
  'topics.dir': {
    type: 'STRING',
    default: 'topics',
    importance: 'HIGH',
    group: 'Objects',
    doc: 'The directory to read, including its subdirectories.',
  },
  'topic.regex.list': {
    type: 'LIST',
    default: [],
    importance: 'HIGH',
    group: 'Objects',
    doc: 'For GENERIC: pairs TOPIC:REGEX. An object goes to the first topic whose regular expression matches its whole key. Others are skipped.',
  },
  'format.class': {
    type: 'CLASS',
    default: null,
    importance: 'HIGH',
    group: 'Objects',
    doc: 'JsonFormat (a record for each line), CsvFormat, AvroFormat, ParquetFormat or ByteArrayFormat. Default: detected from the file extension, such as .json.gz.',
  },
  'csv.separator.char': {
    type: 'STRING',
    default: null,
    group: 'Objects',
    doc: 'The CSV field separator: a character, \\t or tab, or a character code. Default: a comma, a semicolon, a tab or |, detected from the header and the first row.',
  },
  'file.charset': {
    type: 'STRING',
    default: null,
    group: 'Objects',
    doc: 'The encoding of JSON and CSV, such as windows-1251 or shift_jis. A byte order mark takes precedence. Default: UTF-8.',
  },
  's3.poll.interval.ms': {
    type: 'LONG',
    default: 60_000,
    min: 1,
    group: 'Objects',
    doc: 'How often the bucket is polled for new objects.',
  },
  'record.batch.max.size': {
    type: 'INT',
    default: 1_000,
    min: 1,
    group: 'Objects',
    doc: 'The maximum number of records returned by one poll.',
  },
  'behavior.on.error': {
    type: 'STRING',
    default: null,
    oneOf: ['fail', 'ignore', 'log'],
    group: 'Objects',
    doc: 'How to handle an object or a record that cannot be read: fail the task, or continue with the next one. Default: errors.tolerance applies to a record, and an object fails the task.',
  },
  'file.delim': {
    type: 'STRING',
    default: '+',
    group: 'Objects',
    doc: 'The delimiter of topic, partition and offset in the object names of the sink.',
  },
  'directory.delim': { type: 'STRING', default: '/', group: 'Objects', doc: 'The directory delimiter.' },
  ...LIMIT_KEYS,
  'partitioner.class': ignored(ALL_DIRECTORIES),
  'partition.field.name': ignored(ALL_DIRECTORIES),
  'path.format': ignored(ALL_DIRECTORIES),
  'partition.duration.ms': ignored(ALL_DIRECTORIES),
  timezone: ignored(ALL_DIRECTORIES),
  locale: ignored(ALL_DIRECTORIES),
  'task.batch.size': ignored('Each task lists its own objects.'),
  'file.metadata.headers.enable': ignored('Records have no headers.'),
  'storage.class': ignored('It is always S3.'),
  'schema.cache.size': ignored('Schemas are cached as long as they are used.'),
} as const satisfies ConfigKeys

export type SourceConfig = ConfigOf<typeof SOURCE_CONFIG>

const READERS: Readonly<Record<string, Reader>> = {
  JsonFormat: readJson,
  CsvFormat: readCsv,
  AvroFormat: readAvro,
  ParquetFormat: readParquet,
  ByteArrayFormat: readBytes,
}
const EXTENSIONS: Readonly<Record<string, Reader>> = {
  json: readJson,
  jsonl: readJson,
  ndjson: readJson,
  csv: readCsv,
  tsv: readCsv,
  avro: readAvro,
  parquet: readParquet,
  bin: readBytes,
  txt: readBytes,
}

/** Chooses a reader by the configured format, or else by the file extension. Throws if neither is recognized. */
export function chooseReader(format: string | null, key: string): Reader {
  const given = format?.split('.').at(-1)
  const reader = given === undefined ? EXTENSIONS[fileExtension(key)] : READERS[given]
  if (reader === undefined) throw new Error('its name has no known extension. Set format.class.')
  return reader
}

/** Parses the CSV separator setting. Returns null if it is unset. */
export function parseSeparator(text: string | null): string | null {
  if (text === null || text === '') return null
  if (/^(?:tab|\\t)$/i.test(text)) return '\t'
  return /^\d+$/.test(text) ? String.fromCharCode(Number(text)) : text
}

/** Returns a function that maps an object key to its topic in GENERIC mode, or to null if no pattern matches. */
export function topicsByKey(config: SourceConfig): (key: string) => string | null {
  const pairs = config['topic.regex.list'].map((pair) => {
    const colon = pair.indexOf(':')
    return { topic: pair.slice(0, colon), regex: new RegExp(`^(?:${pair.slice(colon + 1)})$`) }
  })
  return (key) => pairs.find(({ regex }) => regex.test(key))?.topic ?? null
}

export function sourceProblems(config: SourceConfig): readonly ConfigProblem[] {
  const problems = [...connectionProblems(config)]
  const format = config['format.class']?.split('.').at(-1)
  if (format !== undefined && READERS[format] === undefined)
    problems.push({
      key: 'format.class',
      message: `There is no format ${format}. Choose ${Object.keys(READERS).join(', ')}.`,
    })
  const { 'csv.separator.char': separator, 'file.charset': encoding } = config
  if ((parseSeparator(separator)?.length ?? 1) !== 1)
    problems.push({ key: 'csv.separator.char', message: 'csv.separator.char must be one character, such as ; or \\t.' })
  if (encoding !== null && encodingName(encoding) === null)
    problems.push({ key: 'file.charset', message: `There is no encoding ${encoding}. Use one such as windows-1251.` })
  const key = 'topic.regex.list'
  if (config.mode === 'GENERIC' && config[key].length === 0)
    problems.push({ key, message: 'mode=GENERIC needs topic.regex.list, such as orders:uploads/.*\\.csv' })
  if (config[key].some((pair) => pair.indexOf(':') < 1))
    problems.push({ key, message: 'topic.regex.list must have pairs TOPIC:REGEX, such as orders:uploads/.*\\.csv' })
  else problems.push(...problemsOf(key, () => topicsByKey(config)))
  return problems
}
