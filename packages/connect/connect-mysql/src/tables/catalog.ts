import type { Database } from '../server/connection.ts'
import { errorCode, orNull } from '../server/errors.ts'
import { collationCharset } from '../statements/column-definition.ts'
import type { Path } from '../statements/alter-table.ts'
import type { ColumnShape, TableShape } from './shape.ts'
import { parseType, unquote } from './sql-type.ts'

interface ColumnRow {
  readonly db: string
  readonly tab: string
  readonly name: string
  readonly type: string
  readonly charset: string | null
  readonly nullable: string
  readonly value: string | null
  readonly extra: string
}

interface TableRow {
  readonly db: string
  readonly tab: string
  readonly collation: string | null
}

interface KeyRow {
  readonly db: string
  readonly tab: string
  readonly key_name: string
  readonly name: string | null
  readonly nullable: string | null
}

const SYSTEM = ['information_schema', 'performance_schema', 'mysql', 'sys']
/** Whether a table is in a system database, which is never captured. */
export function isSystem([database]: Path): boolean {
  return SYSTEM.includes(database.toLowerCase())
}

/** The SQL condition that excludes system tables. */
export const IS_USER_TABLE = `TABLE_SCHEMA NOT IN (${SYSTEM.map((name) => `'${name}'`).join()})`
const IS_GIVEN_TABLE = 'TABLE_SCHEMA = ? AND TABLE_NAME = ?'

const columnsOf = (which: string): string => `SELECT TABLE_SCHEMA AS db, TABLE_NAME AS tab, COLUMN_NAME AS name,
  COLUMN_TYPE AS type, CHARACTER_SET_NAME AS charset, IS_NULLABLE AS nullable, COLUMN_DEFAULT AS value, EXTRA AS extra
  FROM information_schema.COLUMNS WHERE ${which} ORDER BY TABLE_SCHEMA, TABLE_NAME, ORDINAL_POSITION`

/**
 * Selects the tables. This is not joined with the column query, because MariaDB would then open every table on the
 * server.
 */
const tablesOf = (which: string): string => `SELECT TABLE_SCHEMA AS db, TABLE_NAME AS tab, TABLE_COLLATION AS collation
  FROM information_schema.TABLES WHERE ${which} AND TABLE_TYPE IN ('BASE TABLE', 'SYSTEM VERSIONED')`

const keysOf = (which: string): string => `SELECT TABLE_SCHEMA AS db, TABLE_NAME AS tab, INDEX_NAME AS key_name,
  COLUMN_NAME AS name, NULLABLE AS nullable FROM information_schema.STATISTICS
  WHERE ${which} AND NON_UNIQUE = 0 ORDER BY TABLE_SCHEMA, TABLE_NAME, INDEX_NAME, SEQ_IN_INDEX`

export interface CurrentTable {
  readonly path: Path
  readonly shape: TableShape
}

/** Reads the current structure of all tables, sorted by name, or of only the given table. */
export async function readTables(database: Database, onlyTable?: Path): Promise<readonly CurrentTable[]> {
  const which = onlyTable === undefined ? IS_USER_TABLE : IS_GIVEN_TABLE
  const columns = await database.rows<ColumnRow>(columnsOf(which), onlyTable)
  const keys = await database.rows<KeyRow>(keysOf(which), onlyTable)
  const nameOf = ({ db, tab }: ColumnRow | KeyRow | TableRow): string => JSON.stringify([db, tab])
  const tables = new Map((await database.rows<TableRow>(tablesOf(which), onlyTable)).map((row) => [nameOf(row), row]))
  const keysByTable = Map.groupBy(keys, nameOf)
  return Array.from(Map.groupBy(columns, nameOf)).flatMap(([name, rows]) => {
    const table = tables.get(name)
    if (table === undefined) return []
    const shape = {
      columns: rows.map((row) => toColumnShape(row, database.isMariaDb)),
      key: chooseKey(keysByTable.get(name) ?? []),
      ...(keysByTable.get(name)?.some((row) => row.key_name === 'PRIMARY') && { hasPrimaryKey: true as const }),
      ...(table.collation && { charset: collationCharset(table.collation) }),
    }
    return { path: [table.db, table.tab] as const, shape }
  })
}

/** Lists the user tables that a view of information_schema names. `from` is the view with a WHERE clause. */
export async function listTables(database: Database, from: string): Promise<readonly Path[]> {
  const rows = await database.rows<{ readonly db: string; readonly name: string }>(
    `SELECT DISTINCT TABLE_SCHEMA AS db, TABLE_NAME AS name FROM information_schema.${from} AND ${IS_USER_TABLE} ORDER BY 1, 2`,
  )
  return rows.map(({ db, name }) => [db, name])
}

/** Whether a table may have rows now. It does not wait long for a lock, because streaming would wait too. */
export async function hasRows(database: Database, path: Path): Promise<boolean> {
  const select = `SELECT 1 FROM ${quotedName(path)} LIMIT 1`
  const query = database.isMariaDb
    ? `SET STATEMENT lock_wait_timeout = 1 FOR ${select}`
    : select.replace('1', '/*+ SET_VAR(lock_wait_timeout = 1) */ 1')
  return (await orNull(database.rows(query)))?.length !== 0
}

/**
 * Returns a text that describes the sort order of the given columns. The text stays the same if a column is merely
 * widened.
 */
export async function describeOrder(database: Database, path: Path, names: readonly string[]): Promise<string> {
  const columns = await database.rows<{
    readonly name: string
    readonly type: string
    readonly collation: string | null
  }>(
    `SELECT COLUMN_NAME AS name, COLUMN_TYPE AS type, COLLATION_NAME AS collation FROM information_schema.COLUMNS WHERE ${IS_GIVEN_TABLE}`,
    path,
  )
  const described = names.map((name) => {
    const { type = '', collation = null } = columns.find((column) => column.name === name) ?? {}
    const { name: kind, labels } = parseType(type)
    return [name, kind.endsWith('int') ? 'integer' : kind, ...labels, collation ?? ''].join(' ').trim()
  })
  return described.join()
}

/**
 * Takes a metadata lock: waits for DDL on a table, and blocks further DDL until the transaction ends. Returns whether
 * the table exists.
 */
export async function lockMetadata(database: Database, path: Path): Promise<boolean> {
  if (await isViewOrSequence(database, path)) return false
  try {
    await database.run(`SELECT 1 FROM ${quotedName(path)} LIMIT 0`)
    return true
  } catch (error) {
    if (['ER_NO_SUCH_TABLE', 'ER_BAD_DB_ERROR'].includes(errorCode(error))) return false
    throw error
  }
}

/**
 * Whether the name is a view or sequence. `RENAME TABLE` also renames these, and the binlog does not distinguish them
 * from tables.
 */
async function isViewOrSequence(database: Database, path: Path): Promise<boolean> {
  const query = `SELECT 1 FROM information_schema.TABLES WHERE ${IS_GIVEN_TABLE} AND TABLE_TYPE IN ('VIEW', 'SEQUENCE')`
  return (await database.rows(query, path)).length > 0
}

/** Returns a table's current default character set. For a dropped table, assumes the database's default. */
export async function tableCharset(database: Database, path: Path): Promise<string> {
  const { collation } = await database.one<{ readonly collation: string | null }>(
    `SELECT COALESCE((SELECT TABLE_COLLATION FROM information_schema.TABLES WHERE ${IS_GIVEN_TABLE}),
       (SELECT DEFAULT_COLLATION_NAME FROM information_schema.SCHEMATA WHERE SCHEMA_NAME = ?),
       @@GLOBAL.collation_server) AS collation`,
    [...path, path[0]],
  )
  return collationCharset(collation ?? '')
}

export function quotedName(path: readonly string[]): string {
  return path.map((name) => `\`${name.replaceAll('`', '``')}\``).join('.')
}

function toColumnShape(row: ColumnRow, isMariaDb: boolean): ColumnShape {
  return {
    name: row.name,
    type: row.type,
    charset: row.charset,
    isOptional: row.nullable === 'YES',
    default: isMariaDb ? mariaDbDefault(row) : mySqlDefault(row),
    ...(/auto_increment/i.test(row.extra) && { isNumbered: true as const }),
  }
}

const NOW = /^current_timestamp/i

/** Reads a column default from MySQL's catalog, which stores plain text and flags expressions separately. */
function mySqlDefault({ type, value, extra }: ColumnRow): string | null {
  if (value === null || (extra.includes('DEFAULT_GENERATED') && !NOW.test(value))) return null
  return parseLiteral(type, value)
}

/** Reads a column default from MariaDB's catalog, which stores it as an SQL literal or expression. */
function mariaDbDefault({ type, value }: ColumnRow): string | null {
  if (value === null || value === 'NULL') return null
  if (NOW.test(value)) return /^(?:date|time)/.test(type) ? value : null
  if (/^-?[\d.]+(?:e[+-]?\d+)?$/i.test(value)) return value
  const [, text] = /^'(.*)'$/s.exec(value) ?? []
  if (text !== undefined) return parseLiteral(type, unquote(text))
  return value.startsWith("b'") ? parseLiteral(type, value) : null
}

/** Parses a default literal. Bit and hex literals, such as `b'101'` and `0x6162`, are returned as `latin1` bytes. */
function parseLiteral(type: string, value: string): string | null {
  const { name, sizes } = parseType(type)
  if (name === 'bit') {
    if (!/^b'[01]*'$/.test(value)) return null
    const bits = BigInt(`0b${value.replace(/^b'|'$/g, '') || '0'}`)
    return Buffer.from(bits.toString(16).padStart(2 * Math.ceil((sizes[0] ?? 1) / 8), '0'), 'hex').toString('latin1')
  }
  if (name.endsWith('binary') && /^0x(?:[\da-f]{2})*$/i.test(value))
    return Buffer.from(value.slice(2), 'hex').toString('latin1')
  return value
}

/**
 * Returns the columns of the primary key, or else of the first unique key on NOT NULL columns. Keys on expressions are
 * skipped; their parts have no column name.
 */
function chooseKey(rows: readonly KeyRow[]): readonly string[] {
  const unique = Map.groupBy(rows, ({ key_name: name }) => name)
  const isIdentity = (key: readonly KeyRow[]): boolean =>
    key.every((row) => row.name !== null && row.nullable !== 'YES')
  const own = unique.get('PRIMARY') ?? Array.from(unique.values()).find(isIdentity)
  return (own ?? []).flatMap(({ name }) => name ?? [])
}
