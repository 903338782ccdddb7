// The comparison rules shared by SQL queries and topic searches. This directory must not import other packages, because
// it is loaded every time the SQLite process starts.
import { heldNumber, hexKey, numberKey } from './numbers.ts'
import { parseTime, timeKey } from './times.ts'

/** A value in a condition. Booleans are represented as 1 and 0, and objects and lists as JSON text. */
export type Scalar = number | bigint | string

export type Operator = '=' | '!=' | '<' | '<=' | '>' | '>='

export const OPERATORS: Readonly<Record<string, Operator>> = {
  '=': '=',
  '==': '=',
  '!=': '!=',
  '<>': '!=',
  '<': '<',
  '<=': '<=',
  '>': '>',
  '>=': '>=',
}

/** Called for a comparison that is probably not what the user meant. The message is built lazily. */
export type OnWarning = (
  sentence: () => string,
  kind:
    | 'no-number'
    | 'no-time'
    | 'seconds'
    | 'not-json'
    | 'record-not-json'
    | 'json-operand'
    | 'fraction'
    | 'frame'
    | 'escape',
) => void

/**
 * Returns a predicate that applies `operator` by these rules:
 * - Strings that hold times are compared as instants.
 * - Numbers and numeric strings are compared at full precision. However, two strings that spell the same number
 *   differently, such as the versions "1.10" and "1.1", are not equal.
 * - When a string is compared with a number, a time counts as epoch milliseconds. Any other non-numeric string is
 *   neither less than, equal to nor greater than the number.
 * - A number that is held as a string because of its length comes before other strings, as it does when sorted.
 * - All other strings are compared by code points.
 */
export function comparison(operator: Operator, onWarning: OnWarning = () => {}): (a: Scalar, b: Scalar) => boolean {
  const holds = HOLDS[operator]
  const isEquality = operator === '=' || operator === '!='
  const context = { onWarning, isEquality }
  return (a, b) => {
    if (typeof a !== 'string')
      return holds(typeof b === 'string' ? -compareTextToNumber(b, a, context) : compareNumbers(a, b))
    return holds(typeof b === 'string' ? compareTexts(a, b, context) : compareTextToNumber(a, b, context))
  }
}

const HOLDS: Readonly<Record<Operator, (order: number) => boolean>> = {
  '=': (order) => order === 0,
  '!=': (order) => order !== 0,
  '<': (order) => order < 0,
  '<=': (order) => order <= 0,
  '>': (order) => order > 0,
  '>=': (order) => order >= 0,
}

interface CompareContext {
  readonly onWarning: OnWarning
  /**
   * Whether the operator is `=` or `!=`. These warn less often, because it is normal to test values of different kinds
   * for equality.
   */
  readonly isEquality: boolean
}

function compareNumbers(a: number | bigint, b: number | bigint): number {
  // When comparing a large double with a bigint, use the double's shortest decimal form, as it would be printed. Its
  // exact binary value can differ in the last digits.
  if (typeof a !== typeof b && Math.abs(Number(a)) > Number.MAX_SAFE_INTEGER)
    return compareKeys(numberKey(a) as string, numberKey(b) as string)
  return a < b ? -1 : Number(a > b)
}

/**
 * A timestamp below this limit is probably in seconds rather than milliseconds. The limit is a date after the year 5000
 * if read as seconds, and before 1974 if read as milliseconds.
 */
const MAX_SECONDS = 1e11

function compareTextToNumber(text: string, number: number | bigint, { onWarning, isEquality }: CompareContext): number {
  const key = keyBesideNumber(text)
  if (key === null && !isEquality)
    onWarning(
      () => `${quoteForMessage(text)} is not a number, so it is neither less nor greater than ${number}.`,
      'no-number',
    )
  if (number > 0 && number < MAX_SECONDS && timeKey(text) !== null)
    onWarning(
      () => `A time was compared with ${number}, which is treated as milliseconds since 1970, not as seconds.`,
      'seconds',
    )
  return key === null ? Number.NaN : compareKeys(key, numberKey(number) as string)
}

/**
 * Returns the `numberKey` to use when `value` is compared with a number. "true" and "false" count as 1 and 0, and a
 * time as epoch milliseconds. Returns null for other non-numeric text.
 */
export function keyBesideNumber(value: Scalar): string | null {
  if (typeof value !== 'string') return numberKey(value)
  if (value === 'true' || value === 'false') return numberKey(Number(value === 'true'))
  const ms = parseTime(value)
  return numberKey(Number.isNaN(ms) ? value : ms)
}

function compareTexts(a: string, b: string, { onWarning, isEquality }: CompareContext): number {
  if (a === b) return 0
  const [first, second] = [timeKey(a), timeKey(b)]
  if (first !== null && second !== null) return compareKeys(first, second)
  if (first !== null || second !== null) {
    const other = first === null ? a : b
    if (!isEquality || /^\d{4}-\d/.test(other))
      onWarning(
        () => `${quoteForMessage(other)} is not a valid time, so it was compared with times as text.`,
        'no-time',
      )
  }
  const left = spelledKey(a)
  const right = left === null ? null : spelledKey(b)
  if (left !== null && right !== null) return compareKeys(left, right)
  if (!isEquality && (isLongNumber(a) || isLongNumber(b))) return compareKeys(sortKey(a), sortKey(b))
  // Compare as UTF-8 bytes, like SQLite. JavaScript's UTF-16 order differs for characters above U+FFFF.
  if (!isEquality && /[\u{10000}-\u{10ffff}]/u.test(a + b)) return Buffer.compare(Buffer.from(a), Buffer.from(b))
  return compareKeys(a, b)
}

/** Whether text may be a number that has too many digits for any other type. */
function isLongNumber(text: string): boolean {
  return (
    text.length > 15 &&
    /^-?(?:[1-9]|0\.)/.test(text) &&
    numberKey(text) !== null &&
    typeof heldNumber(text) === 'string'
  )
}

/**
 * Returns the `numberKey` of numeric text. If the spelling is not canonical, the text is appended to the key, so that
 * "1.10" and "1.1" get different keys. Numbers that are too long for SQLite count as canonical, unless they have
 * leading zeros.
 */
function spelledKey(text: string): string | null {
  const key = numberKey(text)
  return key === null || (String(heldNumber(text)) === text && !/^-?0\d/.test(text)) ? key : `${key} ${text}`
}

function compareKeys(a: string, b: string): number {
  return a < b ? -1 : Number(a > b)
}

/**
 * Returns the key by which a value is sorted and grouped. Numbers and numeric text come first, then times and other
 * text. Values with the same key are equal.
 */
export function sortKey(value: Scalar): string {
  const number = typeof value === 'string' ? (spelledKey(value) ?? hexKey(value)) : numberKey(value)
  return number ?? `t${timeKey(value as string) ?? value}`
}

const MAX_SHOWN = 40

/** Quotes text for a message, and truncates it if it is long. */
export function quoteForMessage(text: string): string {
  return JSON.stringify(text.length > MAX_SHOWN ? `${text.slice(0, MAX_SHOWN)}…` : text)
}

/** SQL's `like`, case-insensitive: % matches any text, and _ one character. Runs in O(text length × pattern length). */
export function isLike(text: string, pattern: string, escape?: string): boolean {
  const [any, one] = escape === undefined ? ['%', '_'] : [WILDCARDS['%'], WILDCARDS['_']]
  const [signs, wanted] = [foldCase(text), foldCase(escape === undefined ? pattern : withoutEscapes(pattern, escape))]
  let [at, patternAt] = [0, 0]
  let [star, resumeAt] = [-1, 0]
  while (at < signs.length)
    if (wanted[patternAt] === any) {
      star = patternAt++
      resumeAt = at
      if (patternAt === wanted.length) return true
    } else if (wanted[patternAt] === one) {
      at += (signs.codePointAt(at) as number) > 0xffff ? 2 : 1
      patternAt++
    } else if (wanted[patternAt] === signs[at]) {
      at++
      patternAt++
    } else if (star >= 0) {
      patternAt = star + 1
      const next = wanted[patternAt] as string
      resumeAt = next === one ? resumeAt + 1 : signs.indexOf(next, resumeAt + 1)
      if (resumeAt < 0) return false
      at = resumeAt
    } else return false
  while (wanted[patternAt] === any) patternAt++
  return patternAt === wanted.length
}

/**
 * Lowercases text for matching. `toLowerCase` alone would turn İ into two characters, and a final Σ into ς instead of
 * σ.
 */
function foldCase(text: string): string {
  return text.replaceAll('İ', 'i').toLowerCase().replaceAll('ς', 'σ')
}

/**
 * The Unicode noncharacters that represent the `like` wildcards after escapes have been removed from a pattern. Any %
 * or _ that remains in the pattern is then a literal.
 */
const WILDCARDS: Readonly<Record<string, string>> = { '%': '\uffff', _: '\ufffe' }

function withoutEscapes(pattern: string, escape: string): string {
  if (!/^.$/su.test(escape)) throw new Error('"escape" must be followed by a single character.')
  let isEscaped = false
  return pattern.replaceAll(/./gsu, (sign) => {
    const plain = isEscaped ? sign : (WILDCARDS[sign] ?? sign)
    isEscaped = !isEscaped && sign === escape
    return isEscaped ? '' : plain
  })
}
