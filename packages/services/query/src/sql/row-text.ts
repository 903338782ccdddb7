import { rawNumber } from '@millrace/base'
import { stringify } from 'csv-stringify/sync'
import { heldNumber } from '../comparing/numbers.ts'
import type { ColumnFormat, QueryRow, ResultColumns, SqlValue } from '../engine/messages.ts'

/**
 * Formats rows as JSON. An object or list in a column of JSON is embedded unquoted, so that other tools can read its
 * fields. Other text stays text, whatever it looks like.
 */
export function jsonRows({ columns, formats }: ResultColumns, rows: readonly QueryRow[]): string {
  const member = (row: QueryRow, at: number): string =>
    `${JSON.stringify(columns[at])}:${toJson(row[at] ?? null, row.textAt?.includes(at) === true ? 'plain' : formats[at])}`
  return rows.map((row) => `{${columns.map((_, at) => member(row, at)).join()}}\n`).join('')
}

function toJson(value: SqlValue, format: ColumnFormat | undefined): string {
  if (typeof value !== 'string') return JSON.stringify(jsonValue(value))
  const isEmbedded = format === 'json' ? isJson(value) : isNumber(value, format)
  return isEmbedded ? value.replaceAll(/[\r\n]/g, ' ') : JSON.stringify(value)
}

/** Whether a value is a number, which is text if it has too many digits for any other type. */
export function isNumber(value: SqlValue, format: ColumnFormat | undefined): boolean {
  if (typeof value !== 'string') return typeof value === 'number' || typeof value === 'bigint'
  return format === 'number' && !/^-?0\d/.test(value) && typeof heldNumber(value) === 'string'
}

/** Converts a value so that `JSON.stringify` writes it without loss. */
export function jsonValue(value: SqlValue): unknown {
  if (typeof value === 'bigint') return rawNumber(value)
  if (value instanceof Uint8Array) return { base64: Buffer.from(value).toString('base64') }
  return typeof value === 'number' && !Number.isFinite(value) ? String(value) : value
}

function isJson(text: string): boolean {
  if (!/^\s*[[{]/.test(text)) return false
  try {
    JSON.parse(text)
    return true
  } catch {
    return false
  }
}

/**
 * Formats rows as CSV (RFC 4180), with a newline after each line. Text that a spreadsheet would run as a formula gets a
 * leading apostrophe.
 */
export function csvRows(titles: readonly string[] | null, rows: readonly QueryRow[]): string {
  const lines = [...(titles === null ? [] : [titles]), ...rows]
  // Quote semicolons and tabs too, because spreadsheets split on them in some locales.
  return stringify(
    lines.map((row) => row.map(csvCell)),
    { quoted_match: /[;\t\r]/ },
  )
}

/**
 * Matches text that a spreadsheet may run as a formula. Spreadsheets skip leading white space, and some also accept the
 * full-width forms of `=`, `+`, `-` and `@`.
 */
const FORMULA = /^[\s\p{Cc}]*[-=+@－＝＋＠]/u
/**
 * Matches a negative number, which starts with `-` but must not be escaped as a formula. Numbers can arrive as text if
 * they are record keys or long decimals.
 */
const NEGATIVE_NUMBER = /^-\d+(?:\.\d+)?(?:e[+-]?\d+)?$/i

function csvCell(value: SqlValue): string {
  const plain = sqlText(value)
  return typeof value === 'string' && FORMULA.test(plain) && !NEGATIVE_NUMBER.test(plain) ? `'${plain}` : plain
}

/** A value as plain text; null is empty. */
export function sqlText(value: SqlValue): string {
  if (value === null) return ''
  return value instanceof Uint8Array ? Buffer.from(value).toString('hex') : String(value)
}
