import type { Schema } from '@millrace/connect'
import type { Address } from './connection-url.ts'

/** What a column can hold, in terms that all databases share. `instant` is a timestamp with a time zone, `interval` and `bits` are PostgreSQL's. */
export type ColumnKind =
  | 'boolean'
  | 'integer'
  | 'decimal'
  | 'float'
  | 'text'
  | 'bytes'
  | 'date'
  | 'time'
  | 'timestamp'
  | 'instant'
  | 'interval'
  | 'json'
  | 'bits'
  | 'array'
  | 'other'

export interface Column {
  readonly name: string
  readonly kind: ColumnKind
  /** The type as the database names it, for casts and messages. */
  readonly type: string
  readonly isOptional: boolean
  /** An auto-increment column: the database generates the value when an insert omits it. */
  readonly isAutomatic: boolean
  /** A generated column: the database computes the value, from other columns or from the time, and rejects any other. */
  readonly isComputed?: true
  /** The value can be chosen when a row is inserted, and not be changed later. */
  readonly isFixed?: true
  /** As a key, different strings can compare equal, for example with a case-insensitive collation. */
  readonly isLoose?: true
  /** Of an interval: it can be infinite. */
  readonly hasInfinity?: true
  /** The bits of an integer or a float, the digits of a decimal, the length of a bit string. */
  readonly size?: number
  /** The number of fractional digits, also for the seconds of times. */
  readonly scale?: number
  /** The maximum length of a string, in characters. */
  readonly length?: number
  /** The declared type is not enforced, as in SQLite. */
  readonly keepsDigits?: true
  /** Of an array. */
  readonly element?: Column
}

/** What a column must hold. Integers and floats get 64 bits, and times microsecond precision. */
export interface WiderType {
  readonly kind: 'integer' | 'decimal' | 'float' | 'text' | 'time' | 'timestamp' | 'instant'
  /** The digits of a decimal before and after the point. */
  readonly whole?: number
  readonly scale?: number
  /** Of a text. */
  readonly length?: number
}

export interface TableName {
  /** The schema, or the database in MySQL. Null: the default of the connection. */
  readonly schema: string | null
  readonly name: string
}

/** What can be read: a table, or a query of the user. */
export type Selection = TableName | { readonly query: string }

/** A value as the database gets it. Dates and times are text, arrays of the database are arrays. */
export type SqlValue = string | number | bigint | boolean | Uint8Array | null | readonly SqlValue[]

/** A value as the database returns it: bytes, an array, or the text that stands for it. */
export type ReadValue = string | Uint8Array | null | readonly ReadValue[]

/**
 * What is done with rows:
 *
 * | | a row with its key exists | there is none |
 * |---|---|---|
 * | `insert` | rejected | inserted |
 * | `upsert` | updated | inserted |
 * | `update` | updated | nothing |
 * | `add` | nothing | inserted |
 * | `delete` | deleted | nothing |
 */
export type Action = 'insert' | 'upsert' | 'update' | 'add' | 'delete'

export interface Write {
  readonly action: Action
  readonly table: TableName
  /** The columns of the key come first. */
  readonly columns: readonly Column[]
  readonly keyLength: number
  /** The values by column. */
  readonly rows: readonly (readonly SqlValue[])[]
}

/** What makes a table sensitive to the order of changes to different rows. */
export interface Constraints {
  /** A change may read or write any other table, as with triggers and views. */
  readonly hasUnknownEffects: boolean
  readonly hasSecondUniqueIndex: boolean
  /** The foreign keys from and to the table. */
  readonly references: readonly Reference[]
}

/** One column of a foreign key. The names of the tables have no schema, so they may match too many. */
export interface Reference {
  readonly child: string
  readonly parent: string
  readonly parentColumn: string
}

export interface Read {
  readonly sql: string
  /** The select list. Additional columns may follow, which are read as text. */
  readonly columns: readonly Column[]
  readonly pageRows: number
}

/**
 * Why a statement has failed:
 *
 * - `lost`: the database is unreachable or temporarily unavailable. A retry may succeed later, on a new connection.
 * - `conflict`: it conflicted with another transaction. It can be retried immediately.
 * - `refused`: the database rejects these rows.
 * - `setup`: no row would succeed, for example because a privilege is missing.
 */
export type ErrorKind = 'lost' | 'conflict' | 'refused' | 'setup'

/** An error that concerns a whole table and is not caused by a record. */
export class SetupError extends Error {
  override readonly name = 'SetupError'
}

/** A record does not fit its table, and other records may. */
export class RefusedError extends Error {
  override readonly name = 'RefusedError'
}

/** An open connection. Each database has a file with its own implementation; everything else is the same for all of them. */
export interface Database {
  quote(name: string): string
  /** The statement that begins a transaction. */
  readonly begin: string
  /** Runs a DDL statement. */
  execute(sql: string): Promise<void>
  /** The columns of `SELECT *`. Null if there is no such table. */
  describe(selection: Selection): Promise<readonly Column[] | null>
  /** All columns of a table for writing, including invisible ones. Null if there is no such table. In a transaction they cannot change until it ends. */
  target(table: TableName): Promise<readonly Column[] | null>
  constraints(table: TableName): Promise<Constraints>
  /** Changes when the table is replaced, and possibly at other times. Null if the database does not provide it. */
  identity(table: TableName): Promise<string | null>
  /** Whether the table has a row with the key, which is the only one of `rows`. */
  has(key: Omit<Write, 'action'>): Promise<boolean>
  /** Deletes all rows, as a part of the transaction. */
  empty(table: TableName): Promise<void>
  /** The statement that changes the type of a column and nothing else; null if the database has no such type. */
  widenSql(table: TableName, column: Column, wider: WiderType): Promise<string | null>
  /** Whether a row violated a foreign key or a unique index, so that it may fit when other rows have changed. */
  isRowConflict(error: Error): boolean
  /** All tables of the database that users have created. */
  tables(types: readonly string[]): Promise<readonly TableName[]>
  /**
   * Runs the statements in order, without a round trip for each. Rejects with the first error. Later statements may
   * have run by then, so the caller must roll back.
   */
  write(writes: readonly Write[]): Promise<void>
  /** Reads the result of a query in pages, without holding all of it in memory. */
  read(read: Read): AsyncIterable<readonly (readonly ReadValue[])[]>
  /** The time of the database in UTC, such as `2024-02-12 10:11:12.123456`. */
  now(): Promise<string>
  /** The SQL expression for a timestamp column that compares chronologically. */
  timeExpression(column: Column): string
  /** The type for a new column. */
  typeFor(schema: Schema, isKey: boolean): string
  /** The literal for a `DEFAULT` clause; null if the server does not support defaults for such a column. */
  defaultSql(value: SqlValue, column: Column): string | null
  close(): Promise<void>
}

/** What a file in this directory exports for its database. */
export interface Driver {
  open(address: Address): Promise<Database>
  classifyError(error: unknown): ErrorKind
  /** Whether the connection failed because the server does not support TLS. */
  isTlsUnsupported(error: unknown): boolean
}

export function isTable(selection: Selection): selection is TableName {
  return 'name' in selection
}

/** Drivers put the statement and the rejected row into the error, which would leak them into logs. */
export function withoutRows(error: unknown): never {
  for (const name of ['sql', 'detail', 'where']) delete (error as Record<string, unknown>)[name]
  throw error
}

/** The type for a string of bits with a fixed length; null for other values, and for strings that are too long for it. */
export function bitsType({ name, parameters }: Schema, max: number): string | null {
  const length = Number(parameters?.['length'])
  return name === 'io.debezium.data.Bits' && length >= 1 && length <= max ? `BIT(${length})` : null
}

/** The columns of a statement that get a value. */
export function writableColumns<Item extends { readonly column: Column }>(items: readonly Item[]): readonly Item[] {
  return items.filter(({ column }) => column.isComputed !== true)
}

/** Those of them that can be updated in an existing row. */
export function updatableColumns<Item extends { readonly column: Column }>(
  items: readonly Item[],
  keyLength: number,
): readonly Item[] {
  return writableColumns(items.slice(keyLength)).filter(({ column }) => column.isFixed !== true)
}

/** An upsert matched a row whose key differs, but compares equal in the database. */
export function sameKeyError(columns: readonly Column[]): RefusedError {
  const names = columns.filter(({ isLoose }) => isLoose).map(({ name }) => name)
  return new RefusedError(
    `The key differs from that of another row, but ${names.join(' and ')} treats both as equal, because of the collation or type of the column. Use one that distinguishes all strings, including case and trailing spaces.`,
  )
}

/** Runs a transaction: commits when `work` resolves, and rolls back when it rejects. */
export async function inTransaction<T>(database: Database, work: () => Promise<T>): Promise<T> {
  await database.execute(database.begin)
  try {
    const result = await work()
    await database.execute('COMMIT')
    return result
  } catch (error) {
    // After some errors, such as a full disk, the database has already rolled back.
    await database.execute('ROLLBACK').catch(() => undefined)
    throw error
  }
}

/** The failure of a part (the cause) has rolled back the whole transaction, as `RAISE(ROLLBACK)` does in SQLite. */
export class RolledBackError extends Error {}

/** Runs a part of a transaction in a savepoint, and rolls back only this part if it fails. Throws `RolledBackError` if that is impossible. */
export async function inSavepoint(database: Database, work: () => Promise<void>): Promise<void> {
  await database.execute('SAVEPOINT part')
  try {
    await work()
    await database.execute('RELEASE SAVEPOINT part')
  } catch (error) {
    await database.execute('ROLLBACK TO SAVEPOINT part; RELEASE SAVEPOINT part').catch(() => {
      throw new RolledBackError('The transaction was rolled back.', { cause: error })
    })
    throw error
  }
}

/** The quoted name of a table. */
export function tableSql(database: Pick<Database, 'quote'>, { schema, name }: TableName): string {
  return schema === null ? database.quote(name) : `${database.quote(schema)}.${database.quote(name)}`
}

/** The `FROM` clause. */
export function fromSql(database: Pick<Database, 'quote'>, selection: Selection): string {
  return isTable(selection) ? tableSql(database, selection) : `(${selection.query}\n) AS ${database.quote('rows')}`
}
