import { createHash } from 'node:crypto'
import { SeededRandom } from '@millrace/runtime'
import type { Sql } from '../../harness/databases/connection.ts'

/** Returns integers from 0 up to, but not including, a limit. */
export type Draw = (limit: number) => number

/** Each purpose has its own numbers, so that the timing of one does not change what another draws. */
export function seededDraw(seed: number, purpose: string): Draw {
  const random = new SeededRandom(`${seed} ${purpose}`)
  return (limit) => Math.floor((random.uint32() / 2 ** 32) * limit)
}

export function pick<T>(draw: Draw, from: readonly T[]): T {
  return from[draw(from.length)] as T
}

/** A type of a column, with what its values look like in the database and in topics. */
export interface ValueKind {
  readonly sql: string
  readonly literal: (draw: Draw) => string
  /** SQL for the text that a record should have. */
  readonly expected: (column: string) => string
  /** The same text from the value in a record. Numbers come as text, so that they keep all digits. */
  readonly actual: (value: unknown) => string
  /** Makes texts equal that mean the same. */
  readonly normal?: (text: string) => string
  /** It can be part of a key. */
  readonly isKey?: boolean
  /** The `sql` of a kind that has room for all its values. */
  readonly wider?: string
}

/** Records have bytes as Base64. */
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
  /** Rows of older epochs were written when this column had another shape. */
  readonly since: number
}

export interface Table {
  readonly name: string
  readonly columns: readonly Column[]
  readonly key: readonly string[]
  /** Grows with each change of the table. Each row has the epoch of its last write. */
  readonly epoch: number
  /** The sink writes it into the target. Its key stays, and a name of a column never gets another meaning. */
  readonly hasTarget: boolean
  /** The copy that an online schema change is filling, and the columns of that. */
  readonly copy?: { readonly name: string; readonly columns: readonly Column[] }
}

/** Statements that are all done, or none, and the table after them. */
export interface Migration {
  /** What the counts call it. */
  readonly kind: string
  /** Prepare the target for the records that follow. A migration that has this list is never rolled back or given up. */
  readonly target?: readonly string[]
  readonly statements: readonly string[]
  readonly next: Table
}

/** What differs between databases. */
export interface Dialect {
  readonly kinds: readonly ValueKind[]
  readonly document: ValueKind
  /** Settings of the source of which an application draws one. */
  readonly sourceHabits: readonly Readonly<Record<string, string>>[]
  /** SQL for the directory with the data of the server. */
  readonly dataDirectory: string
  /** Changes that a foreign key causes are in the log. */
  readonly logsCascades: boolean
  /** Statements such as ALTER TABLE are part of a transaction. Otherwise they commit it. */
  readonly hasTransactionalDdl: boolean
  upsert(key: readonly string[], set: string): string
  /** Gives all rows the value of `literal`. */
  changeType(table: string, column: Column, literal: string): string
  /** Lets a column be null, or no longer. */
  changeNull(table: Table, column: Column, draw: Draw): string
  emptyWithNewKey(table: string, key: readonly string[]): readonly string[]
  /** Swaps the names of two columns. */
  swap(table: string, one: string, other: string): readonly string[]
  widen(table: string, column: Pick<Column, 'name' | 'isNullable'>, type: string): string
  createLike(copy: string, table: string): string
  /** Triggers that repeat the changes of a table in its copy, as those of pt-online-schema-change. */
  mirror(table: Table, copy: string): readonly string[]
  /** Keeps others from writing the tables until the session ends. */
  lock(tables: readonly string[]): string
  /** Puts a copy in the place of a table, and drops that. */
  cutOver(table: string, copy: string): readonly string[]
  /** Writes a logical message into the log. */
  readonly message?: (content: string, kind: 'transactional' | 'immediate') => string
  /** Where a new column comes. */
  columnPosition(table: Table, draw: Draw): string
  afterCreate(table: string, draw: Draw): readonly string[]
}

/** A row of a query, whose values are text. */
export type TextRow = Readonly<Record<string, string | null>>

/** Two databases for one application: the source that it writes, and the target of the sink. */
export interface World {
  readonly name: string
  readonly dialect: Dialect
  /** The settings of a connector that reads the source. */
  readonly source: Readonly<Record<string, string>>
  readonly targetUrl: string
  /** What comes before the name of a table in topics and in `table.include.list`. */
  readonly schema: string
  /** A new session, which waits only briefly for locks. */
  connect(to: Side): Promise<Sql>
  /** Lets the next commit be in the log for some seconds before it is visible, where the server can do that. */
  delayCommit(): Promise<void>
  /** Drops both databases. */
  close(): Promise<void>
}

export type Side = 'source' | 'target'
