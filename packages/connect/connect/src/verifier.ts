import type { Data, SinkRecord, SourceRecord } from './record.ts'

/**
 * A condition that the worker polls until it holds. The function returns null once the condition holds. Until then, it
 * returns a description of the current state, such as `the connector is at 0/16B3748`.
 */
export type Wait = () => Promise<string | null>

/**
 * A source's implementation of `millrace connector verify`. It has its own connection, and may run on a different
 * worker than the task.
 */
export interface SourceVerifier {
  /** The tables that the connector captures. */
  tables(): Promise<readonly SourceTable[]>
  /** Returns a {@link Wait} that ends once queries can see every change that the database has logged so far. */
  visibility(): Promise<Wait>
  /**
   * Returns a {@link Wait} that ends when the committed offsets cover all changes that are visible now, and no snapshot
   * is in progress.
   */
  delivery(): Promise<Wait>
  /** The reason why the connector cannot repair its topics, or null if it can. */
  readonly repairProblem: string | null
  /**
   * The placeholder for a column value that the database did not send because it was unchanged. Default:
   * `__debezium_unavailable_value`.
   */
  readonly placeholder?: string
  /**
   * Normalizes the text of a JSON value for comparison. Needed if the database formats JSON differently in its change
   * log and in query results.
   */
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

/** A table row, converted to the record that a snapshot would emit. */
export interface SourceRow {
  readonly record: SourceRecord
  /** The row's locator: a string that identifies the row in a call to `reread`. */
  readonly place: string
}

/** Reads and repairs a table of a source. */
export interface OpenSourceTable {
  /** The record of an arbitrary row, synthesized if the table is empty. */
  readonly example: SourceRecord
  /** Returns the records that deleting a row would produce. `key` defaults to the example's key. */
  deletion(key?: Data): readonly SourceRecord[]
  /** Reads all rows, one key range at a time. Each key is read once. */
  rows(): AsyncIterable<readonly SourceRow[]>
  /** Signals the task to emit the given rows again, or all rows if `locators` is null. */
  reread(locators: readonly string[] | null): Promise<void>
  /**
   * Signals the task to start tracking which keys change. Tracking begins at the current position of the database's
   * log.
   */
  watch(): Promise<KeyWatch>
  /** Called at the end of a repair if the topic equals the table, so that the task can clear its warnings. */
  confirm?(): Promise<void>
}

/** Controls a watch, during which the task tracks which keys of a table change. */
export interface KeyWatch {
  /** Requests delete events for the given keys, except those that have changed since the watch began. */
  remove(keys: readonly Data[]): Promise<void>
  /** Signals the task to stop tracking the keys. */
  end(): Promise<void>
}

/** A column value as canonical text, or `false` if the record marks it as unchanged. */
export type Cell = string | null | false

/** A column in a comparison of rows. */
export interface ComparedColumn {
  readonly name: string
  /** The column's type, or null if it is unknown. Values of different types cannot be compared. */
  readonly type: string | null
  /**
   * Called if a column's value differs between the topic and the table. Returns a reason why the difference may be
   * harmless, or null if it is real. Only rows read from the table need to provide this function.
   */
  readonly doubt?: (inTopic: string | null, inTable: string | null) => string | null
}

/** The values of a row. Rows with the same columns share the array `columns`. */
export interface RowImage {
  readonly columns: readonly ComparedColumn[]
  readonly cells: readonly Cell[]
}

/** A table row, with its key as text. */
export interface KeyedRow {
  readonly key: string
  readonly row: RowImage
}

/** What a record does to a table. */
export type RowChange =
  | { readonly kind: 'write'; readonly table: string; readonly key: string; readonly row: RowImage }
  | { readonly kind: 'delete'; readonly table: string; readonly key: string }
  | { readonly kind: 'truncate'; readonly table: string }

/** A sink's implementation of `millrace connector verify`. It only reads. */
export interface SinkVerifier {
  /**
   * Returns the table changes that the sink would make for a record. A change's `key` is the text of a JSON object. If
   * the target table cannot be compared, returns a change of kind `unknown` with the reason.
   */
  changesOf(record: SinkRecord): readonly SinkChange[] | Promise<readonly SinkChange[]>
  /** Reads all rows of a table that `changesOf` has named, one key range at a time. */
  rows(table: string): AsyncIterable<readonly KeyedRow[]>
  /** Returns a reason why a table may legitimately differ from the records read so far, or null if it must match. */
  doubtOf?(table: string): string | null
  /** Releases the verifier's connections when the comparison ends. */
  close(): Promise<void>
}

/** What a sink does with a record. */
export type SinkChange = RowChange | { readonly kind: 'unknown'; readonly table: string; readonly reason: string }
