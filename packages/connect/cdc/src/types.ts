import type { Schema, SourceMap, SourcePosition, SourceRecord } from '@millrace/connect'

/** What a task returns: records, and positions that have none. */
export type SourceItem = SourceRecord | SourcePosition

/** A table as it is at one position of the database's log. A connector makes a new object when the table has changed. */
export interface Table {
  /** Its place in the database: schema and table in PostgreSQL, database and table in MySQL. The topic has these names after its prefix. */
  readonly path: readonly [string, string]
  readonly columns: readonly Column[]
  /** The names of the columns that identify a row, in the order of the key; empty if there are none. */
  readonly key: readonly string[]
}

export interface Column {
  readonly name: string
  /** What the connector makes of the column's type. It says whether the column may be null, and its default. */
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

/** A row by column, with values as the schemas of the columns say. */
export type Row = Readonly<Record<string, unknown>>

/** Debezium's letters: a row was created, updated, deleted or read in a snapshot, or the table was truncated. */
export type Operation = 'c' | 'u' | 'd' | 'r' | 't'

/** A change of one row, or of a whole table. */
export interface Change extends SourcePosition {
  readonly operation: Operation
  readonly before: Row | null
  readonly after: Row | null
  /** Where and when the change happened, by field of the connector's source schema. */
  readonly source: Row
  /**
   * The offset before this change. A change that becomes several records has it in all but the last one, so that a restart between them repeats the
   * change instead of losing a part.
   */
  readonly previousOffset: SourceMap
}
