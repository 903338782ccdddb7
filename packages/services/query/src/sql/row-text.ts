import type { SqlValue } from '../engine/messages.ts'
import type { QueryRow } from './query.ts'

/** Text that is an object or a list in JSON becomes one, so that other tools find its fields. */
export function jsonRows(columns: readonly string[], rows: readonly QueryRow[]): string {
  return rows
    .map((row) => `{${columns.map((name, at) => `${JSON.stringify(name)}:${toJson(row[at] ?? null)}`).join()}}\n`)
    .join('')
}

function toJson(value: SqlValue): string {
  return typeof value === 'string' && isJson(value)
    ? value.replaceAll(/[\r\n]/g, ' ')
    : JSON.stringify(jsonValue(value))
}

/** The form of a value that `JSON.stringify` writes without loss. */
export function jsonValue(value: SqlValue): unknown {
  if (typeof value === 'bigint') return (JSON as unknown as { rawJSON(text: string): object }).rawJSON(String(value))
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

/** As in RFC 4180, with one newline after each line. Text that a spreadsheet would run as a formula gets a leading apostrophe. */
export function csvRows(titles: readonly string[] | null, rows: readonly QueryRow[]): string {
  const lines = [...(titles === null ? [] : [titles]), ...rows]
  return lines.map((row) => `${row.map((value) => csvCell(value)).join()}\n`).join('')
}

/** Spreadsheets skip leading white space, and some accept the full-width signs. */
const FORMULA = /^[\s\p{Cc}]*[-=+@－＝＋＠]/u
/** Keys and long decimals are text, but such text is not a formula. */
const NEGATIVE_NUMBER = /^-\d+(?:\.\d+)?(?:e[+-]?\d+)?$/i

function csvCell(value: SqlValue): string {
  const plain = sqlText(value)
  const text = typeof value === 'string' && FORMULA.test(plain) && !NEGATIVE_NUMBER.test(plain) ? `'${plain}` : plain
  // Depending on its locale, a spreadsheet also splits at semicolons and tabs.
  return /[",;\t\r\n]/.test(text) ? `"${text.replaceAll('"', '""')}"` : text
}

/** A value as plain text; null is empty. */
export function sqlText(value: SqlValue): string {
  if (value === null) return ''
  return value instanceof Uint8Array ? Buffer.from(value).toString('hex') : String(value)
}
