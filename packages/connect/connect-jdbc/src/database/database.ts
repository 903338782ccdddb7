import { exactFloatSql, type Schema } from '@millrace/connect'
import type { Address } from './connection-url.ts'
import type { OpenTransactions } from './open-transactions.ts'

/**
 * A database-independent column type. `instant` is a timestamp with a time zone. `interval` and `bits` exist only in
 * PostgreSQL.
 */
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
  /**
   * A generated column: the database computes the value from other columns or the time, and rejects explicit values.
   */
  readonly isComputed?: true
  /** Each session reserves several values of the column's sequence, so the values are not used in order. */
  readonly hasCachedSequence?: true
  /** Whether the value can be set on insert but never updated. */
  readonly isFixed?: true
  /** Whether different strings can compare equal in this column, for example under a case-insensitive collation. */
  readonly isLoose?: true
  /** Whether an interval column supports infinite values. */
  readonly hasInfinity?: true
  /** The number of bits for an integer, float or bit string, or the number of digits for a decimal. */
  readonly size?: number
  /** The number of fractional digits of a decimal or of MySQL's `FLOAT(m,d)`, or of the seconds in a time. */
  readonly scale?: number
  /** The maximum length of a string, in characters. */
  readonly length?: number
  /** Whether the database does not enforce the declared type, as in SQLite. */
  readonly keepsDigits?: true
  /** Whether the server's text for a value has fewer digits than it stores, as for a MySQL FLOAT. */
  readonly hasShortText?: true
  /** The element type of an array column. */
  readonly element?: Column
}

/** The type to widen a column to. Integers and floats widen to 64 bits, and times to microsecond precision. */
export interface WiderType {
  readonly kind: 'integer' | 'decimal' | 'float' | 'text' | 'time' | 'timestamp' | 'instant'
  /** The digits of a decimal before and after the point. */
  readonly whole?: number
  readonly scale?: number
  /** The required length of a text column. */
  readonly length?: number
}

export interface TableName {
  /** The schema (in MySQL, the database), or null for the connection's default. */
  readonly schema: string | null
  readonly name: string
}

/** A source of rows: a table, or a user-defined query. */
export type Selection = TableName | { readonly query: string }

/** A value to send to the database. Dates and times are sent as text, and SQL arrays as arrays. */
export type SqlValue = string | number | bigint | boolean | Uint8Array | null | readonly SqlValue[]

/** A value that the database returns. Everything but bytes and arrays arrives as text. */
export type ReadValue = string | Uint8Array | null | readonly ReadValue[]

/** The elements of an SQL array. `loss` says what the flat list does not represent. */
export type ReadArray = readonly ReadValue[] & { readonly loss?: string }

/**
 * The action to apply to each row:
 *
 * | | the key exists | the key does not exist |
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
  /** The columns to write, key columns first. */
  readonly columns: readonly Column[]
  readonly keyLength: number
  /** The rows, each with one value per column. */
  readonly rows: readonly (readonly SqlValue[])[]
}

/** For one row. `find` looks for its key, and `deleteOne` deletes one of the rows with its values, including nulls. */
export type Search = Omit<Write, 'action'> & { readonly action: 'find' | 'deleteOne' }

/** The constraints that make a table sensitive to the order of changes to different rows. */
export interface Constraints {
  /** Whether a change may read or write any other table, as with triggers and views. */
  readonly hasUnknownEffects: boolean
  readonly hasSecondUniqueIndex: boolean
  /** The foreign keys from and to the table. */
  readonly references: readonly Reference[]
  /** Null if the sink must not change the key: the table is a view, or has a primary key that no record provides. */
  readonly indexes: readonly Index[] | null
}

export interface Index {
  readonly name: string
  readonly kind: 'primary' | 'unique' | 'plain'
  readonly columns: readonly string[]
}

export interface KeyReplacement {
  /** The primary key to drop. Its columns become nullable. */
  readonly primary: Index | null
  /** The ordinary indexes to create. */
  readonly indexes: readonly { readonly name: string; readonly columns: readonly Column[] }[]
}

/** One column of a foreign key. The table names are unqualified, so they may also match tables in other schemas. */
export interface Reference {
  readonly child: string
  readonly parent: string
  readonly parentColumn: string
}

export interface Read {
  readonly sql: string
  /** The first columns that the query selects. Any further columns are read as text. */
  readonly columns: readonly Column[]
  readonly pageRows: number
}

/** How many partitions the identity of a table lists. */
export const IDENTITY_PARTITIONS = 16

/**
 * Why a statement has failed:
 *
 * - `lost`: the database is unreachable or temporarily unavailable. A retry may succeed later, on a new connection.
 * - `conflict`: it conflicted with another transaction. It can be retried immediately.
 * - `refused`: the error proves a fault of these rows. Each driver lists such errors.
 * - `setup`: any other error, such as a missing privilege. No record may be skipped for it.
 */
export type ErrorKind = 'lost' | 'conflict' | 'refused' | 'setup'

/** An error that concerns a whole table and is not caused by a record. */
export class SetupError extends Error {
  override readonly name = 'SetupError'
}

/** Carries an error that is not the database's out of a transaction, which is rolled back and not retried. */
export class Interruption extends SetupError {}

export function interrupt(cause: unknown): never {
  throw new Interruption((cause as Error).message, { cause })
}

/** An error caused by one record that does not fit its table. Other records may still succeed. */
export class RefusedError extends Error {
  override readonly name = 'RefusedError'
}

/** An open connection. Each supported database implements this interface, and all other code is shared. */
export interface Database {
  quote(name: string): string
  /** The statement that begins a transaction. */
  readonly begin: string
  /** Runs a DDL statement. */
  execute(sql: string): Promise<void>
  /** The columns of `SELECT *`. Null if there is no such table. */
  describe(selection: Selection): Promise<readonly Column[] | null>
  /**
   * Returns all columns of a table to write to, including invisible ones, or null if it does not exist. Inside a
   * transaction, the columns cannot change until the transaction ends.
   */
  target(table: TableName): Promise<readonly Column[] | null>
  constraints(table: TableName): Promise<Constraints>
  /**
   * Runs reads concurrently, so that they share their round trips. Rejects with the error that aborted the transaction,
   * once no read is running. A driver that awaits the answer to each query lacks this method.
   */
  pipeline?(reads: readonly (() => Promise<void>)[]): Promise<void>
  /**
   * Returns a token for detecting that the table was replaced. The token may also change for other reasons. Returns
   * null if the database offers no such token. A partitioned table adds a word `PARTITION=FILE` for each of its newest
   * partitions that have rows. An empty partition is omitted, because it also survives a reload of all rows.
   */
  identity(table: TableName): Promise<string | null>
  /** Resolves with whether there was such a row. */
  search(search: Search): Promise<boolean>
  /** Runs a query for one text column, as a part of the transaction. Returns null if it finds no row. */
  firstValue(sql: string): Promise<string | null>
  /** Deletes all rows, as a part of the transaction. */
  empty(table: TableName): Promise<void>
  /**
   * Returns the statement that widens a column and keeps its other attributes, or null if the database has no suitable
   * type.
   */
  widenSql(table: TableName, column: Column, wider: WiderType): Promise<string | null>
  renameColumn(table: TableName, from: string, to: string): Promise<void>
  /** Replaces a primary key with ordinary indexes, atomically. */
  replaceKey(table: TableName, replacement: KeyReplacement): Promise<void>
  /**
   * Whether the error is a foreign key or unique index violation. Such a row may succeed after other rows have changed.
   */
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
  /** The transactions of other sessions that may still commit rows out of the order of these columns. */
  openTransactions(selection: Selection, columns: readonly string[]): Promise<OpenTransactions>
  /** Returns an SQL expression that makes a timestamp column compare chronologically. */
  timeExpression(column: Column): string
  /** Returns the SQL type for a new column that stores values of this schema. */
  typeFor(schema: Schema, isKey: boolean): string
  /** The literal for a `DEFAULT` clause; null if the server does not support defaults for such a column. */
  defaultSql(value: SqlValue, column: Column): string | null
  close(): Promise<void>
}

/** The entry point that each database implementation in this directory exports. */
export interface Driver {
  open(address: Address): Promise<Database>
  classifyError(error: unknown): ErrorKind
  /** Whether the connection failed because the server does not support TLS. */
  isTlsUnsupported(error: unknown): boolean
}

export function isTable(selection: Selection): selection is TableName {
  return 'name' in selection
}

/** Whether an index consists of exactly these columns, in any order. */
export function hasColumns({ columns }: Index, key: readonly (Column | null)[]): boolean {
  return columns.length === key.length && key.every((column) => column !== null && columns.includes(column.name))
}

/** Rethrows a driver error without its statement and rejected row, so that row data does not leak into logs. */
export function withoutRows(error: unknown): never {
  for (const name of ['sql', 'detail', 'where']) delete (error as Record<string, unknown>)[name]
  throw error
}

/**
 * Returns the column type for a fixed-length bit string. Null if the schema is not a bit string or exceeds `max` bits.
 */
export function bitsType({ name, parameters }: Schema, max: number): string | null {
  const length = Number(parameters?.['length'])
  return name === 'io.debezium.data.Bits' && length >= 1 && length <= max ? `BIT(${length})` : null
}

/** Returns the columns that a statement may assign, which excludes generated columns. */
export function writableColumns<Item extends { readonly column: Column }>(items: readonly Item[]): readonly Item[] {
  return items.filter(({ column }) => column.isComputed !== true)
}

/** Returns the columns that can be updated in an existing row. */
export function updatableColumns<Item extends { readonly column: Column }>(
  items: readonly Item[],
  keyLength: number,
): readonly Item[] {
  return writableColumns(items.slice(keyLength)).filter(({ column }) => column.isFixed !== true)
}

/**
 * The error for an upsert that matched a row with a different key, because the database compares the two keys as equal.
 */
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
    // ROLLBACK may fail: after some errors, such as a full disk, the database has already rolled back.
    await database.execute('ROLLBACK').catch(() => undefined)
    throw error
  }
}

/**
 * Thrown when a failure inside a savepoint rolls back the whole transaction, as `RAISE(ROLLBACK)` does in SQLite.
 * `cause` is the original failure.
 */
export class RolledBackError extends Error {}

/**
 * Runs a part of a transaction in a savepoint, and rolls back only this part if it fails. Throws `RolledBackError` if
 * that is impossible.
 */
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

/** Returns the expression that selects a column's exact value. */
export function selectSql(database: Pick<Database, 'quote'>, { name, hasShortText }: Column): string {
  return hasShortText ? exactFloatSql(database.quote(name)) : database.quote(name)
}

/** Returns the shortest decimal form of a 32-bit float, without the spurious digits that it gains as a double. */
export function shortestFloat(value: number): number {
  for (let digits = 6; digits < 9; digits++) {
    const short = Number(value.toPrecision(digits))
    if (Math.fround(short) === Math.fround(value)) return short
  }
  return value
}

/** Adds the column and the fix to a database's error about a value. */
export function explainValueError(error: Error, columns: readonly Column[]): void {
  if (columns.length === 0) return
  const names = columns.map(({ name, type }) => `${name} (${type})`).join(' or ')
  error.message = `The column ${names} cannot hold the value: ${error.message}. Change the column's type, or convert the field with a transformation.`
}

export function tableSql(database: Pick<Database, 'quote'>, { schema, name }: TableName): string {
  return schema === null ? database.quote(name) : `${database.quote(schema)}.${database.quote(name)}`
}

/** Returns the standard statements that create the indexes of a `KeyReplacement`. */
export function indexesSql(database: Database, table: TableName, { indexes }: KeyReplacement): readonly string[] {
  return indexes.map(({ name, columns }) => {
    const names = columns.map((column) => database.quote(column.name))
    return `CREATE INDEX ${database.quote(name)} ON ${tableSql(database, table)} (${names.join()})`
  })
}

export function renameSql(database: Database, table: TableName, names: readonly [string, string]): string {
  return `ALTER TABLE ${tableSql(database, table)} RENAME COLUMN ${names.map((name) => database.quote(name)).join(' TO ')}`
}

export function fromSql(database: Pick<Database, 'quote'>, selection: Selection): string {
  return isTable(selection) ? tableSql(database, selection) : `(${selection.query}\n) AS ${database.quote('rows')}`
}
