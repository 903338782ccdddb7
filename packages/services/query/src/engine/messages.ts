import type { RecordPart } from '../decoding/record-decoder.ts'
import type { ResultNote } from '../notes.ts'

/** An SQLite value. Integers outside JavaScript's safe range are bigints. */
export type SqlValue = null | number | bigint | string | Uint8Array

/** The approximate memory size of a row. */
export function sizeOfRow(row: readonly SqlValue[]): number {
  return row.reduce<number>((sum, value) => {
    const isLong = typeof value === 'string' || value instanceof Uint8Array
    return sum + (isLong ? value.length : 0) + 8
  }, 0)
}

/** The columns of each topic, in the order in which rows are inserted. */
export const COLUMNS = ['partition', 'offset', 'time', 'key', 'value', 'headers', 'error'] as const
export type Column = (typeof COLUMNS)[number]

/** Keys and values are text, so that `key = 5` finds the key "5". */
export function createTableSql(quotedName: string): string {
  const columns = COLUMNS.map((name) => `${name} ${name === 'partition' || name === 'offset' ? 'integer' : 'text'}`)
  return `create table ${quotedName} (${columns.join()})`
}

/**
 * What text in a column stands for. In a `json` column it can be an object or a list, and in a `number` column it is a
 * number that fits neither a 64-bit integer nor a double.
 */
export type ColumnFormat = 'plain' | 'json' | 'number'

/** A row of a result. */
export type QueryRow = readonly SqlValue[] & {
  /** The places in `json` columns whose text only looks like an object or a list. */
  readonly textAt?: readonly number[]
}

/** The columns of a result. */
export interface ResultColumns {
  /** The names, made unique: a second `key` becomes `key:1`. */
  readonly columns: readonly string[]
  readonly formats: readonly ColumnFormat[]
}

export type TopicRow = readonly (string | number | null)[]

/**
 * Maps a Protobuf field's name in the .proto file to its other names in the decoded records, such as `order_id` to
 * `orderId`.
 */
export type ShownNames = ReadonlyMap<string, ReadonlySet<string>>

/** What loading has found out about the records. */
export interface Findings {
  readonly names: ShownNames
  /** The parts that are binary in some record, and so are held as hex, by topic. */
  readonly hexParts: ReadonlyMap<string, ReadonlySet<RecordPart>>
}

/** A column of some topics. If the topics are not known, the list is empty. */
export interface TopicColumn {
  readonly column: Column
  readonly topics: readonly string[]
}

/** How a statement uses records. */
export interface Uses {
  /** The columns in which the statement looks up fields. */
  readonly fieldsOf: readonly TopicColumn[]
  /** The columns that it names. A `*` does not count, because it also shows the column `error`. */
  readonly named: readonly TopicColumn[]
  /** The topics whose undecodable records it deals with itself, by reading `error` or applying `json_valid`. */
  readonly checkedTopics: readonly string[]
  /** Whether it matches the rows of one table with those of another: in a join, a subquery, `intersect` or `except`. */
  readonly matchesTables: boolean
}

/** The requests that the SQLite process accepts. It sends one response per request, in request order. */
export interface Requests {
  /** Compiles a statement without running it. */
  check: { readonly ask: { readonly sql: string }; readonly answer: CheckResult }
  /** Finds out how a statement that has passed the `check` request uses records. */
  uses: { readonly ask: { readonly sql: string }; readonly answer: Uses }
  /** Creates the table of a topic. */
  create: { readonly ask: { readonly topic: string }; readonly answer: null }
  /** Adds rows to a topic's table. With `fields`, a value that is JSON keeps only the fields of these names. */
  insert: {
    readonly ask: {
      readonly topic: string
      readonly rows: readonly TopicRow[]
      readonly fields: readonly string[] | null
    }
    readonly answer: null
  }
  /**
   * Starts a statement that has passed the `check` request. The result is cut off before the first row that is larger
   * than `maxRowBytes`. A field of text that is not JSON is an error, or with `skipUndecodable` null.
   */
  run: {
    readonly ask: {
      readonly sql: string
      readonly maxRowBytes?: number
      readonly findings?: Findings
      readonly skipUndecodable?: boolean
    }
    readonly answer: ResultColumns
  }
  /** Returns up to `max` more rows. An empty response ends the result. */
  next: { readonly ask: { readonly max: number }; readonly answer: readonly QueryRow[] }
  /** Returns the notes collected so far about the result. */
  notes: { readonly ask: object; readonly answer: readonly ResultNote[] }
  /** Removes the rows of a topic. */
  clear: { readonly ask: { readonly topic: string }; readonly answer: null }
}

export type CheckResult =
  | { readonly is: 'good' }
  /** The statement uses a table that has not been created yet. */
  | { readonly is: 'missing'; readonly table: string }
  /** The text has more than one statement, or one that is not a query. */
  | { readonly is: 'several' | 'no-query' }

export type RequestName = keyof Requests
type EngineRequest<N extends RequestName> = { readonly name: N } & Requests[N]['ask']
export type AnyRequest = { readonly [N in RequestName]: EngineRequest<N> }[RequestName]
export type EngineResponse =
  | { readonly answer: unknown }
  | { readonly problem: string; readonly isUndecodable: boolean }
