import { parseJsonNumbers } from '@millrace/base'
import type { Cell, ComparedColumn } from '@millrace/connect'
import type { Column, SqlValue } from '../database/database.ts'
import { dateTimeText, parseDateTime } from '../times.ts'
import { isFloat } from './range-check.ts'

/** Normalizes a value to text, so that a written value compares equal to what the database returns for it. */
export function toCell(value: SqlValue | undefined, column: Column): Cell {
  if (value === undefined) return false
  if (value === null) return null
  if (Array.isArray(value))
    return JSON.stringify(
      (value as SqlValue[]).flat(MAX_DIMENSIONS).map((item) => toCell(item, column.element ?? column)),
    )
  if (value instanceof Uint8Array || column.kind === 'bytes')
    return Buffer.from(value instanceof Uint8Array ? value : String(value)).toString('base64')
  return normalizeText(String(value), column)
}

const MAX_DIMENSIONS = 6

function normalizeText(text: string, { kind, type, size, keepsDigits }: Column): string {
  // SQLite stores a decimal below 0.000001 as a float and returns it in exponent notation, so use that notation.
  if (keepsDigits && kind === 'decimal' && /^-?0\.0{6}\d+$/.test(text) && isFloat(text, 64)) return String(Number(text))
  switch (kind) {
    case 'boolean':
      return String(/^(t|true|1|y|yes|on)$/i.test(text))
    case 'integer':
    case 'decimal':
    case 'time':
      return /^[-\d:]*\.\d*$/.test(text) ? text.replace(/\.?0*$/, '') : text
    case 'float':
      // Compare only six digits of a FLOAT, because MySQL returns no more.
      return size === 32 ? Math.fround(Number(text)).toPrecision(type === 'float' ? 6 : 9) : String(Number(text))
    case 'date':
    case 'timestamp':
    case 'instant':
      return instantText(text, kind)
    case 'json':
      return jsonText(text)
    case 'text':
      return /^(char|character|bpchar)(\(|$)/i.test(type) ? text.trimEnd() : text
    default:
      return type === 'uuid' ? text.toLowerCase() : text
  }
}

function instantText(text: string, kind: Column['kind']): string {
  const instant = kind === 'date' ? null : parseDateTime(text)
  if (instant !== null) return dateTimeText(instant)
  return kind === 'date' ? text.replace(/[ T]\d\d:\S*/, '') : text
}

/** Normalizes JSON for comparison, because databases reorder object fields and change whitespace. */
function jsonText(text: string): string {
  const sorted = (_name: string, value: unknown): unknown =>
    typeof value === 'object' && value !== null && !Array.isArray(value)
      ? Object.fromEntries(Object.entries(value).toSorted(([one], [other]) => (one < other ? -1 : 1)))
      : value
  try {
    return JSON.stringify(parseJsonNumbers(text, 'long', withAllDigits), sorted)
  } catch {
    return text
  }
}

/** Keeps 64-bit integers exact, as all databases do. Other numbers become doubles, as in MySQL. */
function withAllDigits(source: string, value: number): unknown {
  const isLong = /^-?\d{16,}$/.test(source) && Math.abs(value) <= 2 ** 64
  return isLong && String(value) !== source ? `\0${source}` : value
}

/** Whether a cell has more fractional digits than its column keeps. */
export function losesDigits(cell: Cell, { kind, scale, keepsDigits }: Column): boolean {
  if (keepsDigits || !/^(integer|decimal|time|timestamp|instant)$/.test(kind)) return false
  return countDecimals(String(cell).replace(/0+$/, '')) > Math.max(0, scale ?? (kind === 'integer' ? 0 : Infinity))
}

function countDecimals(text: string): number {
  return /\.(\d*)/.exec(text)?.[1]?.length ?? 0
}

/** Whether the column returns its values exactly as they were written. Only such columns can identify a row. */
export function isExact({ kind, type }: Column): boolean {
  if (kind === 'other') return type === 'uuid'
  return kind !== 'interval' && kind !== 'array' && type !== 'geometry' && !/time ?(tz|with time)/.test(type)
}

export function comparedColumn(column: Column): ComparedColumn {
  const { name, type } = column
  const uncertainty = (written: string | null, read: string | null): string | null => {
    if (written === null || read === null) return null
    const hasOwnForm = column.element ? !isExact(column.element) || !written.startsWith('[') : !isExact(column)
    if (hasOwnForm) return `the database has its own text for values of ${name} (${type})`
    return isRounded(written, read, column) ? `the database may have rounded ${name} (${type})` : null
  }
  return { name, type: null, doubt: uncertainty }
}

function isRounded(written: string, read: string, { kind, scale, size, element, keepsDigits }: Column): boolean {
  if (element !== undefined) return read.startsWith('[') && areRounded(JSON.parse(written), JSON.parse(read), element)
  const distance = Math.abs(Number(written) - Number(read))
  const hasMoreDigits = countDecimals(written) > (scale ?? countDecimals(read))
  switch (kind) {
    case 'float':
      return size === 32 && distance <= Math.abs(Number(read)) * 1e-5
    case 'integer':
    case 'decimal':
      if (keepsDigits) return written.includes('.') && distance <= Math.abs(Number(read)) * 1e-15
      return (hasMoreDigits || written.includes('e')) && distance <= 10 ** -(scale ?? 0)
    case 'time':
    case 'timestamp':
    case 'instant': {
      const [one, other] = [written, read].map((text) => parseDateTime(kind === 'time' ? `1970-01-01 ${text}` : text))
      return (
        hasMoreDigits && Math.abs((one?.ms ?? Number.NaN) - (other?.ms ?? 0)) <= 1000 * 10 ** -Math.min(scale ?? 0, 3)
      )
    }
    default:
      return false
  }
}

function areRounded(written: readonly Cell[], read: readonly Cell[], element: Column): boolean {
  const isNear = (one: Cell, other: Cell | undefined): boolean =>
    one === other || (typeof one === 'string' && typeof other === 'string' && isRounded(one, other, element))
  return written.length === read.length && written.every((item, at) => isNear(item, read[at]))
}
