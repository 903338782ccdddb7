import { SchemaMismatch } from '../mismatch.ts'
import { Decimal } from './decimal.ts'

/** The shortest number that represents a 32-bit float: 0.1 for 0.10000000149011612. */
export function shortestFloat(float: number): number {
  if (float === 0 || !Number.isFinite(float)) return float
  for (let digits = 1; digits < 9; digits++) {
    const short = Number(float.toPrecision(digits))
    if (Math.fround(short) === float) return short
  }
  return Number(float.toPrecision(9))
}

/**
 * Converts an integer in another notation, such as `1.0` or `1e3`, to a number or bigint. Other values are unchanged.
 */
export function toInteger(json: unknown): unknown {
  const text = json instanceof Decimal ? json.plainText : null
  if (text === null || !/^-?\d{1,20}$/.test(text)) return json
  return Number.isSafeInteger(Number(text)) ? Number(text) : BigInt(text)
}

/**
 * Converts a number for a float or double field, and leaves other values unchanged. Throws `SchemaMismatch` if storing
 * it would change any of its digits.
 */
export function toFloat(json: unknown, type: 'float' | 'double'): unknown {
  if (typeof json === 'number' && type === 'double') return json
  if (typeof json === 'string' && /^(?:NaN|-?Infinity)$/.test(json)) return Number(json)
  const given = Decimal.of(json)
  if (given === null) return json
  const stored = type === 'float' ? Math.fround(given.toNumber()) : given.toNumber()
  const shown = type === 'float' ? shortestFloat(stored) : stored
  // Accept longer forms too, because languages print the same float as 0.1, 0.100000001 or 0.10000000149011612.
  const longer = (): Decimal => new Decimal(stored.toPrecision(Math.min(given.precision, 100)))
  // Also accept a tie that was rounded down. JavaScript prints the float 2097152.25 as 2097152.3, while languages that
  // round to even print 2097152.2.
  const lower = (): Decimal => new Decimal(stored.toExponential(100).replace(/50*e/, '0e'))
  if (given.compare(shown) === 0) return stored
  if (Number.isFinite(stored) && [longer, lower].some((form) => given.compare(form()) === 0)) return stored
  throw new SchemaMismatch(`has more digits than a ${type} holds: the nearest one is ${shown}`)
}
