import { ByteReader } from './byte-reader.ts'
import { inflate } from './compression.ts'
import { type JsonNode, jsonText, readJson } from './json.ts'
import { applyJsonDiffs } from './json-diff.ts'
import { bit } from './table-map.ts'
import type { ValueReader } from './values.ts'

/** A rows event for one table. The rows themselves are decoded by {@link readRows}, which needs the table's columns. */
export interface RowsEvent {
  /** The table ID from the preceding table map. */
  readonly table: number
  readonly operation: 'c' | 'u' | 'd'
  /** Which columns the before and after images contain. */
  readonly before: Buffer | null
  readonly after: Buffer | null
  /** Whether JSON values may be diffs from the before image. */
  readonly isPartial: boolean
  readonly body: ByteReader
}

const HAS_EXTRA = [30, 31, 32, 39, 169, 170, 171]
const OPERATIONS: Readonly<Record<number, RowsEvent['operation']>> = {
  23: 'c',
  24: 'u',
  25: 'd',
  30: 'c',
  31: 'u',
  32: 'd',
  39: 'u',
  166: 'c',
  167: 'u',
  168: 'd',
  169: 'c',
  170: 'u',
  171: 'd',
}
const COMPRESSED = 166
const PARTIAL = 39

/** Parses a rows event. Returns null for other event types. */
export function readRowsEvent(type: number, reader: ByteReader): RowsEvent | null {
  const operation = OPERATIONS[type]
  if (operation === undefined) return null
  const table = reader.uint(6)
  reader.skip(2)
  if (HAS_EXTRA.includes(type)) reader.skip(reader.u16() - 2)
  const bitmapBytes = (reader.lengthEncoded() + 7) >> 3
  const first = reader.slice(bitmapBytes)
  const second = operation === 'u' ? reader.slice(bitmapBytes) : first
  const body = type >= COMPRESSED ? new ByteReader(inflate(reader)) : reader
  return {
    table,
    operation,
    before: operation === 'c' ? null : first,
    after: operation === 'd' ? null : second,
    isPartial: type === PARTIAL,
    body,
  }
}

/** Whether the event has all columns of its table, as with `binlog_row_image=FULL`. */
export function isFullImage({ before, after }: RowsEvent, columns: number): boolean {
  return [before, after].every((present) => present === null || presentCount(present, columns) === columns)
}

/** The values of a row by column index; undefined where the event does not have the column. */
export type RowValues = readonly unknown[]

export interface RowChange {
  readonly before: RowValues | null
  readonly after: RowValues | null
}

/** The value readers for one version of a table. */
export interface RowReader {
  readonly columns: readonly ValueReader[]
  /** The indexes of the JSON columns. */
  readonly json: readonly number[]
}

/** Decodes the rows lazily, to bound the memory of an event with many rows. */
export function* readRows(event: RowsEvent, table: RowReader): Generator<RowChange, void, void> {
  const from = new ByteReader(event.body.bytes, event.body.offset, event.body.end)
  const partial = event.isPartial ? new PartialRows(table) : null
  while (from.remaining > 0) {
    if (partial !== null) yield partial.read(from, event)
    else {
      const before = event.before === null ? null : readRow(from, event.before, table.columns)
      yield { before, after: event.after === null ? null : readRow(from, event.after, table.columns) }
    }
  }
}

function readRow(from: ByteReader, present: Buffer, columns: readonly ValueReader[]): unknown[] {
  let seen = 0
  const count = presentCount(present, columns.length)
  const nulls = from.slice((count + 7) >> 3)
  return columns.map((read, at) => {
    if (!bit(present, at)) return undefined
    return bit(nulls, seen++) ? null : read(from)
  })
}

const HAS_DIFFS = 1

/**
 * Decodes updates logged with `binlog_row_value_options=PARTIAL_JSON`, where a JSON value may be a diff from the before
 * image.
 */
class PartialRows {
  private readonly table: RowReader
  /** The column readers, which return JSON values as trees so that diffs can be applied. */
  private readonly columns: readonly ValueReader[]

  constructor(table: RowReader) {
    this.table = table
    const whole: ValueReader = (from) => readJson(from.slice(from.u32()))
    this.columns = table.columns.map((read, at) => (table.json.includes(at) ? whole : read))
  }

  read(from: ByteReader, event: RowsEvent): RowChange {
    const before = readRow(from, event.before as Buffer, this.columns)
    const after = readRow(from, event.after as Buffer, this.columnsAfter(from, before))
    return { before: this.withText(before), after: this.withText(after) }
  }

  private columnsAfter(from: ByteReader, before: RowValues): readonly ValueReader[] {
    if ((from.lengthEncoded() & HAS_DIFFS) === 0) return this.columns
    const isDiff = from.slice((this.table.json.length + 7) >> 3)
    const columns = [...this.columns]
    this.table.json.forEach((at, index) => {
      if (bit(isDiff, index))
        columns[at] = (reader) => applyJsonDiffs(before[at] as JsonNode, new ByteReader(reader.slice(reader.u32())))
    })
    return columns
  }

  private withText(row: unknown[]): RowValues {
    for (const at of this.table.json) {
      const node = (row[at] ?? null) as JsonNode | null
      if (node !== null) row[at] = jsonText(node)
    }
    return row
  }
}

function presentCount(present: Buffer, columns: number): number {
  let count = 0
  for (let at = 0; at < columns; at++) if (bit(present, at)) count++
  return count
}
