import type { Data, SinkRecord, SourceRecord } from './record.ts'

/** Describes what is still pending, such as `the connector is at 0/16B3748`; null when the wait is over. The worker polls it. */
export type Wait = () => Promise<string | null>

/** What a source provides for `millrace connector verify`. It has its own connection, and may run in another worker than the task. */
export interface SourceVerifier {
  /** The tables that the connector captures. */
  tables(): Promise<readonly SourceTable[]>
  /** Waits until queries see all changes that are in the log of the database now. */
  visibility(): Promise<Wait>
  /** Waits until the committed offsets have passed all changes that queries see now, and no snapshot is incomplete. */
  delivery(): Promise<Wait>
  /** Why the connector cannot repair; null if it can. */
  readonly repairProblem: string | null
  /** The placeholder for a value that a change has not touched, if it is not `__debezium_unavailable_value`. */
  readonly placeholder?: string
  /** Normalizes a JSON value whose text differs between the log and queries. */
  readonly comparedJson?: (text: string) => string
  /** Releases the verifier's connections when the comparison ends. */
  close(): Promise<void>
}

/** A table of a source. */
export interface SourceTable {
  readonly name: string
  /** Rejects with the reason if the table cannot be compared. */
  open(): Promise<OpenSourceTable>
}

/** A row as the record that a snapshot would make of it. */
export interface SourceRow {
  readonly record: SourceRecord
  /** The text by which `reread` finds the row. */
  readonly place: string
}

/** Reads and repairs a table of a source. */
export interface OpenSourceTable {
  /** The record of an arbitrary row, synthesized if the table is empty. */
  readonly example: SourceRecord
  /** The records for the deletion of a row; without a key, those of the example. */
  deletion(key?: Data): readonly SourceRecord[]
  /** All rows, in key ranges. Each key is read once. */
  rows(): AsyncIterable<readonly SourceRow[]>
  /** Signals the task to write these rows again; null for all rows. */
  reread(locators: readonly string[] | null): Promise<void>
  /** Signals the task to track which keys change from this log position on. */
  watch(): Promise<KeyWatch>
}

/** Signals to a task that tracks which keys of a table change. */
export interface KeyWatch {
  /** Requests delete events for those keys that have not changed. */
  remove(keys: readonly Data[]): Promise<void>
  /** Signals the task to stop tracking the keys. */
  end(): Promise<void>
}

/** A value as canonical text; `false` where a record indicates that the value is unchanged. */
export type Cell = string | null | false

/** A column of rows that are compared. */
export interface ComparedColumn {
  readonly name: string
  /** Values of different types are not comparable. Null if it is unknown. */
  readonly type: string | null
  /** Of a column of a table: why values that differ may still be the same; null if they are not. */
  readonly doubt?: (inTopic: string | null, inTable: string | null) => string | null
}

/** The values of a row. Rows with the same columns share the array `columns`. */
export interface RowImage {
  readonly columns: readonly ComparedColumn[]
  readonly cells: readonly Cell[]
}

/** A row of a table with the text that identifies it. */
export interface KeyedRow {
  readonly key: string
  readonly row: RowImage
}

/** What a record does to a table. */
export type RowChange =
  | { readonly kind: 'write'; readonly table: string; readonly key: string; readonly row: RowImage }
  | { readonly kind: 'delete'; readonly table: string; readonly key: string }
  | { readonly kind: 'truncate'; readonly table: string }

/** What a sink provides for `millrace connector verify`. It changes nothing. */
export interface SinkVerifier {
  /** What the sink does with a record, or why its table cannot be compared. Keys are JSON objects. */
  changesOf(record: SinkRecord): readonly SinkChange[] | Promise<readonly SinkChange[]>
  /** All rows of a table that `changesOf` has named, in key ranges. */
  rows(table: string): AsyncIterable<readonly KeyedRow[]>
  /** Why a table may legitimately differ from what the records so far have built; null if it may not. */
  doubtOf?(table: string): string | null
  /** Releases the verifier's connections when the comparison ends. */
  close(): Promise<void>
}

/** What a sink does with a record. */
export type SinkChange = RowChange | { readonly kind: 'unknown'; readonly table: string; readonly reason: string }
