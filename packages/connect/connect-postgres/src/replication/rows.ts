import type { Row, TableEvents } from '@millrace/cdc'
import { columnError, type ReportLoss, STRING } from '@millrace/connect'
import type { ReadableTable } from '../tables/catalog.ts'
import { unavailableValue } from '../tables/column-types.ts'
import type { ByteReader } from './byte-reader.ts'
import { type Reader, readText } from '../tables/text-values.ts'

interface RowColumn {
  readonly name: string
  readonly qualifiedName: string
  readonly read: Reader
  readonly report: ReportLoss | undefined
  readonly unavailable: unknown
}

const NULL = 0x6e
const UNCHANGED = 0x75
const TAB = 0x09
const BACKSLASH = 0x5c
const CAPITAL_N = 0x4e

/** Decodes rows of one table version, from the WAL stream and from COPY. Columns that are not captured are skipped. */
export class RowReader {
  /** Whether the last row from the stream lacks a TOAST value. */
  hasPlaceholder = false
  private readonly table: string
  private readonly columns: readonly (RowColumn | null)[]

  constructor(table: ReadableTable, events: Pick<TableEvents, 'columns' | 'lossReporter'>, placeholder: string) {
    this.table = table.path.join('.')
    this.columns = table.columns.map(({ name, schema }, at) => {
      const type = table.types[at]
      if (type === undefined || !events.columns.has(name)) return null
      return {
        name,
        qualifiedName: `${this.table}.${name}`,
        read: type.read,
        report: events.lossReporter(name),
        unavailable: unavailableValue(schema, placeholder),
      }
    })
  }

  /** Decodes a row from the stream. Unchanged TOAST values are taken from the old row. */
  readTuple(reader: ByteReader, old: Row | null): Row {
    const row: Record<string, unknown> = {}
    this.hasPlaceholder = false
    const count = reader.int16()
    for (let at = 0; at < count; at++) {
      const column = this.columns[at] ?? null
      const kind = reader.uint8()
      if (kind === NULL) {
        if (column !== null) row[column.name] = null
      } else if (kind === UNCHANGED) {
        if (column !== null) row[column.name] = old?.[column.name] ?? this.unavailable(column)
      } else {
        const length = reader.int32()
        if (column !== null) row[column.name] = readValue(column, reader.bytes, reader.at, reader.at + length)
        reader.skip(length)
      }
    }
    return row
  }

  /** Returns the columns of a streamed row that hold the "unavailable" placeholder. */
  unavailableIn(row: Row): readonly string[] {
    return this.columns.flatMap((column) =>
      column?.unavailable !== undefined && row[column.name] === column.unavailable ? [column.name] : [],
    )
  }

  /** Converts a value of a captured column from the database's text format. */
  readText(name: string, text: string): unknown {
    const bytes = Buffer.from(text)
    return readValue(this.columns.find((column) => column?.name === name) as RowColumn, bytes, 0, bytes.length)
  }

  /**
   * Reads an old row that has only the replica identity columns. The stream sends null for all other columns. Those
   * become `undefined`, because their old values are unknown.
   */
  identity(reader: ByteReader): Row {
    const row = this.readTuple(reader, null) as Record<string, unknown>
    for (const name of Object.keys(row)) if (row[name] === null) row[name] = undefined
    return row
  }

  /**
   * Reads a line of COPY in its text format: values are separated by tabs, `\N` is null, and a backslash escapes the
   * next character.
   */
  readCopyLine(bytes: Buffer, start: number, end: number): Row {
    const row: Record<string, unknown> = {}
    let from = start
    for (const column of this.columns) {
      let to = from
      let isEscaped = false
      for (; to < end - 1 && bytes[to] !== TAB; to++) if (bytes[to] === BACKSLASH) isEscaped = true
      if (column !== null)
        row[column.name] = isEscaped ? readEscaped(column, bytes, [from, to]) : readValue(column, bytes, from, to)
      from = to + 1
    }
    return row
  }

  private unavailable({ name, unavailable }: RowColumn): unknown {
    this.hasPlaceholder = true
    if (unavailable !== undefined) return unavailable
    throw new Error(
      `An update of ${this.table} left ${name} unchanged, and the WAL omits its TOAST value. Run ALTER TABLE ${this.table} REPLICA IDENTITY FULL.`,
    )
  }
}

/** Returns a reader that leaves the wanted columns in the text format of the database, and skips the others. */
export function textReader(names: readonly string[], wanted: readonly string[] = names): RowReader {
  const columns = names.map((name) => ({ name, schema: STRING, type: { name: 'text' } }))
  const types = names.map(() => ({ schema: STRING, read: readText }))
  return new RowReader(
    { path: ['', ''], key: [], columns, types },
    { columns: new Set(wanted), lossReporter: () => undefined },
    '',
  )
}

function readValue(column: RowColumn, bytes: Buffer, start: number, end: number): unknown {
  try {
    return column.read(bytes, start, end, column.report)
  } catch (error) {
    throw columnError(column.qualifiedName, error)
  }
}

function readEscaped(column: RowColumn, bytes: Buffer, [from, to]: readonly [number, number]): unknown {
  if (to - from === 2 && bytes[from + 1] === CAPITAL_N) return null
  const plain = Buffer.allocUnsafe(to - from)
  let length = 0
  for (let at = from; at < to; at++) {
    const isEscape = bytes[at] === BACKSLASH
    if (isEscape) at++
    plain[length++] = isEscape ? (ESCAPES[bytes[at] as number] ?? (bytes[at] as number)) : (bytes[at] as number)
  }
  return readValue(column, plain, 0, length)
}

const ESCAPES: Readonly<Record<number, number>> = { 0x62: 8, 0x66: 12, 0x6e: 10, 0x72: 13, 0x74: 9, 0x76: 11 }
