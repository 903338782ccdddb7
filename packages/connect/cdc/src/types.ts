import type { Schema, SourceMap, SourcePosition, SourceRecord } from '@millrace/connect'

/** What a task returns: records, and offsets without a record. */
export type SourceItem = SourceRecord | SourcePosition

/** A table's structure at one log position. A connector creates a new object when the structure changes. */
export interface Table {
  /**
   * The qualified name: schema and table in PostgreSQL, database and table in MySQL. The topic name is the prefix
   * followed by these parts.
   */
  readonly path: readonly [string, string]
  /** Identifies the table across renames, if the database has such a number. */
  readonly id?: number
  /** The qualified names of the tables that it is a partition of, or inherits from. */
  readonly ancestors?: readonly string[]
  /** Whether `ProtectedColumns.follow` has seen all DDL that led to this version. */
  readonly isFollowed?: boolean
  readonly columns: readonly Column[]
  /** The names of the columns that identify a row, in the order of the key; empty if there are none. */
  readonly key: readonly string[]
}

export interface Column {
  readonly name: string
  /** The range in which the column's number lies, if its table has an `id`. A rename does not change the number. */
  readonly numbers?: readonly [first: number, last: number]
  /** The Connect schema that the column's type maps to, including its nullability and default. */
  readonly schema: Schema
  /** The type as the database names it. */
  readonly type: ColumnType
}

export interface ColumnType {
  readonly name: string
  /** The number of characters, digits or bits, where the column has a limit. */
  readonly length?: number
  readonly scale?: number
}

/** A row by column name, with values that conform to the columns' schemas. */
export type Row = Readonly<Record<string, unknown>>

/**
 * Debezium's operation codes: a row was created, updated, deleted or read in a snapshot, or the table was truncated.
 */
export type Operation = 'c' | 'u' | 'd' | 'r' | 't'

/** A change of one row, or of a whole table. */
export interface Change extends SourcePosition {
  readonly operation: Operation
  readonly before: Row | null
  readonly after: Row | null
  /** Where and when the change happened: the values for the connector's `source` schema. */
  readonly source: Row
  /**
   * The source offset before this change. If a change produces several records, all but the last carry this offset, so
   * that a restart between them replays the whole change.
   */
  readonly previousOffset: SourceMap
}
