import type { Data, SinkRecord, SourcePosition, SourceRecord } from './record.ts'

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
   * is in progress. If a table is given, the snapshots of other tables do not matter.
   */
  delivery(table?: string): Promise<Wait>
  /**
   * Returns the offset that asks the task to repair the topics of these tables. The worker stores it. The task reports
   * its progress in the field `progress`, and removes the offset when it is done.
   */
  repairRequest?(tables: readonly RequestedTable[]): SourcePosition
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

/** A table whose topic a verification has found to differ. */
export interface RequestedTable {
  readonly table: string
  /** The hashes of the keys that differ, for `CompareOptions`. Null if there are too many. */
  readonly keyHashes: readonly number[] | null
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
  /** The row's locator: a string that tells the connector which row to read again. */
  readonly place: string
}

/** Reads a table of a source. */
export interface OpenSourceTable {
  /** The record of an arbitrary row, synthesized if the table is empty. */
  readonly example: SourceRecord
  /** Returns the records that deleting a row would produce. `key` defaults to the example's key. */
  deletion(key?: Data): readonly SourceRecord[]
  /** Reads all rows, one key range at a time. Each key is read once. */
  rows(): AsyncIterable<readonly SourceRow[]>
}

/** Options of `SourceContext.compare`. */
export interface CompareOptions {
  /** Ends the comparison early. */
  readonly signal: AbortSignal
  /** Whether a key can be surplus although its last record does not name this connector as its writer. */
  readonly ownsAllKeys: boolean
  /** Limits the comparison to the keys that a `RequestedTable` lists. Null compares all keys. */
  readonly keyHashes: readonly number[] | null
  /** Called about once a second, and at the end, with the number of rows and records that have been read. */
  readonly onProgress: (count: number) => void
}

/** How a topic differs from its table. The differences are kept in temporary files until this is disposed. */
export interface TableComparison extends AsyncDisposable {
  /** The number of rows in the table. */
  readonly rows: number
  /**
   * The number of keys that only the topic has (from this connector, or from other writers), that only the table has,
   * and whose values differ.
   */
  readonly counts: Readonly<Record<'surplus' | 'foreign' | 'missing' | 'changed', number>>
  /** Whether retention has deleted records, so that consumers may have surplus keys that the topic no longer shows. */
  readonly isShortened: boolean
  /** Whether the topic has records without a key that no truncate event has followed. */
  readonly hasKeylessRows: boolean
  /**
   * Yields the surplus keys. A key whose row was written after the comparison is left out. This holds
   * only if each batch is requested in `poll` between two transactions, and that call returns its delete events.
   */
  surplusKeys(): AsyncIterable<readonly Data[]>
  /** Yields the locators of the changed rows, and of the missing ones if they are wanted. */
  locators(options: { readonly withMissing: boolean }): AsyncIterable<readonly string[]>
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

/** A table row, with its key as the text of a JSON object. */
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
