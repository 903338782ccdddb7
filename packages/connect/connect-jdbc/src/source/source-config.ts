import type { ConfigKeys, ConfigOf, ConfigProblem, Properties } from '@millrace/connect'
import { CONNECTION_KEYS, connectionProblems, ignored } from '../connection-config.ts'

export const SOURCE_KEYS = {
  ...CONNECTION_KEYS,
  mode: {
    type: 'STRING',
    oneOf: ['bulk', 'incrementing', 'timestamp', 'timestamp+incrementing'],
    importance: 'HIGH',
    group: 'Mode',
    doc: 'Which rows each poll reads: all of them (bulk), those with a greater incrementing value, those with a later timestamp, or both.',
  },
  'incrementing.column.name': {
    type: 'STRING',
    default: '',
    group: 'Mode',
    doc: 'A strictly increasing column that identifies new rows. Default: the auto-increment column.',
  },
  'timestamp.column.name': {
    type: 'LIST',
    default: [],
    group: 'Mode',
    doc: 'The column with the time of the last change of a row. If several are listed, the first that is not null is used.',
  },
  'timestamp.initial': {
    type: 'LONG',
    default: null,
    group: 'Mode',
    doc: 'Start with changes after this timestamp, in milliseconds since 1970; -1 is the first start of the connector. Default: the oldest row.',
  },
  'timestamp.delay.interval.ms': {
    type: 'LONG',
    default: 0,
    min: 0,
    group: 'Mode',
    doc: 'Read rows only when their timestamp is at least this old. It covers timestamps from the clock of an application, and transactions that the database does not show.',
  },
  'open.transactions.wait': {
    type: 'BOOLEAN',
    default: true,
    group: 'Mode',
    doc: 'Read a row only when no open transaction can still commit a row with an earlier timestamp or a lower number.',
  },
  'validate.non.null': {
    type: 'BOOLEAN',
    default: true,
    group: 'Mode',
    doc: 'Refuse to start if the incrementing or timestamp columns are nullable. Rows with a null there are never read.',
  },
  query: {
    type: 'STRING',
    default: '',
    group: 'Mode',
    doc: 'Read the result of this query instead of tables. The connector wraps it in its own conditions.',
  },
  'query.suffix': {
    type: 'STRING',
    default: '',
    group: 'Mode',
    doc: 'Appended to each query.',
  },
  'table.whitelist': {
    type: 'LIST',
    default: [],
    group: 'Database',
    doc: 'The tables to read, such as orders or sales.orders. Default: all.',
  },
  'table.blacklist': { type: 'LIST', default: [], group: 'Database', doc: 'The tables that are not read.' },
  'table.include.list': {
    type: 'LIST',
    default: [],
    group: 'Database',
    doc: 'Regular expressions that match the full names of the tables to read, such as sales\\..*.',
  },
  'table.exclude.list': {
    type: 'LIST',
    default: [],
    group: 'Database',
    doc: 'Regular expressions that match the full names of the tables to exclude.',
  },
  'schema.pattern': {
    type: 'STRING',
    default: null,
    group: 'Database',
    doc: 'The schemas with tables to read, as a LIKE pattern: % matches any string and _ one character.',
  },
  'table.types': {
    type: 'LIST',
    default: ['TABLE'],
    group: 'Database',
    doc: 'The table types to read, such as TABLE,VIEW.',
  },
  'table.poll.interval.ms': {
    type: 'LONG',
    default: 60_000,
    min: 1,
    group: 'Connector',
    doc: 'How often the connector checks for new tables.',
  },
  'poll.interval.ms': {
    type: 'INT',
    default: 5_000,
    min: 0,
    importance: 'HIGH',
    group: 'Connector',
    doc: 'The time between two polls of a table.',
  },
  'batch.max.rows': {
    type: 'INT',
    default: 1_000,
    min: 1,
    group: 'Connector',
    doc: 'How many rows are read at once.',
  },
  'topic.prefix': {
    type: 'STRING',
    importance: 'HIGH',
    group: 'Connector',
    doc: 'Prepended to the table name to form the topic name. With a query it is the full topic name.',
  },
  'numeric.mapping': {
    type: 'STRING',
    default: null,
    oneOf: ['none', 'precision_only', 'best_fit', 'best_fit_eager_double'],
    group: 'Connector',
    doc: 'How NUMERIC columns are mapped: to decimals (none), to integers where they fit (precision_only), also to floats with up to 18 digits (best_fit), or to floats for all with a fractional part.',
  },
  'numeric.precision.mapping': {
    type: 'BOOLEAN',
    default: false,
    doc: 'Older form of numeric.mapping=precision_only.',
  },
  'timestamp.granularity': {
    type: 'STRING',
    default: null,
    oneOf: [
      'adaptive',
      'connect_logical',
      'micros_long',
      'micros_string',
      'micros_iso_datetime_string',
      'nanos_long',
      'nanos_string',
      'nanos_iso_datetime_string',
    ],
    group: 'Connector',
    doc: "How timestamps are written: as Kafka Connect's Timestamp, which has millisecond precision, or more precisely as a number or string. adaptive uses Debezium's microsecond types for the columns that need them. Default: adaptive, or for a connector that began with connect_logical, a rejection of microseconds.",
  },
  'max.buffer.size': ignored('INT', 'rows are read when there is room for them'),
  'poll.linger.ms': ignored('LONG', 'records are written as soon as they are read'),
  'query.retry.attempts': ignored('STRING', 'a failed query is retried until it succeeds'),
  'query.masked': ignored('STRING', 'queries are not written to the log'),
  'transaction.isolation.mode': ignored('STRING', 'a statement reads what is committed when it begins'),
  'table.monitoring.startup.polling.limit.ms': ignored('LONG', 'the tables are known before tasks start'),
} as const satisfies ConfigKeys

/** The task property that lists the task's tables, in the Java connector's format. */
export const TABLES = 'tables'

export type SourceConfig = ConfigOf<typeof SOURCE_KEYS>

/** Unsupported settings that would change which rows are read. */
const UNSUPPORTED: Readonly<Record<string, string>> = {
  'timestamp.columns.mapping': 'run a connector for the tables with other columns',
  'incrementing.column.mapping': 'run a connector for the tables with other columns',
  'catalog.pattern': 'name the database in connection.url',
}

export function isTimestampMode({ mode }: SourceConfig): boolean {
  return mode.startsWith('timestamp')
}

export function isIncrementingMode({ mode }: SourceConfig): boolean {
  return mode.endsWith('incrementing')
}

export function sourceProblems(config: SourceConfig, properties: Properties): readonly ConfigProblem[] {
  const problems: ConfigProblem[] = [...connectionProblems(config)]
  const problem = (key: string, message: string): void => void problems.push({ key, message })
  if (isTimestampMode(config) && config['timestamp.column.name'].length === 0)
    problem('timestamp.column.name', `mode=${config.mode} needs timestamp.column.name.`)
  const lists = ['table.whitelist', 'table.blacklist', 'table.include.list', 'table.exclude.list'] as const
  const isSet = (key: (typeof lists)[number]): boolean => config[key].length > 0
  if (config.query !== '' && lists.some(isSet)) problem('query', 'query cannot be combined with lists of tables.')
  if (config.query !== '' && isIncrementingMode(config) && config['incrementing.column.name'] === '')
    problem('incrementing.column.name', `mode=${config.mode} with a query needs incrementing.column.name.`)
  if (isSet('table.whitelist') && isSet('table.blacklist'))
    problem('table.blacklist', 'table.whitelist and table.blacklist cannot be combined.')
  for (const key of ['table.include.list', 'table.exclude.list'] as const)
    for (const pattern of config[key])
      if (tryParseRegex(pattern) === null) problem(key, `"${pattern}" is not a valid regular expression.`)
  for (const [key, fix] of Object.entries(UNSUPPORTED))
    if ((properties[key] ?? '').trim() !== '') problem(key, `This connector does not support ${key}: ${fix}.`)
  if (config.mode === 'timestamp' && /\b(limit|fetch)\b/i.test(config['query.suffix']))
    problem(
      'query.suffix',
      'With mode=timestamp, a limit loses the rows that share their timestamp with the last row of a query. Remove it, or use mode=timestamp+incrementing.',
    )
  return problems
}

/** Compiles a case-insensitive pattern that must match the whole name. Returns null if it is invalid. */
export function tryParseRegex(text: string): RegExp | null {
  try {
    return new RegExp(`^(?:${text})$`, 'i')
  } catch {
    return null
  }
}
