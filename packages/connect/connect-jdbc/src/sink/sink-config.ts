import { type ConfigKeys, type ConfigOf, type ConfigProblem, problemsOf, type Properties } from '@millrace/connect'
import { parseAddress, CONNECTION_KEYS, connectionProblems, ignored } from '../connection-config.ts'
import type { TableName } from '../database/database.ts'
import { splitName, PROGRESS_TABLE, toTableName } from '../database/table-name.ts'
import type { RecordKind } from './change-event.ts'

const KEY_MODES = ['none', 'kafka', 'record_key', 'record_value'] as const

export const SINK_KEYS = {
  ...CONNECTION_KEYS,
  'insert.mode': {
    type: 'STRING',
    default: null,
    oneOf: ['insert', 'upsert', 'update'],
    importance: 'HIGH',
    group: 'Writes',
    doc: 'insert adds a row for each record. upsert updates the row with the same key, or adds one. update changes rows that exist. Default: upsert for change events with a key, and otherwise insert.',
  },
  'batch.size': {
    type: 'INT',
    default: 3000,
    min: 1,
    group: 'Writes',
    doc: 'The maximum number of records to store in one transaction.',
  },
  'delete.enabled': {
    type: 'BOOLEAN',
    default: null,
    group: 'Writes',
    doc: 'Delete the row for a tombstone or a delete event. Requires pk.mode=record_key. If false, such records are skipped. Default: true if rows are upserted or updated by their record key.',
  },
  'truncate.enabled': {
    type: 'BOOLEAN',
    default: null,
    group: 'Writes',
    doc: 'Delete all rows on a truncate event. The topic must have one partition. Default: true, unless the table is a log of records.',
  },
  'truncate.shared.tables': {
    type: 'BOOLEAN',
    default: false,
    group: 'Writes',
    doc: 'Apply a truncate event even if that deletes the rows of other topics. Otherwise the event is rejected.',
  },
  'old.changes': {
    type: 'STRING',
    default: 'fail',
    oneOf: ['fail', 'skip'],
    group: 'Writes',
    doc: 'What to do with a change that precedes stored ones, and is too old for the progress table to tell whether it is a duplicate.',
  },
  'time.unit': {
    type: 'STRING',
    default: null,
    oneOf: ['seconds', 'milliseconds', 'microseconds', 'nanoseconds'],
    group: 'Data Mapping',
    doc: 'The unit of a number that has no logical type and goes into a time or timestamp column. Default: milliseconds, and an ambiguous number is rejected.',
  },
  'progress.table': {
    type: 'STRING',
    default: PROGRESS_TABLE,
    group: 'Writes',
    doc: 'The table in which the sink records its progress, if records that are redelivered after a crash could do harm. The sink creates it when needed. An empty value disables it.',
  },
  'rounding.enabled': {
    type: 'BOOLEAN',
    default: false,
    group: 'Data Mapping',
    doc: 'Let the database round numbers and fractions of seconds that have more digits than their column, with a warning, unless auto.evolve widens the column. Otherwise the record is rejected.',
  },
  'table.name.format': {
    type: 'STRING',
    default: '${topic}',
    group: 'Data Mapping',
    doc: 'The name of the table, such as sales.${topic}. ${source.table}, ${source.schema} and ${source.db} are those of a change event.',
  },
  'pk.mode': {
    type: 'STRING',
    default: null,
    oneOf: KEY_MODES,
    importance: 'HIGH',
    group: 'Data Mapping',
    doc: 'Where the columns of the primary key come from: the key of the record, its value, or its topic, partition and offset (kafka). Default: record_key for change events with a key, upserts and deletes, and otherwise none.',
  },
  'pk.fields': {
    type: 'LIST',
    default: [],
    group: 'Data Mapping',
    doc: 'The columns of the primary key. Default: all fields of the key or value. A key that is a single value needs a name here.',
  },
  'fields.whitelist': {
    type: 'LIST',
    default: [],
    group: 'Data Mapping',
    doc: 'The value fields to store in addition to the primary key. Default: all.',
  },
  'auto.create': {
    type: 'BOOLEAN',
    default: false,
    group: 'DDL Support',
    doc: 'Create a missing table from the record schema.',
  },
  'auto.evolve': {
    type: 'BOOLEAN',
    default: false,
    group: 'DDL Support',
    doc: 'Add missing columns from the record schema, with its defaults, and widen columns that are too narrow for a value. Columns are never removed.',
  },
  'max.retries': {
    type: 'INT',
    default: 10,
    min: 0,
    group: 'Retries',
    doc: 'The maximum number of retries of a batch while the database is unavailable, before the task fails. Deadlocks do not count.',
  },
  'retry.backoff.ms': {
    type: 'INT',
    default: 3000,
    min: 0,
    group: 'Retries',
    doc: 'The time to wait before each retry, in milliseconds.',
  },
  'replace.null.with.default': ignored('BOOLEAN', 'the converters have a setting of this name'),
  'table.types': ignored('LIST', 'the table may also be a view or a partitioned table'),
  'timestamp.precision.mode': ignored('STRING', 'times keep all their digits, up to microseconds'),
  'mssql.use.merge.holdlock': ignored('BOOLEAN', 'it is for SQL Server'),

  // Debezium's names for the settings, where they differ.
  'connection.username': { type: 'STRING', default: null, doc: "Debezium's name for connection.user." },
  'primary.key.mode': { type: 'STRING', default: null, oneOf: KEY_MODES, doc: "Debezium's name for pk.mode." },
  'primary.key.fields': { type: 'LIST', default: [], doc: "Debezium's name for pk.fields." },
  'collection.name.format': { type: 'STRING', default: null, doc: "Debezium's newer name for table.name.format." },
  'schema.evolution': {
    type: 'STRING',
    default: null,
    oneOf: ['none', 'basic'],
    doc: 'basic is the same as auto.create=true and auto.evolve=true.',
  },
  'field.include.list': {
    type: 'LIST',
    default: [],
    doc: 'The value fields to store in addition to the primary key, as FIELD or TOPIC:FIELD.',
  },
  'field.exclude.list': { type: 'LIST', default: [], doc: 'The fields that are not stored, as FIELD or TOPIC:FIELD.' },
  'use.time.zone': { type: 'STRING', default: null, doc: "Debezium's newer name for db.timezone." },
  'database.time_zone': { type: 'STRING', default: null, doc: "Debezium's older name for db.timezone." },
  'flush.max.retries': { type: 'INT', default: null, min: 0, doc: "Debezium's name for max.retries." },
  'flush.retry.delay.ms': { type: 'INT', default: null, min: 0, doc: "Debezium's name for retry.backoff.ms." },
  'quote.identifiers': { type: 'BOOLEAN', default: null, doc: 'false is the same as quote.sql.identifiers=never.' },
  'use.reduction.buffer': ignored('BOOLEAN', 'a batch always writes only the latest state of each row'),
  'connection.provider': ignored('CLASS', 'each task has one connection'),
  'connection.pool.min_size': ignored('INT', 'each task has one connection'),
  'connection.pool.max_size': ignored('INT', 'each task has one connection'),
  'connection.pool.acquire_increment': ignored('INT', 'each task has one connection'),
  'connection.pool.timeout': ignored('LONG', 'each task has one connection'),
  'connection.restart.on.errors': ignored('BOOLEAN', 'a lost connection is always reopened'),
  'dialect.postgres.postgis.schema': ignored('STRING', 'the column type determines how geometries are stored'),
  'dialect.sqlserver.identity.insert': ignored('BOOLEAN', 'it is for SQL Server'),
} as const satisfies ConfigKeys

/** Unsupported settings that would affect what is stored, or where. */
const UNSUPPORTED: Readonly<Record<string, { readonly unless: RegExp; readonly fix: string }>> = {
  'table.naming.strategy': { unless: /\.DefaultTableNamingStrategy$/, fix: 'use table.name.format' },
  'collection.naming.strategy': { unless: /\.DefaultCollectionNamingStrategy$/, fix: 'use table.name.format' },
  'column.naming.strategy': {
    unless: /\.DefaultColumnNamingStrategy$/,
    fix: 'rename fields with the transformation ReplaceField',
  },
  'timestamp.fields.list': { unless: /^$/, fix: 'convert the fields with the transformation TimestampConverter' },
  'string.output.value.column.name': {
    unless: /^record_value$/,
    fix: 'name the field with the transformation HoistField',
  },
}

export type SinkConfig = ConfigOf<typeof SINK_KEYS>

/** The sink's settings, resolved from either Confluent's or Debezium's setting names. */
export interface SinkSettings {
  readonly mode: 'insert' | 'upsert' | 'update'
  readonly keyMode: (typeof KEY_MODES)[number]
  readonly keyFields: readonly string[]
  readonly deletes: boolean
  readonly truncates: boolean
  /** Whether a change of an unidentified row is rejected, because no setting asks to skip or append it. */
  readonly refusesUnkeyed: boolean
  /** Whether the row of an update or delete without a key is found by its old values. */
  readonly findsOldRows: boolean
  readonly truncatesShared: boolean
  readonly rounds: boolean
  readonly timeUnit: SinkConfig['time.unit']
  readonly progressTable: TableName | null
  readonly tableFormat: string
  /**
   * Whether dots in a topic name become underscores, as in Debezium's connector. In Confluent's, they separate schema
   * and table.
   */
  readonly joinsTopic: boolean
  /** Whether names are converted to lowercase, as PostgreSQL does with unquoted names. */
  readonly lowercasesNames: boolean
  /** Whether a database contains schemas, as in PostgreSQL. */
  readonly hasSchemas: boolean
  readonly stores: (topic: string, field: string) => boolean
  readonly creates: boolean
  readonly evolves: boolean
  /** Whether a table gets the new key of its source table. */
  readonly followsKeys: boolean
  readonly zone: string
  readonly batchSize: number
  readonly retries: { readonly max: number; readonly backoffMs: number }
}

/** How records change their tables. The defaults differ for change events with a key, whose table is a copy. */
type WriteSettings = Pick<
  SinkSettings,
  'mode' | 'keyMode' | 'deletes' | 'truncates' | 'refusesUnkeyed' | 'findsOldRows'
>

function writeSettings(config: SinkConfig, kind: RecordKind): WriteSettings {
  const { 'insert.mode': givenMode, 'delete.enabled': givenDeletes } = config
  const givenKeyMode = config['primary.key.mode'] ?? config['pk.mode']
  const needsKey = givenMode === null ? kind === 'keyed-change' : givenMode !== 'insert'
  const keyMode = givenKeyMode ?? (needsKey || givenDeletes === true ? 'record_key' : 'none')
  const hasRowKey = keyMode === 'record_key' || keyMode === 'record_value'
  const mode = givenMode ?? (kind === 'keyed-change' && hasRowKey ? 'upsert' : 'insert')
  const isLog = givenMode === 'insert' || givenKeyMode === 'none' || keyMode === 'kafka'
  const deletes = givenDeletes ?? (keyMode === 'record_key' && mode !== 'insert')
  const refusesUnkeyed = !isLog && !deletes && givenDeletes === null
  const findsOldRows = refusesUnkeyed && keyMode === 'none'
  return { mode, keyMode, deletes, truncates: config['truncate.enabled'] ?? !isLog, refusesUnkeyed, findsOldRows }
}

export function sinkSettings(config: SinkConfig, properties: Properties, kind: RecordKind = 'other'): SinkSettings {
  const isDebezium = isDebeziumConfig(properties)
  const isPostgres = parseAddress(sinkConnection(config)).product === 'postgresql'
  const evolution = config['schema.evolution'] === 'basic'
  const quotes = config['quote.identifiers'] ?? (isDebezium ? false : config['quote.sql.identifiers'] === 'always')
  const writes = writeSettings(config, kind)
  const keyFields = config['primary.key.fields'].length > 0 ? config['primary.key.fields'] : config['pk.fields']
  const [creates, evolves] = [evolution || config['auto.create'], evolution || config['auto.evolve']]
  return {
    ...writes,
    keyFields,
    truncatesShared: config['truncate.shared.tables'],
    timeUnit: config['time.unit'],
    rounds: config['rounding.enabled'],
    progressTable: config['progress.table'] === '' ? null : toTableName(splitName(config['progress.table'])),
    tableFormat: config['collection.name.format'] ?? config['table.name.format'],
    joinsTopic: isDebezium,
    lowercasesNames: !quotes && isPostgres,
    hasSchemas: isPostgres,
    stores: fieldFilter(config),
    creates,
    evolves,
    followsKeys: creates && evolves && writes.deletes && writes.mode === 'upsert' && keyFields.length === 0,
    zone: timeZone(config),
    batchSize: config['batch.size'],
    retries: {
      max: config['flush.max.retries'] ?? config['max.retries'],
      backoffMs: config['flush.retry.delay.ms'] ?? config['retry.backoff.ms'],
    },
  }
}

/** Resolves the connection settings, accepting the names of both Confluent's and Debezium's connector. */
export function sinkConnection(config: SinkConfig): SinkConfig {
  const user = config['connection.user'] ?? config['connection.username']
  return { ...config, 'connection.user': user, 'db.timezone': timeZone(config) }
}

export function sinkProblems(config: SinkConfig, properties: Properties): readonly ConfigProblem[] {
  const problems: ConfigProblem[] = [...connectionProblems(sinkConnection(config))]
  const { 'progress.table': table } = config
  if (table !== '') problems.push(...problemsOf('progress.table', () => splitName(table)))
  if (problems.length > 0) return problems
  const { mode, keyMode, keyFields, deletes } = sinkSettings(config, properties)
  const problem = (key: string, message: string): void => void problems.push({ key, message })
  if (deletes && keyMode !== 'record_key')
    problem(
      'delete.enabled',
      'delete.enabled=true needs pk.mode=record_key, because the key identifies which row to delete.',
    )
  if (mode !== 'insert' && keyMode === 'none')
    problem('insert.mode', `insert.mode=${mode} needs a primary key: set pk.mode to record_key, record_value or kafka.`)
  if (keyMode === 'kafka' && keyFields.length !== 0 && keyFields.length !== 3)
    problem('pk.fields', 'With pk.mode=kafka it names three columns, for the topic, the partition and the offset.')
  for (const [key, { unless, fix }] of Object.entries(UNSUPPORTED))
    if (properties[key] !== undefined && !unless.test(properties[key].trim()))
      problem(key, `This connector does not support ${key}: ${fix}.`)
  return problems
}

function isDebeziumConfig(properties: Properties): boolean {
  return properties['connector.class']?.startsWith('io.debezium.') === true
}

function timeZone(config: SinkConfig): string {
  return config['use.time.zone'] ?? config['database.time_zone'] ?? config['db.timezone']
}

function fieldFilter(config: SinkConfig): SinkSettings['stores'] {
  const included = new Set([...config['fields.whitelist'], ...config['field.include.list']])
  const excluded = new Set(config['field.exclude.list'])
  const has = (names: ReadonlySet<string>, topic: string, field: string): boolean =>
    names.has(field) || names.has(`${topic}:${field}`)
  return (topic, field) => (included.size === 0 || has(included, topic, field)) && !has(excluded, topic, field)
}
