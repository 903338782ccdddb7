import type { ChangeEvents, Operation, Row, TableEvents } from '@millrace/cdc'
import { columnError, type ReportLoss } from '@millrace/connect'
import type { Charsets } from '../binlog/charsets.ts'
import { formatUuid } from '../binlog/events.ts'
import type { RowChange, RowReader, RowValues } from '../binlog/rows.ts'
import { type MappedColumn, type TableMap, TYPE } from '../binlog/table-map.ts'
import { type ValueReader, valueReader } from '../binlog/values.ts'
import type { MySqlConfig } from '../config.ts'
import type { Path } from '../statements/alter-table.ts'
import { parseType } from './sql-type.ts'
import { type ColumnValues, columnValues, UNAVAILABLE } from './column-types.ts'
import type { ColumnShape, TableShape } from './shape.ts'

/** One version of a table, and the converters for its rows. */
export interface CapturedTable {
  readonly path: Path
  readonly shape: TableShape
  readonly events: TableEvents
  readonly values: readonly ColumnValues[]
  /** The reporter for each column's inexact values. */
  readonly reporters: readonly (ReportLoss | undefined)[]
}

interface CaptureOptions {
  readonly config: MySqlConfig
  readonly events: ChangeEvents
  /** Whether the shape comes from the schema history, rather than from the catalog. */
  readonly isFollowed?: boolean
}

export function capturedTable(
  path: Path,
  shape: TableShape,
  { config, events, isFollowed = false }: CaptureOptions,
): CapturedTable {
  const mode = config['bigint.unsigned.handling.mode'] ?? (events.hasExactTypes ? 'precise' : 'long')
  const typed = { ...config, 'bigint.unsigned.handling.mode': mode }
  const values = shape.columns.map((column) => columnValues(column, typed))
  const table = { path, columns: values.map(({ column }) => column), key: shape.key, isFollowed }
  const own = events.table(table)
  return { path, shape, events: own, values, reporters: shape.columns.map(({ name }) => own.lossReporter(name)) }
}

/** Converts a row's values, in column order, to a record row. */
export function toRow({ path, values, reporters }: CapturedTable, raw: RowValues): Row {
  const row: Record<string, unknown> = {}
  for (let at = 0; at < values.length; at++) {
    const { column, convert } = values[at] as ColumnValues
    try {
      row[column.name] = convert(raw[at], reporters[at])
    } catch (error) {
      throw columnError(`${path.join('.')}.${column.name}`, error)
    }
  }
  return row
}

/**
 * The row after an update. Columns that the binlog omits, because `binlog_row_image` is not `FULL`, keep their old
 * values.
 */
function rowAfter(table: CapturedTable, before: RowValues | null, after: RowValues): Row {
  return toRow(
    table,
    after.map((value, at) => {
      if (value !== undefined) return value
      return before?.[at] === undefined ? UNAVAILABLE : before[at]
    }),
  )
}

/** Creates the decoder for the rows that follow a table map. */
export function rowReader(shape: TableShape, map: TableMap, charsets: Charsets): RowReader {
  const columns = map.columns.map((mapped, at) => {
    const column = shape.columns[at]
    if (column !== undefined) return columnReader(column, mapped, charsets)
    // This is a hidden column, which has no field in the record.
    return valueReader(mapped, { isUnsigned: true, text: null, labels: [] })
  })
  return { columns, json: map.columns.flatMap(({ type }, at) => (type === TYPE.json ? [at] : [])) }
}

function columnReader(shape: ColumnShape, mapped: MappedColumn, charsets: Charsets): ValueReader {
  const { name, isUnsigned, labels } = parseType(shape.type)
  const text = shape.charset === null ? null : charsets.decoding(shape.charset)
  const read = valueReader(mapped, { isUnsigned, text, labels })
  const format = ADDRESSES[name]
  return format === undefined ? read : (from) => format(read(from) as Buffer)
}

/** MariaDB types that are binary in the binlog, and text in queries. */
const ADDRESSES: Readonly<Record<string, (bytes: Buffer) => string>> = {
  inet4: (bytes) => [...padBytes(bytes, 4)].join('.'),
  inet6: (bytes) => inet6Text(padBytes(bytes, 16)),
  uuid: (bytes) => formatUuid(padBytes(bytes, 16)),
}

/** Restores the trailing zero bytes that the binlog omits. */
function padBytes(bytes: Buffer, size: number): Buffer {
  return bytes.length === size ? bytes : Buffer.concat([bytes], size)
}

/** Formats an IPv6 address in its short form. An embedded IPv4 address is written in dotted notation. */
function inet6Text(bytes: Buffer): string {
  const groups = Array.from({ length: 8 }, (_, at) => bytes.readUInt16BE(2 * at).toString(16))
  const short = new URL(`http://[${groups.join(':')}]`).hostname.slice(1, -1)
  const [, start] = /^(::(?:ffff:)?)[\da-f]+:[\da-f]+$/.exec(short) ?? []
  return start === undefined ? short : `${start}${[...bytes.subarray(12)].join('.')}`
}

/** A row before and after its change. */
export interface Rows {
  readonly operation: Operation
  readonly before: Row | null
  readonly after: Row | null
}

export function toRows({ before, after }: RowChange, table: CapturedTable): Rows {
  return {
    operation: before === null ? 'c' : after === null ? 'd' : 'u',
    before: before === null ? null : toRow(table, before),
    after: after === null ? null : rowAfter(table, before, after),
  }
}
