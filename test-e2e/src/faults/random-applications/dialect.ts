import { createHash } from 'node:crypto'
import { SeededRandom } from '@millrace/runtime'
import type { Sql } from '../../harness/databases/connection.ts'

export type Settings = Readonly<Record<string, string>>

/** Returns a random integer in [0, limit). */
export type Draw = (limit: number) => number

/**
 * Returns a separate random stream for each purpose, so that the timing of one activity does not affect another's
 * draws.
 */
export function seededDraw(seed: number, purpose: string): Draw {
  const random = new SeededRandom(`${seed} ${purpose}`)
  return (limit) => Math.floor((random.uint32() / 2 ** 32) * limit)
}

export function pick<T>(draw: Draw, from: readonly T[]): T {
  return from[draw(from.length)] as T
}

/** A column type, and how its values appear in the database and in topics. */
export interface ValueKind {
  readonly sql: string
  readonly literal: (draw: Draw) => string
  /** Returns an SQL expression for the column's expected text in a record. */
  readonly expected: (column: string) => string
  /**
   * Converts a record's value to text for comparison with `expected`. Numbers arrive as strings, to keep all digits.
   */
  readonly actual: (value: unknown) => string
  /** Normalizes equivalent spellings of a value. */
  readonly normal?: (text: string) => string
  /** Whether the type can be part of a primary key. */
  readonly isKey?: boolean
  /** The `sql` of a wider type that can hold all values of this one. */
  readonly wider?: string
}

/** Converts a record's Base64 bytes to hex. */
export function hexOf(value: unknown): string {
  return Buffer.from(String(value), 'base64').toString('hex')
}

/** Texts of up to some kilobytes, which are compared by their SHA-256. */
export function documentKind(sql: string, expected: ValueKind['expected']): ValueKind {
  return {
    sql,
    literal: (draw) => `repeat('${1_000 + draw(9_000)}é', ${pick(draw, [1, 20, 600])})`,
    expected,
    actual: (value) => createHash('sha256').update(String(value)).digest('hex'),
  }
}

export interface Column {
  readonly name: string
  readonly kind: ValueKind
  readonly isNullable: boolean
  /** The table's `epoch` at the time when this column was added or last altered. */
  readonly since: number
}

export interface Table {
  readonly name: string
  readonly columns: readonly Column[]
  readonly key: readonly string[]
  /**
   * The table's schema version, which increases with each schema change. Each row has an `epoch` column with the
   * version under which it was last written.
   */
  readonly epoch: number
  /**
   * Whether the sink copies the table to the target. If so, its key never changes and column names are never reused.
   */
  readonly hasTarget: boolean
  /** The shadow table that an online schema change is filling, and its columns. */
  readonly copy?: { readonly name: string; readonly columns: readonly Column[] }
}

/** An all-or-nothing sequence of statements, and the resulting table. */
export interface Migration {
  /** The migration's name in the statistics. */
  readonly kind: string
  /**
   * Statements that prepare the target database for the new schema. If this field is set, the migration must complete
   * in the source too, so it is never rolled back or abandoned.
   */
  readonly target?: readonly string[]
  readonly statements: readonly string[]
  readonly next: Table
}

/** The SQL and behavior that differ between databases. */
export interface Dialect {
  readonly kinds: readonly ValueKind[]
  readonly document: ValueKind
  /** Alternative source connector settings. Each application picks one set at random. */
  readonly sourceHabits: readonly Settings[]
  /** SQL that returns the server's data directory. */
  readonly dataDirectory: string
  /** Whether changes cascaded by a foreign key appear in the database's log. */
  readonly logsCascades: boolean
  /**
   * Whether DDL such as ALTER TABLE is transactional. If not, a DDL statement implicitly commits the open transaction.
   */
  readonly hasTransactionalDdl: boolean
  upsert(key: readonly string[], set: string): string
  /** Changes a column's type. In PostgreSQL, this also sets the column to `literal` in all rows. */
  changeType(table: string, column: Column, literal: string): string
  /** Changes whether a column is nullable. */
  changeNull(table: Table, column: Column, draw: Draw): string
  emptyWithNewKey(table: string, key: readonly string[]): readonly string[]
  /** Swaps the names of two columns. */
  swap(table: string, one: string, other: string): readonly string[]
  widen(table: string, column: Pick<Column, 'name' | 'isNullable'>, type: string): string
  createLike(copy: string, table: string): string
  /** Creates triggers that replicate a table's changes to its shadow table, as pt-online-schema-change does. */
  mirror(table: Table, copy: string): readonly string[]
  /** Returns SQL that blocks other sessions from writing to the tables until this session ends. */
  lock(tables: readonly string[]): string
  /** Replaces a table with its shadow table, and drops the original. */
  cutOver(table: string, copy: string): readonly string[]
  /** Writes a logical message into the log. */
  readonly message?: (content: string, kind: 'transactional' | 'immediate') => string
  /** Returns the clause that positions a new column. */
  columnPosition(table: Table, draw: Draw): string
  /** Makes the log include all columns of an updated or deleted row. */
  logOldRows(table: string): readonly string[]
  /** Returns a condition that is true, and takes this long for each row. */
  sleep(seconds: number): string
  /** SQL that lists the running statements, in the column `query`. */
  readonly runningQueries: string
}

/** A row of a query, whose values are text. */
export type TextRow = Readonly<Record<string, string | null>>

/**
 * An application's two databases: the source, which the application writes to, and the target, which the sink connector
 * writes to.
 */
export interface World {
  readonly name: string
  readonly dialect: Dialect
  /** The settings of a connector that reads the source. */
  readonly source: Settings
  jdbcUrl(to: Side): string
  /** The schema that prefixes table names in topics and in `table.include.list`. */
  readonly schema: string
  /** A new session, which waits only briefly for locks. */
  connect(to: Side): Promise<Sql>
  /**
   * Delays the next commit so that it reaches the replication log a few seconds before queries can see it. Does nothing
   * if the server does not support that.
   */
  delayCommit(): Promise<void>
  /** Drops both databases. */
  close(): Promise<void>
}

export type Side = 'source' | 'target'
