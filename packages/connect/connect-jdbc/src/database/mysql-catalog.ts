import mysql from 'mysql2'
import {
  type Column,
  type Constraints,
  IDENTITY_PARTITIONS,
  type Index,
  type KeyReplacement,
  type TableName,
  type WiderType,
} from './database.ts'
import { classifyError } from './mysql-errors.ts'

type Rows = readonly (readonly (Buffer | null)[])[]

function isNamed(schemaColumn: string, nameColumn: string, { schema, name }: TableName): string {
  return `${schemaColumn} = ${schemaSql(schema)} AND ${nameColumn} = ${mysql.escape(name)}`
}

function schemaSql(schema: string | null): string {
  return schema === null ? 'DATABASE()' : mysql.escape(schema)
}

/**
 * Selects the tables whose foreign keys reference a table. It searches only the same database, because MariaDB would
 * otherwise open every table on the server.
 */
export function referencingTablesSql({ schema, name }: TableName): string {
  return `SELECT table_name FROM information_schema.referential_constraints
    WHERE constraint_schema = ${schemaSql(schema)} AND referenced_table_name = ${mysql.escape(name)}`
}

/**
 * Selects a table's incoming and outgoing foreign keys as `Reference` rows. Each trigger on the table adds a row of
 * nulls.
 */
export function dependenciesSql(table: TableName): string {
  const references =
    'SELECT table_name, referenced_table_name, referenced_column_name FROM information_schema.key_column_usage'
  return `${references} WHERE ${isNamed('table_schema', 'table_name', table)} AND referenced_table_name IS NOT NULL
    UNION ALL ${references} WHERE ${isNamed('table_schema', 'referenced_table_name', table)}
    UNION ALL SELECT NULL, NULL, NULL FROM information_schema.triggers WHERE ${isNamed('event_object_schema', 'event_object_table', table)}`
}

/**
 * Selects the connections whose transactions have used other tables, but have not written to this one. A writer holds a
 * metadata lock on its table until it commits. A connection without any such lock may just not be instrumented.
 *
 * Nothing is selected for a view, which writes do not lock, or if one of `columns` gets its values from applications,
 * which may choose them before they write the row.
 */
export function connectionsElsewhereSql(table: TableName, columns: readonly string[]): string {
  const isTable = isNamed('table_schema', 'table_name', table)
  const isWriter = `LOWER(object_name) = LOWER(${mysql.escape(table.name)}) AND lock_type <> 'SHARED_READ'`
  return `SELECT processlist_id FROM performance_schema.threads JOIN performance_schema.metadata_locks ON owner_thread_id = thread_id
    WHERE object_type = 'TABLE' AND instrumented = 'YES'
      AND EXISTS (SELECT 1 FROM information_schema.tables WHERE ${isTable} AND table_type = 'BASE TABLE')
      AND NOT EXISTS (SELECT 1 FROM information_schema.columns WHERE ${isTable} AND column_name IN (${mysql.escape(['', ...columns])})
        AND LOWER(CONCAT_WS(' ', extra, column_default)) NOT REGEXP 'auto_increment|current_timestamp')
    GROUP BY processlist_id HAVING NOT MAX(${isWriter})`
}

/** Combines the results of `SHOW CREATE TABLE` and `dependenciesSql` with the table's indexes. */
export function toConstraints(definition: string, dependencies: Rows, indexes: readonly Index[]): Constraints {
  const isTable = definition.startsWith('CREATE TABLE')
  const key = indexes.find(({ kind }) => kind === 'primary')?.columns ?? []
  const isGenerated = key.some((name) => /\b(DEFAULT|AUTO_INCREMENT)\b/.test(columnDefinition(definition, name)))
  const references = dependencies
    .filter(([child]) => child !== null)
    .map(([child, parent, column]) => ({ child: String(child), parent: String(parent), parentColumn: String(column) }))
  return {
    hasUnknownEffects: !isTable || references.length < dependencies.length,
    hasSecondUniqueIndex: indexes.filter(({ kind }) => kind !== 'plain').length > 1,
    references,
    indexes: isTable && !isGenerated ? indexes : null,
  }
}

/** Returns what follows a column's name in the output of `SHOW CREATE TABLE`. */
export function columnDefinition(definition: string, name: string): string {
  const start = `${mysql.escapeId(name, true)} `
  const lines = definition.split('\n').map((line) => line.trimStart())
  return (
    lines
      .find((line) => line.startsWith(start))
      ?.slice(start.length)
      .replace(/,$/, '') ?? ''
  )
}

/** The prefix of a long string that an index covers. It leaves room for the other columns of a key. */
const PREFIX_LENGTH = 100

/** Returns the clauses of the `ALTER TABLE` statement that replaces a key. */
export function replaceKeySql(definition: string, { primary, indexes }: KeyReplacement): string {
  const nullable = (name: string): string =>
    `MODIFY COLUMN ${mysql.escapeId(name, true)} ${columnDefinition(definition, name).replace(' NOT NULL', ' NULL')}`
  const part = ({ name }: Column): string =>
    mysql.escapeId(name, true) +
    (/^\w*(text|blob)/.test(columnDefinition(definition, name)) ? `(${PREFIX_LENGTH})` : '')
  const added = indexes.map(({ name, columns }) => `ADD INDEX ${name} (${columns.map(part).join()})`)
  return [...(primary === null ? [] : ['DROP PRIMARY KEY', ...primary.columns.map(nullable)]), ...added].join()
}

/**
 * Selects the InnoDB ID of a table, or the IDs and names of its partitions. An ID changes when its table or partition
 * is recreated, truncated or rebuilt. The system view requires the PROCESS privilege, and has another name in MariaDB.
 */
function tableIdSql({ schema, name }: TableName, isMariadb: boolean): string {
  const path = `CONCAT(${schemaSql(schema)}, '/', ${mysql.escape(name)})`
  return `SELECT table_id, name FROM information_schema.${isMariadb ? 'innodb_sys_tables' : 'innodb_tables'}
    WHERE SUBSTRING_INDEX(name, '#', 1) = ${path} ORDER BY table_id`
}

/**
 * Returns the InnoDB IDs of a table and of its newest partitions that have rows. If those are unavailable, falls back
 * to the creation time, which has only one-second resolution.
 */
export async function readIdentity(
  query: (sql: string) => Promise<Rows>,
  table: TableName,
  isMariadb: boolean,
): Promise<string | null> {
  const attempt = (sql: string): Promise<Rows> =>
    query(sql).catch((error: unknown) => {
      if (classifyError(error) === 'lost') throw error
      return []
    })
  const ids = await attempt(tableIdSql(table, isMariadb))
  const [[lowest = null] = []] = ids.length > 0 ? ids : await query(creationSql(table))
  const partitions = ids.flatMap(([id, path]) => {
    const [, name] = /#s?p#([^#]*)$/i.exec(String(path)) ?? []
    return name === undefined ? [] : { name, id: String(id) }
  })
  const from = [table.schema ?? [], table.name].flat().map((part) => mysql.escapeId(part, true))
  const filled: typeof partitions = []
  while (filled.length < IDENTITY_PARTITIONS && partitions.length > 0) {
    const newest = partitions.splice(-IDENTITY_PARTITIONS)
    const probes = newest.map(
      ({ name }) => `EXISTS (SELECT 1 FROM ${from.join('.')} PARTITION (${mysql.escapeId(name)}))`,
    )
    const [found = []] = await attempt(`SELECT ${probes.join()}`)
    filled.unshift(...newest.filter((_, at) => String(found[at]) === '1'))
  }
  const words = filled.slice(-IDENTITY_PARTITIONS).map(({ name, id }) => `${name}=${id}`)
  return lowest === null ? null : [String(lowest), ...words].join(' ')
}

function creationSql(table: TableName): string {
  return `SELECT create_time FROM information_schema.tables WHERE ${isNamed('table_schema', 'table_name', table)}`
}

/**
 * Returns a column definition with a wider type. `MODIFY COLUMN` drops attributes that are not restated, so they are
 * copied from the output of `SHOW CREATE TABLE`.
 */
export function widerColumn(definition: string, name: string, wider: WiderType): string | null {
  const [, former, rest] = /^(\w+)(?:\([\d,]+\))?(.*)$/.exec(columnDefinition(definition, name)) ?? []
  const type = former === undefined ? null : widenedType(wider, former)
  return type === null ? null : `${mysql.escapeId(name, true)} ${type}${rest}`
}

const MAX_DIGITS = 65
const MAX_SCALE = 30
/** The maximum length of a string that an index covers completely. */
const INDEXED_LENGTH = 768

function widenedType({ kind, whole = 0, scale = 0, length = 0 }: WiderType, former: string): string | null {
  switch (kind) {
    case 'decimal':
      return scale <= MAX_SCALE && whole + scale <= MAX_DIGITS ? `DECIMAL(${MAX_DIGITS},${scale})` : null
    case 'text':
      return length <= INDEXED_LENGTH ? `VARCHAR(${Math.min(2 * length, INDEXED_LENGTH)})` : 'LONGTEXT'
    case 'instant':
      return former === 'timestamp' ? 'TIMESTAMP(6)' : 'DATETIME(6)'
    default:
      return { integer: 'BIGINT', float: 'DOUBLE', time: 'TIME(6)', timestamp: 'DATETIME(6)' }[kind]
  }
}
