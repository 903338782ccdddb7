// Parsers for the text in which databases return values. The snapshot, log and JDBC sources share them.
import type { ReportLoss } from './losses.ts'

/** Parses an integer, as a `bigint` if it exceeds the safe integer range. */
export function parseInt64(text: string): number | bigint {
  const value = Number(text)
  return Number.isSafeInteger(value) ? value : BigInt(text)
}

const CLOCK = /^(-?)(\d+):(\d\d)(?::(\d\d)(?:\.(\d{1,6}))?)?/

/** Parses a time to microseconds since midnight. In MySQL, it may be negative or exceed one day. */
export function parseClock(text: string): number {
  const parts = CLOCK.exec(text)
  if (parts === null) return Number.NaN
  const seconds = Number(parts[2]) * 3_600 + Number(parts[3]) * 60 + Number(parts[4] ?? 0)
  const micros = seconds * 1_000_000 + Number(parts[5]?.padEnd(6, '0') ?? 0)
  return parts[1] === '' ? micros : -micros
}

/** The loss of a variable-length bit string that is written as a number. */
export const LEADING_ZERO_BITS = 'A bit string of variable length loses its leading zeros. Convert the column to text.'

/** Returns the expression that selects a MySQL FLOAT with all its digits. The server's own text has only six. */
export function exactFloatSql(column: string): string {
  return `${column} + 0E0`
}

/** The pairs of an `hstore`, such as `"a"=>"1", "b"=>NULL`. */
export function parseHstore(text: string): ReadonlyMap<string, string | null> {
  const pairs = new Map<string, string | null>()
  const quoted = (from: number, to: number): string => text.slice(from, to).replaceAll(/\\(.)/gs, '$1')
  for (let at = text.indexOf('"'); at >= 0;) {
    const end = endOfQuote(text, at + 1)
    const key = quoted(at + 1, end)
    const valueAt = end + '"=>'.length
    const valueEnd = text[valueAt] === '"' ? endOfQuote(text, valueAt + 1) : valueAt
    pairs.set(key, valueEnd === valueAt ? null : quoted(valueAt + 1, valueEnd))
    at = text.indexOf('"', valueEnd + 1)
  }
  return pairs
}

/**
 * The elements of a PostgreSQL array as text, null for NULL. Multidimensional arrays are flattened, because topics
 * have no type for them.
 */
export function parseArray(text: string, delimiter = ',', report?: ReportLoss): readonly (string | null)[] {
  if (text[0] === '[' || text[1] === '{')
    report?.(
      'An array with several dimensions or its own bounds becomes a flat list. Convert the column to text or JSON.',
    )
  const elements: (string | null)[] = []
  for (let at = text.indexOf('{'); at < text.length; at++) {
    const one = text[at]
    if (one === '{' || one === '}' || one === delimiter) continue
    const isQuoted = one === '"'
    const end = isQuoted ? endOfQuote(text, at + 1) : endOfWord(text, at, delimiter)
    const word = text.slice(isQuoted ? at + 1 : at, end)
    elements.push(isQuoted ? word.replaceAll(/\\(.)/gs, '$1') : word === 'NULL' ? null : word)
    at = isQuoted ? end : end - 1
  }
  return elements
}

function endOfQuote(text: string, from: number): number {
  let at = from
  while (text[at] !== '"') at += text[at] === '\\' ? 2 : 1
  return at
}

function endOfWord(text: string, from: number, delimiter: string): number {
  let at = from
  while (text[at] !== delimiter && text[at] !== '}') at++
  return at
}
