import mysql from 'mysql2'
import {
  updatableColumns,
  type Column,
  type Database,
  RefusedError,
  type Search,
  type SqlValue,
  tableSql,
  type Write,
  writableColumns,
} from './database.ts'

export interface Statement {
  readonly start: string
  /** Builds the SQL for one row from its column literals. */
  readonly row: (literals: readonly string[]) => string
  readonly between: string
  readonly end: string
}

interface WrittenColumn {
  readonly column: Column
  readonly name: string
  readonly at: number
}

function writtenColumns(database: Database, columns: readonly Column[]): readonly WrittenColumn[] {
  return columns.map((column, at) => ({ column, name: database.quote(column.name), at }))
}

/** Builds the statement for a write. `required` lists the table's NOT NULL columns that have no default. */
export function buildStatement(
  database: Database,
  { action, table, columns, keyLength }: Write,
  required: readonly string[] = [],
): Statement {
  const to = tableSql(database, table)
  const all = writtenColumns(database, columns)
  const key = all.slice(0, keyLength)
  const others = updatableColumns(all, keyLength)
  switch (action) {
    case 'delete':
      return {
        start: `DELETE FROM ${to} WHERE `,
        row: (literals) => `(${sameSql(key, literals)})`,
        between: ' OR ',
        end: '',
      }
    case 'update':
      return statements((literals) => {
        const set = others.map(({ name, at }) => `${name} = ${literals[at]}`)
        return `UPDATE ${to} SET ${set.join()} WHERE ${sameSql(key, literals)}`
      })
    case 'add': {
      // Pass an explicit NULL for required columns that the write omits. Otherwise MySQL rejects the INSERT even when
      // it inserts no row.
      const omitted = required.filter((name) => !columns.some((column) => column.name === name))
      const inserted = writableColumns(all)
      const names = [...inserted.map(({ name }) => name), ...omitted.map((name) => database.quote(name))].join()
      return statements((literals) => {
        const values = [...inserted.map(({ at }) => literals[at]), ...omitted.map(() => 'NULL')].join()
        return `INSERT INTO ${to} (${names}) SELECT ${values} FROM DUAL WHERE NOT EXISTS (SELECT 1 FROM ${to} WHERE ${sameSql(key, literals)})`
      })
    }
    default: {
      const inserted = writableColumns(all)
      return {
        start: `INSERT INTO ${to} (${inserted.map(({ name }) => name).join()}) VALUES `,
        row: (literals) => `(${inserted.map(({ at }) => literals[at]).join()})`,
        between: ',',
        end:
          action === 'upsert'
            ? ` ON DUPLICATE KEY UPDATE ${changeSql(key, others.length > 0 ? others : writableColumns(key))}`
            : '',
      }
    }
  }
}

/**
 * Builds the assignments of `ON DUPLICATE KEY UPDATE`.
 *
 * MySQL applies the update after a conflict on any unique index, so it could overwrite a row with a different key. To
 * prevent that, the first assignment deliberately fails if the keys differ, by evaluating the out-of-range EXP(1000).
 * Other ways to force an error do not work, because MySQL raises them before it compares the keys.
 */
function changeSql(key: readonly WrittenColumn[], [first, ...others]: readonly WrittenColumn[]): string {
  const isSame = key.map(({ column, name }) =>
    column.isLoose ? `CAST(${name} AS BINARY) <=> CAST(VALUES(${name}) AS BINARY)` : `${name} <=> VALUES(${name})`,
  )
  const { name = '' } = first ?? {}
  const guarded = `${name} = IF(EXP(IF(${isSame.join(' AND ')}, 0, 1000)) = 1, VALUES(${name}), ${name})`
  return [guarded, ...others.map((other) => `${other.name} = VALUES(${other.name})`)].join()
}

/**
 * Builds the condition that matches a row by key. The plain comparison uses the index, and a second, binary comparison
 * distinguishes strings that the collation treats as equal.
 */
function sameSql(key: readonly WrittenColumn[], literals: readonly string[]): string {
  return key
    .map(({ column, name, at }) => {
      const value = literals[at] ?? ''
      if (column.isLoose !== true || !value.startsWith("'")) return `${name} = ${value}`
      // CHAR columns drop trailing spaces, so trim the value too.
      const text = column.type === 'char' ? `RTRIM(${value})` : value
      return `${name} = ${value} AND CAST(CONVERT(${name} USING utf8mb4) AS BINARY) = CAST(${text} AS BINARY)`
    })
    .join(' AND ')
}

export function searchSql(database: Database, { action, table, columns, rows: [values = []] }: Search): string {
  const literals = rowLiterals(values, columns)
  const conditions = writtenColumns(database, columns).map((written) => {
    const { column, name, at } = written
    if (action === 'find') return sameSql([written], literals)
    if (values[at] === null) return `${name} IS NULL`
    // A JSON column would be compared with a JSON string.
    if (column.kind === 'json') return `JSON_EXTRACT(${name}, '$') = JSON_EXTRACT(${literals[at]}, '$')`
    return sameSql([written], literals)
  })
  return `${action === 'find' ? 'SELECT 1' : 'DELETE'} FROM ${tableSql(database, table)} WHERE ${conditions.join(' AND ')} LIMIT 1`
}

/** Returns the SQL for all rows, in as few parts as the server allows. */
export function statementTexts(
  { rows, columns }: Write,
  { start, row, between, end }: Statement,
  maxBytes: number,
): readonly string[] {
  const texts = rows.map((values) => row(rowLiterals(values, columns)))
  return joinWithin(texts, between, maxBytes - Buffer.byteLength(start + end)).map((text) => start + text + end)
}

/** Joins texts into parts smaller than `maxBytes`. A text that exceeds the limit becomes a separate part. */
export function joinWithin(texts: readonly string[], separator: string, maxBytes: number): readonly string[] {
  const parts: string[][] = []
  let bytes = Infinity
  for (const text of texts) {
    // Assume the worst case of three bytes per character.
    const size = 3 * (text.length + separator.length)
    if (bytes + size > maxBytes) {
      parts.push([])
      bytes = 0
    }
    parts.at(-1)?.push(text)
    bytes += size
  }
  return parts.map((part) => part.join(separator))
}

/** Returns the column that an error about a value names, if any. MariaDB qualifies the name. */
export function namedColumns({ message }: Error, writes: readonly Write[]): readonly Column[] {
  const [, name] = /for column .*['`](.+)['`] at row \d+$/.exec(message) ?? []
  return writes.flatMap(({ columns }) => columns.filter((column) => column.name === name)).slice(0, 1)
}

function rowLiterals(values: readonly SqlValue[], columns: readonly Column[]): readonly string[] {
  return values.map((value, at) => literal(value, columns[at] as Column))
}

/** Builds a multi-statement request with one statement per row. */
function statements(row: Statement['row']): Statement {
  return { start: '', row, between: ';', end: '' }
}

export function literal(value: SqlValue, { name, kind, size }: Column): string {
  if (value instanceof Uint8Array) return `X'${Buffer.from(value).toString('hex')}'`
  if (typeof value === 'number' && !Number.isFinite(value))
    throw new RefusedError(
      `The column ${name} cannot hold ${value}: MySQL has only finite numbers. Replace the value before the sink, or skip such records with errors.tolerance=all.`,
    )
  // MySQL reads a literal as a double, which must equal the FLOAT to match a key, and must not exceed the largest one.
  if (kind === 'float' && size === 32 && typeof value === 'number' && Number.isFinite(Math.fround(value)))
    return Math.fround(value).toExponential()
  // Write the literal in the column's type. MySQL compares a string with a number as floats, which would confuse keys
  // such as '0123' and 123, or adjacent large numbers.
  if (typeof value === 'number' || typeof value === 'bigint')
    return kind === 'text' || kind === 'bytes' ? `'${value}'` : String(value)
  if (typeof value !== 'string') return String(value)
  if ((kind === 'integer' || kind === 'decimal') && EXACT_NUMBER.test(value)) return value
  return kind === 'bits' && /^[01]+$/.test(value) ? `b'${value}'` : mysql.escape(value)
}

/** Matches the numeric literals that MySQL reads exactly. With more digits, it would read a float. */
const EXACT_NUMBER = /^-?\d{1,35}(?:\.\d{1,30})?$/
