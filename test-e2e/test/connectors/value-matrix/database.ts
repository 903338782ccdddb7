import { connect, type DatabaseName, type Sql } from '../../../src/harness/databases/connection.ts'
import { POSTGRES_TYPES } from '../../../src/harness/every-column/postgres-columns.ts'
import { type Started, urlOf } from '../../../src/harness/every-column/servers.ts'
import { type Cell, listCells } from './values.ts'

export interface Database extends AsyncDisposable {
  readonly name: DatabaseName
  readonly server: Started
  readonly url: string
  readonly sql: Sql
}

export async function openDatabase(name: DatabaseName, server: Started): Promise<Database> {
  const sql = await connect(name, server)
  await sql.query(
    name === 'postgres'
      ? "SET TIME ZONE 'UTC'"
      : "SET time_zone = '+00:00', sql_mode = 'STRICT_ALL_TABLES,ALLOW_INVALID_DATES'",
  )
  const url = urlOf(name === 'postgres' ? 'postgresql' : name, server)
  return { name, server, sql, url, [Symbol.asyncDispose]: () => sql.close() }
}

/** The ID of the row that follows the values. */
export const LAST_ID = 9_999

/** Creates the table `matrix` with one row per value, and the empty table `copied` with the same columns. */
export async function createTables({ name, sql }: Database): Promise<readonly Cell[]> {
  const [row] = await sql.query('SELECT version() AS version')
  const cells = listCells(name, Number(/\d+/.exec(String(row?.['version']))))
  if (name === 'postgres')
    await sql.query([...POSTGRES_TYPES, 'CREATE EXTENSION hstore', 'CREATE EXTENSION ltree'].join(';'))
  const columns = [...new Set(cells.map(({ column, type }) => `${column} ${type}`))].join()
  for (const table of ['matrix', 'copied'])
    await sql.query(
      `CREATE TABLE ${table} (id integer PRIMARY KEY, ${columns})${name === 'postgres' ? '' : ' CHARSET utf8mb4'}`,
    )
  await insertRows(sql, cells)
  return cells
}

export async function insertRows(sql: Sql, cells: readonly Cell[]): Promise<void> {
  const inserts = cells.map((cell) => `INSERT INTO matrix (id, ${cell.column}) VALUES (${cell.id}, ${cell.sql})`)
  await sql.query(['BEGIN', ...inserts, `INSERT INTO matrix (id) VALUES (${LAST_ID})`, 'COMMIT'].join(';'))
}

/** Reads a column by row ID, as text that the database itself has formatted without rounding. */
export async function readColumn(
  { name, sql }: Database,
  table: string,
  { column, type }: Pick<Cell, 'column' | 'type'>,
): Promise<ReadonlyMap<number, string | null>> {
  const text = name === 'postgres' ? postgresText(column, type) : mysqlText(column, type)
  const rows = await sql.query<{ id: number; value: string | null }>(`SELECT id, ${text} AS value FROM ${table}`)
  return new Map(rows.map(({ id, value }) => [id, value]))
}

/** Equal values get the same text: a day and 24 hours, one instant in two time zones, and 1.50 and 1.5. */
function postgresText(column: string, type: string): string {
  if (type === 'interval') return `justify_hours(${column})::text`
  if (type === 'interval[]') return `justify_hours(${column}[1])::text || cardinality(${column})`
  if (type === 'numeric') return `trim_scale(${column})::text`
  return type === 'timetz' ? `(${column} AT TIME ZONE 'UTC')::text` : `${column}::text`
}

function mysqlText(column: string, type: string): string {
  if (/^bit|binary|blob|vector|geometry|point|linestring|polygon|bytea/.test(type))
    return `CONCAT('\\\\x', LOWER(HEX(${column})))`
  return `CAST(${column}${/^(float|real)/.test(type) ? ' + 0E0' : ''} AS CHAR)`
}
