import type { ConfigKeys, ConfigOf, SourceRecord } from '@millrace/connect'

/** The prefix of the setting that overrides one table's snapshot query. The table name follows it. */
export const SELECT_OVERRIDES = 'snapshot.select.statement.overrides.'

/** Declares a Debezium setting that is accepted but has no effect. One warning lists all such settings in use. */
export const ignored = (doc: string) =>
  ({ type: 'STRING', default: null, ignored: true, importance: 'LOW', doc }) as const

/**
 * The Debezium settings that do not depend on the database, such as which changes are captured and how their records
 * are formatted. Each CDC connector includes them in its own settings.
 */
export const EVENT_KEYS = {
  'topic.prefix': {
    type: 'STRING',
    importance: 'HIGH',
    doc: 'The prefix of all topic names. It identifies the database: a connector with a different prefix starts over.',
  },
  'topic.delimiter': { type: 'STRING', default: '.', doc: 'The delimiter between the parts of topic names.' },
  'topic.heartbeat.prefix': {
    type: 'STRING',
    default: '__debezium-heartbeat',
    doc: 'The prefix of the heartbeat topic name. topic.prefix follows it.',
  },
  'topic.heartbeat.name': { type: 'STRING', default: null, doc: 'The full name of the heartbeat topic.' },
  'topic.transaction': {
    type: 'STRING',
    default: 'transaction',
    doc: 'The name of the transaction metadata topic, after topic.prefix.',
  },
  'topic.naming.strategy': {
    type: 'CLASS',
    default: 'io.debezium.schema.SchemaTopicNamingStrategy',
    oneOf: ['io.debezium.schema.SchemaTopicNamingStrategy', 'io.debezium.schema.DefaultTopicNamingStrategy'],
    doc: 'Both strategies produce PREFIX.SCHEMA.TABLE. Use the RegexRouter transform for other names.',
  },
  'table.include.list': {
    type: 'LIST',
    default: [],
    importance: 'HIGH',
    doc: 'Regular expressions for the tables to capture, such as public.orders. Default: all tables.',
  },
  'table.exclude.list': {
    type: 'LIST',
    default: [],
    importance: 'MEDIUM',
    doc: 'Regular expressions for the tables to exclude.',
  },
  'column.include.list': {
    type: 'LIST',
    default: [],
    importance: 'MEDIUM',
    doc: 'Regular expressions for the columns to capture, such as public.orders.id. Keys always keep their columns.',
  },
  'column.exclude.list': {
    type: 'LIST',
    default: [],
    importance: 'MEDIUM',
    doc: 'Regular expressions for the columns to exclude from record values, such as public.users.password.',
  },
  'column.rules.optional': {
    type: 'BOOLEAN',
    default: false,
    doc: 'Continue if a mask or column.exclude.list matches no column, or its column may have been renamed.',
  },
  'column.propagate.source.type': {
    type: 'LIST',
    default: [],
    doc: 'Columns whose schemas include the source type, length and scale.',
  },
  'datatype.propagate.source.type': {
    type: 'LIST',
    default: [],
    doc: 'Data types whose columns have the source type, length and scale in their schemas.',
  },
  'message.key.columns': {
    type: 'STRING',
    default: null,
    doc: 'Custom key columns, which replace the primary key: public.orders:customer,number;(.*).events:id',
  },
  'tombstones.on.delete': {
    type: 'BOOLEAN',
    default: true,
    doc: 'Write a tombstone after each delete event, so that compaction removes the key.',
  },
  'skipped.operations': {
    type: 'LIST',
    default: null,
    oneOf: ['c', 'u', 'd', 't', 'r', 'none'],
    doc: 'Operations to skip: c(reate), u(pdate), d(elete), t(runcate), or none. Default: the rows of a truncated table get delete events, and only a table without a key gets a truncate event.',
  },
  'reread.exclude.list': {
    type: 'LIST',
    default: [],
    doc: 'Regular expressions for the tables whose topics are not repaired automatically. The status warns about them instead.',
  },
  'skip.messages.without.change': {
    type: 'BOOLEAN',
    default: false,
    doc: 'Skip updates that change no captured column. It requires the old row.',
  },
  'provide.transaction.metadata': {
    type: 'BOOLEAN',
    default: false,
    doc: 'Write BEGIN and END events for each transaction, and number its change events.',
  },
  'heartbeat.interval.ms': {
    type: 'INT',
    default: 0,
    min: 0,
    doc: 'How often to write a heartbeat record; 0 disables heartbeats. Offsets advance without them.',
  },
  'database.initial.statements': {
    type: 'STRING',
    default: null,
    doc: 'SQL to run on each new connection, separated by semicolons; use two for a literal semicolon.',
  },
  'snapshot.include.collection.list': {
    type: 'LIST',
    default: [],
    doc: 'Regular expressions for the tables to include in a snapshot. Default: those of table.include.list.',
  },
  'snapshot.delay.ms': { type: 'LONG', default: 0, min: 0, doc: 'How long to wait before a snapshot.' },
  'heartbeat.action.query': { type: 'STRING', default: null, doc: 'SQL to run with each heartbeat.' },
  'signal.data.collection': {
    type: 'STRING',
    default: null,
    importance: 'MEDIUM',
    doc: 'The signaling table, such as public.signals, with the columns id, type and data. Rows inserted into it trigger incremental snapshots. The connector also writes watermarks to it.',
  },
  'incremental.snapshot.chunk.size': {
    type: 'INT',
    default: 1024,
    min: 1,
    doc: 'The maximum number of rows per chunk of an incremental snapshot.',
  },
  'incremental.snapshot.watermarking.strategy': {
    type: 'STRING',
    default: 'insert_insert',
    oneOf: ['insert_insert', 'insert_delete'],
    doc: 'With insert_delete, the connector deletes its watermark rows from the signaling table.',
  },
  'event.processing.failure.handling.mode': {
    type: 'STRING',
    default: null,
    oneOf: ['fail', 'warn', 'skip', 'ignore'],
    doc: 'How to handle a change that cannot be converted: fail the task, skip the change with a warning, or skip it without one. Default: errors.tolerance applies.',
  },
  'decimal.handling.mode': {
    type: 'STRING',
    default: 'precise',
    oneOf: ['precise', 'double', 'string'],
    doc: 'Represent decimals as Decimal (exact, in bytes), as doubles (rounded) or as strings (exact).',
  },
  'time.precision.mode': {
    type: 'STRING',
    default: 'adaptive',
    oneOf: ['adaptive', 'adaptive_time_microseconds', 'microseconds', 'nanoseconds', 'connect', 'isostring'],
    doc: 'The precision of temporal values: that of the column, microseconds, nanoseconds, Kafka Connect (milliseconds) or ISO strings.',
  },
  'binary.handling.mode': {
    type: 'STRING',
    default: 'bytes',
    oneOf: ['bytes', 'base64', 'base64-url-safe', 'hex'],
    doc: 'Represent binary columns as bytes or as encoded strings.',
  },
  'schema.name.adjustment.mode': {
    type: 'STRING',
    default: 'none',
    oneOf: ['none', 'avro', 'avro_unicode'],
    doc: 'Replace characters that Avro does not allow in schema names with _, or with _u and their Unicode value.',
  },
  'field.name.adjustment.mode': {
    type: 'STRING',
    default: 'none',
    oneOf: ['none', 'avro', 'avro_unicode'],
    doc: 'Like schema.name.adjustment.mode, for field names.',
  },
  converters: {
    type: 'STRING',
    default: null,
    doc: 'Not supported: custom converters are Java classes. Use transforms.',
  },
  'post.processors': {
    type: 'STRING',
    default: null,
    doc: 'Not supported: post processors are Java classes. Use transforms.',
  },
  'max.queue.size': ignored('The worker limits buffered records by bytes.'),
  'max.queue.size.in.bytes': ignored('Use the worker setting memory.bytes.'),
  'max.batch.size': ignored('The worker determines the batch size.'),
  'poll.interval.ms': ignored('Changes are streamed as they arrive.'),
  'query.fetch.size': ignored('Rows are fetched in batches that fit the memory limit of the task.'),
  'errors.max.retries': ignored('Failed tasks restart indefinitely, with exponential backoff.'),
  'retriable.restart.connector.wait.ms': ignored('Failed tasks restart with exponential backoff.'),
  'event.converting.failure.handling.mode': ignored('event.processing.failure.handling.mode applies to all errors.'),
  'extended.headers.enabled': ignored('Records have no headers with the connector and task names.'),
  'include.schema.comments': ignored('Column comments are not captured.'),
  'topic.cache.size': ignored('Topic names are computed once per table.'),
  'custom.metric.tags': ignored('Metrics are labeled with the connector and task names.'),
  'signal.enabled.channels': ignored('Signals arrive only through the signaling table, signal.data.collection.'),
  'signal.poll.interval.ms': ignored('Signals are read with the other changes.'),
  'incremental.snapshot.allow.schema.changes': ignored('Tables may always be altered during a snapshot.'),
  'notification.enabled.channels': ignored('The task status reports progress.'),
} as const satisfies ConfigKeys

export type EventConfig = ConfigOf<typeof EVENT_KEYS>

/** Each connector defines its own snapshot modes. */
export type SnapshotConfig = EventConfig & { readonly 'snapshot.mode': string }

/** Whether the topics of all tables get truncate events. By default, only those of tables without a key do. */
export function writesTruncates(config: EventConfig): boolean {
  return config['skipped.operations']?.includes('t') === false
}

/** Whether a record is a change event whose key stands for one row, and gets a tombstone when that row is deleted. */
export function isChangelog({ value }: SourceRecord, config: EventConfig): boolean {
  const hasDefaults = config['skipped.operations'] === null && config['message.key.columns'] === null
  return hasDefaults && config['tombstones.on.delete'] && value.schema?.name?.endsWith('Envelope') === true
}

/** Parses `database.initial.statements`: semicolons separate the statements, and two semicolons are a literal one. */
export function initialStatements(text: string | null): readonly string[] {
  return (text ?? '')
    .split(/(?<!;);(?!;)/)
    .map((statement) => statement.replaceAll(';;', ';').trim())
    .filter((statement) => statement !== '')
}
