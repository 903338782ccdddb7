import { connectionSettings, type DatabaseName } from '../../harness/databases/connection.ts'
import type { Database } from './database.ts'

/** One connector configuration, which reads some or all of the script's tables. Its name is also its topic prefix. */
export interface Capture {
  readonly name: string
  /** The tables to read. Defaults to all tables. */
  readonly tables?: readonly string[]
  readonly settings: Readonly<Record<string, string>>
}

/** A table of marker rows that show how far the connectors have read. */
export const PROGRESS_TABLE = 'progress'

/** The signal table, into which the connectors write random IDs. */
export const SIGNALS_TABLE = 'signals'

/**
 * The connector configurations. Each combines several settings under test, to keep the number of connectors low:
 * PostgreSQL allows only ten replication clients at once.
 */
const CAPTURES: readonly Capture[] = [
  {
    name: 'as-text',
    settings: {
      'decimal.handling.mode': 'string',
      'time.precision.mode': 'isostring',
      'binary.handling.mode': 'base64',
    },
  },
  {
    name: 'as-connect-types',
    settings: { 'decimal.handling.mode': 'double', 'time.precision.mode': 'connect', 'binary.handling.mode': 'hex' },
  },
  {
    name: 'all-operations',
    tables: ['times', 'customers', 'orders', 'empty_table'],
    settings: {
      'time.precision.mode': 'adaptive_time_microseconds',
      'provide.transaction.metadata': 'true',
      'skipped.operations': 'none',
      'tombstones.on.delete': 'false',
    },
  },
]

const ONLY_POSTGRES: Readonly<Record<string, Capture['settings']>> = {
  'as-connect-types': { 'signal.data.collection': `public.${SIGNALS_TABLE}` },
  'as-text': { 'interval.handling.mode': 'string', 'hstore.handling.mode': 'map', 'include.unknown.datatypes': 'true' },
}

const ONLY_BINARY_LOG: Readonly<Record<string, Capture['settings']>> = {
  'as-connect-types': { 'signal.data.collection': `test.${SIGNALS_TABLE}` },
  'as-text': { 'bigint.unsigned.handling.mode': 'precise' },
  'all-operations': { 'include.schema.changes': 'false' },
}

/** The defaults of Debezium that change values, and that Millrace has only on request. */
const DEBEZIUM_DEFAULTS = {
  postgres: { 'interval.handling.mode': 'numeric', 'unavailable.value.placeholder': '__debezium_unavailable_value' },
  binlog: { 'bigint.unsigned.handling.mode': 'long', 'enable.time.adjuster': 'true' },
}

/** Returns the connector configurations for a database. The first reads all tables with Debezium's defaults. */
export function capturesOf(database: DatabaseName): readonly Capture[] {
  const more = database === 'postgres' ? ONLY_POSTGRES : ONLY_BINARY_LOG
  const captures = CAPTURES.map((capture) => ({ ...capture, settings: { ...capture.settings, ...more[capture.name] } }))
  return [{ name: database, settings: {} }, ...captures]
}

/**
 * Returns a connector's settings. Concurrent connectors on one database need distinct `reader` numbers, which determine
 * the replication slot or server ID.
 */
export function connectorSettings(
  { name: database, settings }: Pick<Database, 'name' | 'settings'>,
  { name, tables, settings: own }: Capture,
  { reader, bootstrap }: { readonly reader: number; readonly bootstrap: readonly string[] },
): Readonly<Record<string, string>> {
  const schema = database === 'postgres' ? 'public' : 'test'
  const list = tables && [...tables, PROGRESS_TABLE].map((table) => `${schema}.${table}`).join()
  return {
    'topic.prefix': name,
    ...DEBEZIUM_DEFAULTS[database === 'postgres' ? 'postgres' : 'binlog'],
    'skipped.operations': 't',
    'snapshot.mode': 'initial',
    'inexact.columns': '*',
    ...connectionSettings({ settings }),
    ...(list === undefined ? {} : { 'table.include.list': list }),
    ...(database === 'postgres'
      ? {
          'connector.class': 'io.debezium.connector.postgresql.PostgresConnector',
          'plugin.name': 'pgoutput',
          'database.dbname': settings['DATABASE'] ?? '',
          'slot.name': `reader_${reader}`,
          'publication.name': `reader_${reader}`,
        }
      : {
          'connector.class': `io.debezium.connector.${database === 'mysql' ? 'mysql.MySqlConnector' : 'mariadb.MariaDbConnector'}`,
          'database.include.list': 'test,second',
          'database.server.id': String(1000 + reader),
          'include.schema.changes': 'true',
          'schema.history.internal.kafka.topic': `schema-history.${name}`,
          'schema.history.internal.kafka.bootstrap.servers': bootstrap.join(),
          ...(database === 'mariadb' ? { 'database.ssl.mode': 'disable' } : {}),
        }),
    ...own,
  }
}
