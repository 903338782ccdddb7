// The statements that write rows in PostgreSQL and SQLite, which share `ON CONFLICT`.
import {
  type Column,
  type Database,
  type Search,
  tableSql,
  updatableColumns,
  writableColumns,
  type Write,
} from './database.ts'

export interface Dialect {
  /** The table expression that has all rows of the write, or null if the statement runs once for each row. */
  readonly rows: string | null
  /** The columns that identify a stored row. */
  readonly rowId: string
  readonly value: (column: Column, at: number) => string
  /** Returns a form of a text in which only identical strings are equal. */
  readonly exact: (text: string) => string
  /** Compares a column without an index, with nulls as equal. `isSame` is the comparison of a key. */
  readonly sameOrNull: (written: WrittenColumn, isSame: string) => string
}

export interface WrittenColumn {
  readonly column: Column
  readonly name: string
  /** The column of the stored row. */
  readonly stored: string
  readonly value: string
}

export function standardSql(database: Database, write: Write | Search, dialect: Dialect): string {
  const { action, table, columns, keyLength } = write
  const { rows, rowId, exact } = dialect
  const to = tableSql(database, table) + (rows === null ? '' : ' AS t')
  const withRows = (word: string): string => (rows === null ? '' : `${word} ${rows}`)
  const all = columns.map((column, at): WrittenColumn => {
    const name = database.quote(column.name)
    return { column, name, stored: rows === null ? name : `t.${name}`, value: dialect.value(column, at) }
  })
  const same = ({ column, stored, value }: WrittenColumn): string =>
    column.isLoose ? `${stored} = ${value} AND ${exact(stored)} = ${exact(value)}` : `${stored} = ${value}`
  const key = all.slice(0, keyLength)
  const isSame = key.map(same).join(' AND ')
  const others = updatableColumns(all, keyLength)
  if (action === 'find') return `SELECT 1 FROM ${to}${withRows(',')} WHERE ${isSame}`
  if (action === 'deleteOne') {
    const isEqual = all.map((written) => dialect.sameOrNull(written, same(written))).join(' AND ')
    return `DELETE FROM ${to} WHERE (${rowId}) = (SELECT ${rowId} FROM ${to}${withRows(',')} WHERE ${isEqual} LIMIT 1)`
  }
  if (action === 'delete') return `DELETE FROM ${to} ${withRows('USING')} WHERE ${isSame}`
  if (action === 'update') return `UPDATE ${to} SET ${assignments(others)} ${withRows('FROM')} WHERE ${isSame}`
  const inserted = writableColumns(all)
  const values = inserted.map(({ value }) => value).join()
  const ofOneRow = action === 'add' ? `SELECT ${values}` : `VALUES (${values})`
  const source = rows === null ? ofOneRow : `OVERRIDING SYSTEM VALUE SELECT ${values} FROM ${rows}`
  const insert = `INSERT INTO ${to} (${inserted.map(({ name }) => name).join()}) ${source}`
  if (action === 'insert') return insert
  if (action === 'add') return `${insert} WHERE NOT EXISTS (SELECT 1 FROM ${to} WHERE ${isSame})`
  // Under some collations, different keys such as "a" and "A" conflict. A WHERE clause then skips the update, and the
  // caller notices the lower row count. `DO NOTHING` cannot have such a clause, so a key column is updated instead.
  const loose = key.filter(({ column }) => column.isLoose).map(excluded)
  const set = assignments(others.length === 0 ? loose.slice(0, 1) : others.map(excluded))
  const where = loose.length === 0 ? '' : ` WHERE ${loose.map(same).join(' AND ')}`
  const change = set === '' ? 'NOTHING' : `UPDATE SET ${set}${where}`
  return `${insert} ON CONFLICT (${key.map(({ name }) => name).join()}) DO ${change}`
}

function assignments(columns: readonly WrittenColumn[]): string {
  return columns.map(({ name, value }) => `${name} = ${value}`).join()
}

function excluded(written: WrittenColumn): WrittenColumn {
  return { ...written, value: `EXCLUDED.${written.name}` }
}
