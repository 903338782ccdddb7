// Arithmetic that returns PostgreSQL's result or throws. SQLite's built-in operators treat non-numeric text as 0,
// return null for division by zero, and drop fractions before `%`.
import { quoteForMessage } from '../comparing/comparison.ts'
import type { SqlValue } from './messages.ts'

type SqlNumber = number | bigint

interface Operation {
  readonly integers: (a: bigint, b: bigint) => bigint
  readonly doubles?: (a: number, b: number) => number
}

const OPERATIONS = {
  '+': { integers: (a, b) => a + b, doubles: (a, b) => a + b },
  '-': { integers: (a, b) => a - b, doubles: (a, b) => a - b },
  '*': { integers: (a, b) => a * b, doubles: (a, b) => a * b },
  '/': { integers: (a, b) => a / b, doubles: (a, b) => a / b },
  '%': { integers: (a, b) => a % b, doubles: decimalRemainder },
  '&': { integers: (a, b) => a & b },
  '|': { integers: (a, b) => a | b },
  '<<': { integers: (a, b) => BigInt.asIntN(64, a << shiftCount(b)) },
  '>>': { integers: (a, b) => a >> shiftCount(b) },
} satisfies Record<string, Operation>

export type ArithmeticOperator = keyof typeof OPERATIONS

export function isArithmetic(operator: string): operator is ArithmeticOperator {
  return Object.hasOwn(OPERATIONS, operator)
}

export function calculate(left: SqlValue, operator: ArithmeticOperator, right: SqlValue): SqlNumber | null {
  const [a, b] = [toNumber(left), toNumber(right)]
  if (a === null || b === null) return null
  if ((operator === '/' || operator === '%') && Number(b) === 0)
    throw new Error(`${a} ${operator} 0 is a division by zero. To get null, write a ${operator} nullif(b, 0).`)
  const { integers, doubles }: Operation = OPERATIONS[operator]
  if (typeof a === 'bigint' && typeof b === 'bigint') {
    const result = integers(a, b)
    if (isInt64(result)) return result
    throw new Error(`${a} ${operator} ${b} is out of range for a 64-bit integer. To approximate it, begin with 1.0 *.`)
  }
  if (doubles === undefined) throw new Error(`${a} ${operator} ${b} needs two integers. Write cast(… as integer).`)
  const [x, y] = [Number(a), Number(b)]
  const result = doubles(x, y)
  const overflows = !Number.isFinite(result) && Number.isFinite(x) && Number.isFinite(y)
  if (overflows || Number.isNaN(result)) throw new Error(`${a} ${operator} ${b} is out of range for a double.`)
  return result
}

const NUMERIC = /^[+-]?(?:(?:\d+(?:\.\d*)?|\.\d+)(?:[eE][+-]?\d+)?|Infinity)$/

/** Converts a value to a number. Throws unless it is null, a number or entirely numeric text. */
export function toNumber(value: SqlValue): SqlNumber | null {
  if (value === null || typeof value === 'number' || typeof value === 'bigint') return value
  const text = typeof value === 'string' ? value.trim() : `x'${Buffer.from(value).toString('hex')}'`
  if (!NUMERIC.test(text))
    throw new Error(`${quoteForMessage(text)} is not a number. Exclude such values with "where" or "case".`)
  return /^[+-]?\d{1,40}$/.test(text) && isInt64(BigInt(text)) ? BigInt(text) : Number(text)
}

/** Truncates a value to an integer. Throws on 64-bit overflow, where SQLite's cast would clamp. */
export function toInteger(value: SqlValue): bigint | null {
  const number = toNumber(value)
  if (typeof number !== 'number') return number
  if (Math.abs(number) < 2 ** 63) return BigInt(Math.trunc(number))
  throw new Error(`${String(value)} is out of range for a 64-bit integer. To approximate it, cast it to real.`)
}

/**
 * Rounds half away from zero, based on the number's decimal form. So 1.005 rounds to 1.01, even though the nearest
 * double is slightly below 1.005.
 */
export function roundDecimal(value: SqlValue, digits: SqlValue): SqlNumber | null {
  const [number, scale] = [toNumber(value), toInteger(digits)]
  if (number === null || scale === null) return null
  if (typeof number === 'bigint' && scale >= 0n) return number
  const [mantissa, exponent] = Math.abs(Number(number)).toExponential().split('e')
  const scaled = Number(`${mantissa}e${Number(exponent) + Number(scale)}`)
  return scaled < 2 ** 53 ? Math.sign(Number(number)) * Number(`${Math.round(scaled)}e${-scale}`) || 0 : number
}

/** Divides without truncating, even for two integers. A whole quotient stays exact. */
export function divideDecimals(left: SqlValue, right: SqlValue): SqlNumber | null {
  const [a, b] = [toNumber(left), toNumber(right)]
  const hasRemainder = typeof a === 'bigint' && typeof b === 'bigint' && b !== 0n && a % b !== 0n
  return calculate(hasRemainder ? Number(a) : a, '/', b)
}

function isInt64(value: bigint): boolean {
  return BigInt.asIntN(64, value) === value
}

function shiftCount(bits: bigint): bigint {
  if (bits < 0n || bits > 63n) throw new Error(`A shift by ${bits} bits is out of range. Shift by 0 to 63.`)
  return bits
}

/**
 * Computes a remainder in decimal, because with doubles 0.3 % 0.1 is almost 0.1. Returns NaN if the result depends on
 * rounding.
 */
function decimalRemainder(a: number, b: number): number {
  for (let scale = 1; scale <= 1e15; scale *= 10) {
    const [x, y] = [Math.round(a * scale), Math.round(b * scale)]
    if (Math.max(Math.abs(x), Math.abs(y)) >= 1e15) break
    if (x / scale === Number(a.toPrecision(15)) && y / scale === Number(b.toPrecision(15))) return (x % y) / scale
  }
  const isPrecise = Number.isInteger(b) ? Math.abs(a) <= Number.MAX_SAFE_INTEGER : Math.abs(a / b) < 1e6
  return isPrecise ? a % b : Number.NaN
}
