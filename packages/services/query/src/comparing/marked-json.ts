// Numbers are quoted differently in the JSON that SQLite receives than in the JSON shown to users. Decimals lose their
// quotes, so that SQL treats them as numbers. Long numbers get quotes, so that SQLite does not round them.
//
// Both changes are marked, so that they can be undone in the query result. A decimal is marked with a special sequence
// of white space. A long number is marked by writing its first character as a Unicode escape, which SQLite preserves
// when it extracts part of a value.
import { heldNumber } from './numbers.ts'

const MARK = '\r\t\r'
const NUMBER = String.raw`-?\d[\d.]*(?:[eE][+-]?\d+)?`
const MAY_BE_LONG = /[:,[]\s*-?(?:[\d.]{16}|[\d.]+[eE][+-]?\d{3})/
const STRING_OR_NUMBER = new RegExp(String.raw`"[^"\\]*(?:\\.[^"\\]*)*"|${NUMBER}`, 'g')
const ESCAPED = String.raw`"\\u00(?:2d|3\d)`
const MARKED_DECIMAL = new RegExp(`${MARK}(${NUMBER})`, 'g')
const MARKED_NUMBER = new RegExp(String.raw`${ESCAPED}[\d.eE+-]+"`, 'g')
const MARKED_FIELD = new RegExp(String.raw`"([^"]{1,200})"\s*:[\s[]*?(?:${MARK}|${ESCAPED})`, 'g')

/**
 * Writes a decimal as an unquoted JSON number, preceded by `MARK`. If SQLite would round the decimal, it stays quoted
 * and is preceded by `MARK` twice, which tells `stripMarks` not to add quotes.
 */
export function markedDecimal(text: string): string {
  return typeof heldNumber(text) === 'string' ? `${MARK}${MARK}"${text}"` : MARK + text
}

/** Quotes and marks the numbers in a JSON object or list that SQLite would round. */
export function withLongNumbersMarked(json: string): string {
  if (!MAY_BE_LONG.test(json)) return json
  return json.replaceAll(STRING_OR_NUMBER, (token) =>
    token.startsWith('"') || typeof heldNumber(token) !== 'string'
      ? token
      : `"\\u00${token.charCodeAt(0).toString(16)}${token.slice(1)}"`,
  )
}

/** Converts marked JSON back to the displayed form. */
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
