import type { ChunkRequest, RowKey } from '@millrace/cdc'
import { parseType } from '../tables/sql-type.ts'
import { quotedName } from '../tables/catalog.ts'
import type { ColumnShape } from '../tables/shape.ts'
import { selectList } from './columns.ts'

/**
 * The SQL fragments for one key column:
 * - `compared`: the expression to use in comparisons.
 * - `text`: the expression that selects the value as text.
 * - `literal`: turns a selected value back into an SQL literal.
 */
interface KeyColumn {
  readonly compared: string
  readonly text: string
  readonly literal: (value: string) => string
}

const NUMBER = /^-?\d+(?:\.\d+)?(?:e[+-]?\d+)?$/i
const BYTES = /binary$|blob$/
/** These types sort by their numeric value, not by their text. */
const NUMBERED = ['enum', 'set', 'bit']
const NUMBERS = ['tinyint', 'smallint', 'mediumint', 'int', 'bigint', 'decimal', 'double', 'year']

function numberLiteral(value: string): string {
  if (NUMBER.test(value)) return value
  throw new Error(`"${value}" in the offset of the incremental snapshot is not a number`)
}

function toHex(text: string, encoding: 'utf8' | 'hex'): string {
  return `x'${Buffer.from(text, encoding).toString('hex')}'`
}

function keyColumn({ name, type }: ColumnShape): KeyColumn {
  const column = quotedName([name])
  const { name: kind } = parseType(type)
  if (NUMBERED.includes(kind)) return { compared: `(${column} + 0)`, text: `${column} + 0`, literal: numberLiteral }
  if (NUMBERS.includes(kind)) return { compared: column, text: column, literal: numberLiteral }
  // Convert a FLOAT to DOUBLE first, because the server omits digits when it formats a FLOAT as text.
  if (kind === 'float') return { compared: column, text: `${column} + 0E0`, literal: numberLiteral }
  if (BYTES.test(kind)) return { compared: column, text: `HEX(${column})`, literal: (value) => toHex(value, 'hex') }
  return { compared: column, text: column, literal: (value) => `_utf8mb4 ${toHex(value, 'utf8')}` }
}

/**
 * Builds the queries that read a table in chunks, sorted by key columns. The connector never compares key values
 * itself, but leaves their order to the server.
 */
export class ChunkQuery {
  private readonly columns: readonly ColumnShape[]
  private readonly order: readonly KeyColumn[]
  private readonly request: ChunkRequest
  private readonly table: string

  constructor(
    table: {
      readonly path: readonly string[]
      readonly columns: readonly ColumnShape[]
      readonly from?: string | null
    },
    order: readonly string[],
    request: ChunkRequest,
  ) {
    this.table = table.from ?? quotedName(table.path)
    this.columns = table.columns
    this.order = order.flatMap((name) => table.columns.find((column) => column.name === name) ?? []).map(keyColumn)
    this.request = request
  }

  /** Returns the query for the table's maximum key. */
  maxKey(): string {
    const notNull = this.order.map(({ compared }) => `${compared} IS NOT NULL`)
    return `SELECT ${this.keys()} ${this.from(notNull)} ORDER BY ${this.orderBy(' DESC')} LIMIT 1`
  }

  /** Returns the query for the next chunk. Each result row has the key first, then the columns. */
  rows(until: RowKey, size: number): string {
    const { after } = this.request
    const bounds = [...(after === null ? [] : [this.isAfter(after)]), `NOT ${this.isAfter(until)}`]
    return `SELECT ${this.keys()}, ${selectList(this.columns)} ${this.from(bounds)} ORDER BY ${this.orderBy('')} LIMIT ${size}`
  }

  private keys(): string {
    return this.order.map(({ text }, at) => `${text} AS chunk_key_${at}`).join()
  }

  private orderBy(direction: string): string {
    return this.order.map(({ compared }) => `${compared}${direction}`).join()
  }

  /**
   * Builds the condition for rows after a key as `(a > 1 OR (a = 1 AND b > 2))`, because servers use no index for
   * `(a, b) > (1, 2)`.
   */
  private isAfter(key: RowKey): string {
    const compared = (operator: string, at: number): string => {
      const { compared: column, literal } = this.order[at] as KeyColumn
      return `${column} ${operator} ${literal(key[at] ?? '')}`
    }
    const cases = this.order.map((_, at) =>
      [...Array.from({ length: at }, (_same, before) => compared('=', before)), compared('>', at)].join(' AND '),
    )
    return `(${cases.map((clause) => `(${clause})`).join(' OR ')})`
  }

  private from(conditions: readonly string[]): string {
    const { filter } = this.request.table
    const { keys } = this.request
    const all = [...(filter === null ? [] : [`(${filter})`]), ...(keys === undefined ? [] : [this.isAmong(keys)])]
    return `FROM ${this.table} WHERE ${[...all, ...conditions].join(' AND ')}`
  }

  private isAmong(keys: readonly RowKey[]): string {
    const rows = keys.map((values) => `(${this.order.map(({ literal }, at) => literal(values[at] ?? '')).join()})`)
    return `(${this.order.map(({ compared }) => compared).join()}) IN (${rows.join()})`
  }
}
