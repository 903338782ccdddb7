// JSON that changes no value silently. Ordinary values take the native functions. A replacer or reviver is several
// times slower, so it runs only after a quick scan has found something unusual.
import { isUnsafeInteger, LongIntegerJson, parseJsonNumbers, rawNumber } from '@millrace/base'

/** Values that are nested more deeply take the slow path, which also reports cycles. */
const MAX_SCAN_DEPTH = 64
const LOSSY_HINT = 'Convert it first, or accept the loss with json({ lossy: true }).'

/** Like `JSON.stringify`, but writes a bigint as an integer, and throws `TypeError` for a value that would be lost. */
export function stringifyExactly(value: unknown): string {
  const text = isOrdinary(value, 0) ? JSON.stringify(value) : JSON.stringify(value, replace)
  if (text === undefined) throw new TypeError('JSON cannot represent undefined. Use null for a tombstone.')
  return text
}

function isOrdinary(value: unknown, depth: number): boolean {
  if (typeof value === 'number') return Number.isFinite(value)
  if (typeof value !== 'object') return typeof value === 'string' || typeof value === 'boolean'
  if (value === null) return true
  if (depth > MAX_SCAN_DEPTH) return false
  if (Array.isArray(value)) {
    for (let at = 0; at < value.length; at++) if (!isOrdinary(value[at], depth + 1)) return false
    return true
  }
  if (value.constructor !== Object) {
    if (value instanceof Date) return !Number.isNaN(value.getTime())
    if ('toJSON' in value || builtInType(value) !== null) return false
  }
  for (const name in value) {
    const field = (value as Record<string, unknown>)[name]
    if (typeof field !== 'string' && field !== undefined && !isOrdinary(field, depth + 1)) return false
  }
  return true
}

/** Receives each value after its `toJSON`, if it has one. */
function replace(this: Readonly<Record<string, unknown>>, key: string, value: unknown): unknown {
  if (typeof value === 'bigint') return rawNumber(value)
  const lost = value === null && this[key] instanceof Date ? 'an invalid Date' : lostValue(value, Array.isArray(this))
  if (lost === null) return value
  throw new TypeError(`JSON cannot represent ${lost}${key === '' ? '' : ` in "${key}"`}. ${LOSSY_HINT}`)
}

/** Names the value if JSON would lose it. An object may have methods and undefined fields, which hold no data. */
function lostValue(value: unknown, isItem: boolean): string | null {
  if (typeof value === 'number') return Number.isFinite(value) ? null : String(value)
  if (typeof value === 'symbol') return 'a symbol'
  if (value === undefined) return isItem ? 'undefined' : null
  if (typeof value === 'function') return isItem ? 'a function' : null
  const type = typeof value === 'object' && value !== null ? builtInType(value) : null
  return type === null ? null : `the ${type}`
}

/** Matches the types that keep their content outside their fields, or whose fields do not restore them. */
const OPAQUE_TYPE =
  /^\[object (Map|Set|Weak\w+|\w+Array|\w*ArrayBuffer|DataView|RegExp|Error|Promise|\w*Generator|.* Iterator|Blob|File|Headers|URLSearchParams)\]$/

function builtInType(value: object): string | null {
  const tag = Object.prototype.toString.call(value)
  return tag === '[object Object]' ? null : (OPAQUE_TYPE.exec(tag)?.[1] ?? null)
}

/**
 * Like `JSON.parse` of `text`, which was decoded from `bytes`. An integer whose digits a number would change becomes a
 * bigint, and a number that would become infinite throws `RangeError`.
 */
export function parseExactly(text: string, bytes: Uint8Array): unknown {
  const long = LongIntegerJson.of(bytes)
  const parsed: unknown[] | null = long === null ? [JSON.parse(text)] : long.parse(readLongInteger)
  return parsed !== null && isExact(parsed[0], text) ? parsed[0] : parseJsonNumbers(text, 'all', readNumber)
}

/** Matches the end of a long integer that is written with a scale, as in 9007199254740993.00. */
const SCALED_INTEGER = /\d{16}\.0+(?![\deE])/

/** Whether `JSON.parse` has changed no number, given that long integers without a scale were read separately. */
function isExact(value: unknown, text: string): boolean {
  if (areNumbersWithin(Number.MAX_SAFE_INTEGER, value, 0)) return true
  return areNumbersWithin(Number.MAX_VALUE, value, 0) && !SCALED_INTEGER.test(text)
}

function areNumbersWithin(limit: number, value: unknown, depth: number): boolean {
  if (typeof value === 'number') return Math.abs(value) <= limit
  if (typeof value !== 'object' || value === null) return true
  if (depth > MAX_SCAN_DEPTH) return false
  if (Array.isArray(value)) {
    for (let at = 0; at < value.length; at++) if (!areNumbersWithin(limit, value[at], depth + 1)) return false
    return true
  }
  for (const name in value) {
    const field = (value as Record<string, unknown>)[name]
    if (typeof field !== 'string' && !areNumbersWithin(limit, field, depth + 1)) return false
  }
  return true
}

function readNumber(source: string, value: number): number | bigint {
  // Decimal types write an integer with their scale, as in 12.00.
  const digits = source.replace(/\.0+$/, '')
  if (isUnsafeInteger(digits, value)) return readLongInteger(BigInt(digits))
  if (Number.isFinite(value)) return value
  throw new RangeError(`The number ${source.slice(0, 40)} is too large. json({ lossy: true }) reads it as ${value}.`)
}

/** An integer stays a number only if that number has the same value and prints the same digits, as 1e20 does. */
function readLongInteger(integer: bigint): number | bigint {
  const value = Number(integer)
  return Number.isFinite(value) && BigInt(value) === integer && String(value) === String(integer) ? value : integer
}
