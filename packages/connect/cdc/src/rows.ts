import { isDeepStrictEqual } from 'node:util'
import { DECIMAL, type Schema, unscaledText } from '@millrace/connect'
import type { ValueMapper } from './column-rules.ts'
import type { Row } from './types.ts'

export interface CapturedColumn {
  readonly column: string
  /** The column's field name in the record. */
  readonly field: string
  readonly schema: Schema
  /** The scale, for a decimal column. */
  readonly scale?: number
  readonly change?: ValueMapper
}

/** Converts table rows to record rows: drops excluded columns, applies masks and adjusts names. */
export function rowMaker(captured: readonly CapturedColumn[], columns: number): (row: Row) => Row {
  if (captured.length === columns && captured.every(isPlain))
    return (row) => (isComplete(row, captured) ? row : projectRow(row, captured))
  return (row) => projectRow(row, captured)
}

function isPlain({ column, field, change }: CapturedColumn): boolean {
  return column === field && change === undefined
}

/** Whether the row has all captured columns. A before image may have only the key columns. */
function isComplete(row: Row, captured: readonly CapturedColumn[]): boolean {
  for (const { column } of captured) if (row[column] === undefined) return false
  return true
}

function projectRow(row: Row, captured: readonly CapturedColumn[]): Row {
  const made: Record<string, unknown> = {}
  for (const { column, field, schema, scale, change } of captured) {
    const value = row[column]
    const known = value === undefined ? zeroValue(schema, scale) : value
    made[field] = change === undefined ? known : change(known)
  }
  return made
}

const NEUTRAL_TIMES: Readonly<Record<string, string>> = {
  'io.debezium.time.ZonedTimestamp': '1970-01-01T00:00:00Z',
  'io.debezium.time.ZonedTime': '00:00:00Z',
  'io.debezium.time.IsoDate': '1970-01-01Z',
  'io.debezium.time.IsoTime': '00:00:00Z',
  'io.debezium.time.IsoTimestamp': '1970-01-01T00:00:00Z',
}

/**
 * The fallback for a NOT NULL value that the log omits: the column's default, else 0, empty or false, as in Debezium.
 */
export function zeroValue(schema: Schema, scale?: number): unknown {
  if (schema.optional === true) return null
  if (schema.default !== undefined) return schema.default
  switch (schema.type) {
    case 'string':
      return NEUTRAL_TIMES[schema.name ?? ''] ?? (scale === undefined ? '' : unscaledText(0n, scale))
    case 'boolean':
      return false
    case 'bytes':
      return schema.name === DECIMAL ? '0' : new Uint8Array()
    case 'array':
      return []
    case 'map':
      return new Map()
    case 'struct':
      return Object.fromEntries((schema.fields ?? []).map((field) => [field.name, zeroValue(field.schema)]))
    default:
      return 0
  }
}

export function isSame(one: unknown, other: unknown): boolean {
  return one === other || (typeof one === 'object' && isDeepStrictEqual(one, other))
}
