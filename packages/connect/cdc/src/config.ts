import type { ConfigKeys, ConfigOf } from '@millrace/connect'

/** A key of Debezium without effect. One warning names those that are set. */
export const ignored = (doc: string) =>
  ({ type: 'STRING', default: null, ignored: true, importance: 'LOW', doc }) as const

/** The keys of Debezium that decide which changes become records, and what the records look like. A connector spreads them into its own. */
export const EVENT_KEYS = {
  'topic.prefix': {
    type: 'STRING',
    importance: 'HIGH',
    doc: 'The first part of the names of all topics. It identifies the database: a connector with another prefix begins anew.',
  },
  'topic.delimiter': { type: 'STRING', default: '.', doc: 'What separates the parts of the name of a topic.' },
  'topic.heartbeat.prefix': {
    type: 'STRING',
    default: '__debezium-heartbeat',
    doc: 'The topic of the heartbeats has this name, followed by topic.prefix.',
  },
  'topic.heartbeat.name': { type: 'STRING', default: null, doc: 'The whole name of the topic of the heartbeats.' },
  'topic.transaction': {
    type: 'STRING',
    default: 'transaction',
    doc: 'The topic of the transaction metadata has this name after topic.prefix.',
  },
  'topic.naming.strategy': {
    type: 'CLASS',
    default: 'io.debezium.schema.SchemaTopicNamingStrategy',
    oneOf: ['io.debezium.schema.SchemaTopicNamingStrategy', 'io.debezium.schema.DefaultTopicNamingStrategy'],
    doc: 'Both names stand for PREFIX.SCHEMA.TABLE. Use the transformation RegexRouter for other names.',
  },
  'table.include.list': {
    type: 'LIST',
    default: [],
    importance: 'HIGH',
    doc: 'Regular expressions for the tables to read, such as public.orders. Default: all tables.',
  },
  'table.exclude.list': {
    type: 'LIST',
    default: [],
    importance: 'MEDIUM',
    doc: 'Regular expressions for the tables to leave out.',
  },
  'column.include.list': {
    type: 'LIST',
    default: [],
    importance: 'MEDIUM',
    doc: 'Regular expressions for the columns to read, such as public.orders.id. Keys always have their columns.',
  },
  'column.exclude.list': {
    type: 'LIST',
    default: [],
    importance: 'MEDIUM',
    doc: 'Regular expressions for the columns to leave out of the values, such as public.users.password.',
  },
  'column.propagate.source.type': {
    type: 'LIST',
    default: [],
    doc: 'Columns whose schemas get the type, length and scale that the column has in the database.',
  },
  'datatype.propagate.source.type': {
    type: 'LIST',
    default: [],
    doc: 'The same for all columns of these types.',
  },
  'message.key.columns': {
    type: 'STRING',
    default: null,
    doc: 'Keys of tables that have none, or other ones: public.orders:customer,number;(.*).events:id',
  },
  'tombstones.on.delete': {
    type: 'BOOLEAN',
    default: true,
    doc: 'Write a record without a value after each deletion, so that compaction removes the key.',
  },
  'skipped.operations': {
    type: 'LIST',
    default: ['t'],
    oneOf: ['c', 'u', 'd', 't', 'r', 'none'],
    doc: 'Operations without records: c(reate), u(pdate), d(elete), t(runcate), or none to have them all.',
  },
  'skip.messages.without.change': {
    type: 'BOOLEAN',
    default: false,
    doc: 'Leave out updates that change none of the columns that are read. It needs the row as it was before the update.',
  },
  'provide.transaction.metadata': {
    type: 'BOOLEAN',
    default: false,
    doc: 'Write a record where each transaction begins and ends, and number the changes in it.',
  },
  'heartbeat.interval.ms': {
    type: 'INT',
    default: 0,
    least: 0,
    doc: 'How often a record goes to the topic of the heartbeats; 0 for never. Offsets move without it.',
  },
  'signal.data.collection': {
    type: 'STRING',
    default: null,
    importance: 'MEDIUM',
    doc: 'A table with the columns id, type and data, such as public.signals. Its new rows order snapshots of tables while changes go on. The connector writes into it, too.',
  },
  'incremental.snapshot.chunk.size': {
    type: 'INT',
    default: 1024,
    least: 1,
    doc: 'How many rows such a snapshot reads at once.',
  },
  'incremental.snapshot.watermarking.strategy': {
    type: 'STRING',
    default: 'insert_insert',
    oneOf: ['insert_insert', 'insert_delete'],
    doc: 'With insert_delete the rows that the connector writes into the table for signals are deleted again.',
  },
  'event.processing.failure.handling.mode': {
    type: 'STRING',
    default: 'fail',
    oneOf: ['fail', 'warn', 'skip', 'ignore'],
    doc: 'What to do with a change that cannot be converted: fail the task, or leave the change out with a warning or without.',
  },
  'decimal.handling.mode': {
    type: 'STRING',
    default: 'precise',
    oneOf: ['precise', 'double', 'string'],
    doc: 'Decimal numbers as Decimal (all digits, in bytes), as floating point numbers (rounded) or as text (all digits).',
  },
  'time.precision.mode': {
    type: 'STRING',
    default: 'adaptive',
    oneOf: ['adaptive', 'adaptive_time_microseconds', 'microseconds', 'nanoseconds', 'connect', 'isostring'],
    doc: 'The unit of times: that of the column, microseconds, nanoseconds, Kafka Connect (milliseconds) or text.',
  },
  'binary.handling.mode': {
    type: 'STRING',
    default: 'bytes',
    oneOf: ['bytes', 'base64', 'base64-url-safe', 'hex'],
    doc: 'Binary columns as bytes or as text.',
  },
  'schema.name.adjustment.mode': {
    type: 'STRING',
    default: 'none',
    oneOf: ['none', 'avro', 'avro_unicode'],
    doc: 'Replace characters that Avro does not allow in the names of schemas by _ or by _u and their code.',
  },
  'field.name.adjustment.mode': {
    type: 'STRING',
    default: 'none',
    oneOf: ['none', 'avro', 'avro_unicode'],
    doc: 'The same for the names of columns.',
  },
  converters: {
    type: 'STRING',
    default: null,
    doc: 'Must not be set: converters of single columns are Java classes. Use transformations.',
  },
  'post.processors': {
    type: 'STRING',
    default: null,
    doc: 'Must not be set: they are Java classes. Use transformations.',
  },
  'max.queue.size': ignored('The worker limits what is in memory by bytes.'),
  'max.queue.size.in.bytes': ignored('The setting memory.bytes of the worker does that.'),
  'max.batch.size': ignored('Batches have the size that the worker can take.'),
  'poll.interval.ms': ignored('Changes are read as they come.'),
  'query.fetch.size': ignored('Rows are read in parts that fit into the memory of the task.'),
  'errors.max.retries': ignored('Failed tasks start again after growing pauses, without an end.'),
  'retriable.restart.connector.wait.ms': ignored('Failed tasks start again after growing pauses.'),
  'event.converting.failure.handling.mode': ignored('event.processing.failure.handling.mode counts for all errors.'),
  'extended.headers.enabled': ignored('Records have no headers with the names of connector and task.'),
  'include.schema.comments': ignored('Comments on columns are not read.'),
  'topic.cache.size': ignored('Names of topics are made once for each table.'),
  'custom.metric.tags': ignored('Metrics have the names of connector and task.'),
  'signal.enabled.channels': ignored('Signals come through the table in signal.data.collection.'),
  'signal.poll.interval.ms': ignored('Signals are read with the other changes.'),
  'incremental.snapshot.allow.schema.changes': ignored('Tables may always be altered during a snapshot.'),
  'notification.enabled.channels': ignored('The status of the task tells what it does.'),
} as const satisfies ConfigKeys

export type EventConfig = ConfigOf<typeof EVENT_KEYS>

/** Reads `database.initial.statements`: they are separated by semicolons, and two semicolons are one within a statement. */
export function initialStatements(text: string | null): readonly string[] {
  return (text ?? '')
    .split(/(?<!;);(?!;)/)
    .map((statement) => statement.replaceAll(';;', ';').trim())
    .filter((statement) => statement !== '')
}
