// The JSON that SQLite gets differs from the JSON that people see in some quotation marks. A decimal loses them, so that it is a number in every part of a
// statement, and a number that SQLite would round gets them. White space marks these places, so that a result can show the record as it is.
import { heldNumber } from './numbers.ts'

const MARK = '\r\t\r'
const NUMBER = String.raw`-?\d[\d.]*(?:[eE][+-]?\d+)?`
const MAY_BE_LONG = /[:,[]\s*-?(?:[\d.]{16}|[\d.]+[eE][+-]?\d{3})/
const STRING_OR_NUMBER = new RegExp(String.raw`"[^"\\]*(?:\\.[^"\\]*)*"|${NUMBER}`, 'g')
const MARKED = new RegExp(`${MARK}(?:"(${NUMBER})"|(${NUMBER}))`, 'g')
const MARKED_FIELD = new RegExp(String.raw`"([^"]{1,200})"\s*:[\s[]*?${MARK}`, 'g')

/** A decimal that people see in quotation marks. A long one keeps them: its two marks cancel each other. */
export function markedDecimal(text: string): string {
  return typeof heldNumber(text) === 'string' ? `${MARK}${MARK}"${text}"` : MARK + text
}

/** Puts the numbers of an object or list that SQLite would round into quotation marks. */
export function withLongNumbersMarked(json: string): string {
  if (!MAY_BE_LONG.test(json)) return json
  return json.replaceAll(STRING_OR_NUMBER, (token) =>
    token.startsWith('"') || typeof heldNumber(token) !== 'string' ? token : `${MARK}"${token}"`,
  )
}

/** The text that people see. */
export function unmarked(text: string): string {
  if (!text.includes(MARK)) return text
  return text
    .replaceAll(MARK + MARK, '')
    .replaceAll(MARKED, (_, long: string | undefined, decimal: string) => long ?? `"${decimal}"`)
}

/** The names of the fields that have decimals or long numbers. */
export function markedFields(json: string): readonly string[] {
  return json.includes(MARK) ? Array.from(json.matchAll(MARKED_FIELD), ([, name]) => name as string) : []
}
