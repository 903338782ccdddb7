import { type ChangeEvents, createFilter, MissingTables, type NameLister, type NumberedTables } from '@millrace/cdc'
import type { Client } from 'pg'
import type { PostgresConfig } from '../config.ts'
import { queryWithTimeout } from '../server/connection.ts'
import { ANCESTORS, IS_USER_TABLE } from './catalog.ts'
import type { CurrentTable } from './current-tables.ts'

/** Returns a predicate for the captured tables. */
export function tableFilter(
  config: PostgresConfig,
  events: ChangeEvents,
): (path: readonly [string, string]) => boolean {
  const includesSchema = createFilter(config['schema.include.list'], config['schema.exclude.list'])
  return (path) => events.includes(path) && (includesSchema(path[0]) || events.signals.has(path))
}

/** The captured tables that have topics, without the signaling table. */
export function capturedTables(
  tables: readonly CurrentTable[],
  config: PostgresConfig,
  events: ChangeEvents,
): readonly CurrentTable[] {
  const includes = tableFilter(config, events)
  return tables.filter(({ path, hasTopic }) => hasTopic && includes(path) && !events.signals.has(path))
}

/** The include and exclude settings, grouped by the kind of name that they match. */
const LISTS = {
  schema: ['schema.include.list', 'schema.exclude.list'],
  table: ['table.include.list', 'table.exclude.list'],
  column: ['column.include.list', 'column.exclude.list'],
} as const

const FROM = `FROM pg_class JOIN pg_namespace n ON n.oid = relnamespace`
const WHERE = `WHERE relkind IN ('r', 'p') AND ${IS_USER_TABLE}`
const COLUMN = `nspname || '.' || relname || '.' || attname`
const FROM_COLUMNS = `${FROM} JOIN pg_attribute ON attrelid = pg_class.oid ${WHERE} AND attnum > 0 AND NOT attisdropped`
const NAMES = {
  schema: `SELECT DISTINCT nspname AS name ${FROM} ${WHERE} ORDER BY 1`,
  table: `SELECT nspname || '.' || relname AS name ${FROM} ${WHERE} ORDER BY 1`,
  column: `SELECT ${COLUMN} AS name ${FROM_COLUMNS} ORDER BY nspname, relname, attnum`,
}

export function missingTables(config: PostgresConfig): MissingTables<keyof typeof LISTS> {
  // The name may be prefixed with the database.
  const signals = config['signal.data.collection']?.split('.').slice(-2).join('.') ?? null
  return new MissingTables({ config, lists: LISTS, signals })
}

/** The fully qualified names of schemas, tables or columns, such as `public.orders.total`. */
export function nameLister(sql: Client): NameLister<keyof typeof LISTS> {
  return async (kind, max) => {
    const { rows } = await sql.query<{ name: string }>(queryWithTimeout(`${NAMES[kind]} LIMIT ${max}`))
    return rows.map(({ name }) => name)
  }
}

const NUMBERS = `
  SELECT nspname || '.' || relname AS name, pg_class.oid AS id, relkind = 'p' AS "isPartitioned",
    ${ANCESTORS('pg_class.oid')} AS ancestors,
    (SELECT coalesce(json_object_agg(attname, attnum), '{}') FROM pg_attribute
     WHERE attrelid = pg_class.oid AND attnum > 0 AND NOT attisdropped) AS numbers
  ${FROM} ${WHERE}`

const SERVER = `SELECT system_identifier::text AS server,
  EXISTS (SELECT FROM pg_replication_slots WHERE slot_name = $1) AS "hasPosition" FROM pg_control_system()`

export async function numberedTables(sql: Client, slot: string): Promise<NumberedTables> {
  const [server] = (await sql.query<NumberedTables>(queryWithTimeout(SERVER, [slot]))).rows
  const { rows } = await sql.query<NumberedTables['tables'][number]>(queryWithTimeout(NUMBERS))
  return { ...(server as NumberedTables), tables: rows }
}
