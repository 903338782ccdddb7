// The JSON that SQLite gets differs from the displayed JSON in some quotation marks. A decimal loses them, so that it is a number in every part of a
// statement, and a number that SQLite would round gets them. These values are marked, so that a result can show the record as it is: a
// decimal by white space, and a long number by an escape for its first character, which SQLite keeps in the parts that it takes out of a value.
import { heldNumber } from './numbers.ts'

const MARK = '\r\t\r'
const NUMBER = String.raw`-?\d[\d.]*(?:[eE][+-]?\d+)?`
const MAY_BE_LONG = /[:,[]\s*-?(?:[\d.]{16}|[\d.]+[eE][+-]?\d{3})/
const STRING_OR_NUMBER = new RegExp(String.raw`"[^"\\]*(?:\\.[^"\\]*)*"|${NUMBER}`, 'g')
const ESCAPED = String.raw`"\\u00(?:2d|3\d)`
const MARKED_DECIMAL = new RegExp(`${MARK}(${NUMBER})`, 'g')
const MARKED_NUMBER = new RegExp(String.raw`${ESCAPED}[\d.eE+-]+"`, 'g')
const MARKED_FIELD = new RegExp(String.raw`"([^"]{1,200})"\s*:[\s[]*?(?:${MARK}|${ESCAPED})`, 'g')

/** A decimal that is displayed in quotation marks. A long one keeps them: its two marks cancel each other. */
export function markedDecimal(text: string): string {
  return typeof heldNumber(text) === 'string' ? `${MARK}${MARK}"${text}"` : MARK + text
}

/** Puts the numbers of an object or list that SQLite would round into quotation marks. */
export function withLongNumbersMarked(json: string): string {
  if (!MAY_BE_LONG.test(json)) return json
  return json.replaceAll(STRING_OR_NUMBER, (token) =>
    token.startsWith('"') || typeof heldNumber(token) !== 'string'
      ? token
      : `"\\u00${token.charCodeAt(0).toString(16)}${token.slice(1)}"`,
  )
}

/** The text as it is displayed. */
export function stripMarks(text: string): string {
  if (!hasMarks(text)) return text
  return text
    .replaceAll(MARK + MARK, '')
    .replaceAll(MARKED_DECIMAL, '"$1"')
    .replaceAll(MARKED_NUMBER, (token) => {
      const number = JSON.parse(token) as string
      return typeof heldNumber(number) === 'string' ? number : token
    })
}

function hasMarks(text: string): boolean {
  return text.includes(MARK) || text.includes('"\\u00')
}

/** The names of the fields that have decimals or long numbers. */
export function markedFields(json: string): readonly string[] {
  return hasMarks(json) ? Array.from(json.matchAll(MARKED_FIELD), ([, name]) => name as string) : []
}
