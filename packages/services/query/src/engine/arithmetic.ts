// Decimal arithmetic that returns PostgreSQL's result or throws. SQLite's built-in operators round to binary fractions,
// treat non-numeric text as 0, return null for division by zero, and drop fractions before `%`.
import { Decimal } from 'decimal.js'
import { quoteForMessage } from '../comparing/comparison.ts'
import type { SqlValue } from './messages.ts'

/**
 * A number in a form that SQLite can hold: a 64-bit integer, a double, or text if it fits neither. A double stands for
 * its shortest decimal form, so 0.1 is exactly a tenth.
 */
type SqlNumber = bigint | number | string

/** The most digits that a number may have when it is written without an exponent. */
const MAX_DIGITS = 1_000
/** Decimals whose precision suffices for every sum and product of two numbers. */
const Exact = Decimal.clone({ precision: 2 * MAX_DIGITS + 100 })
/** Decimals for division, which needs a limit because most quotients never end. */
const Quotient = Decimal.clone({ precision: 64 })
/** A rounded quotient keeps at least this many decimal places, even if a double has no room for them. */
const QUOTIENT_PLACES = 6
/** Any decimal with this many significant digits survives the conversion to a double and back. */
const DOUBLE_DIGITS = 15

interface Operation {
  readonly integers: (a: bigint, b: bigint) => bigint
  readonly decimals?: (a: Decimal, b: Decimal) => Decimal
}

const OPERATIONS = {
  '+': { integers: (a, b) => a + b, decimals: (a, b) => a.plus(b) },
  '-': { integers: (a, b) => a - b, decimals: (a, b) => a.minus(b) },
  '*': { integers: (a, b) => a * b, decimals: (a, b) => a.times(b) },
  '/': { integers: (a, b) => a / b, decimals: quotient },
  '%': { integers: (a, b) => a % b, decimals: (a, b) => a.mod(b) },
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
  if ((operator === '/' || operator === '%') && (b === 0 || b === 0n))
    throw new Error(`${a} ${operator} 0 is a division by zero. To get null, write a ${operator} nullif(b, 0).`)
  const { integers, decimals }: Operation = OPERATIONS[operator]
  if (typeof a === 'bigint' && typeof b === 'bigint') {
    const result = integers(a, b)
    if (isInt64(result)) return result
    throw new Error(`${a} ${operator} ${b} is out of range for a 64-bit integer. For a decimal, begin with 1.0 *.`)
  }
  if (decimals === undefined) throw new Error(`${a} ${operator} ${b} needs two integers. Write cast(… as integer).`)
  const result = decimals(new Exact(a), new Exact(b))
  if (result.isNaN()) throw new Error(`${a} ${operator} ${b} is out of range.`)
  return fromDecimal(result)
}

/** Divides without truncating, even two integers. A whole quotient of integers is an integer. */
export function divideDecimals(left: SqlValue, right: SqlValue): SqlNumber | null {
  const [a, b] = [toNumber(left), toNumber(right)]
  const hasRemainder = typeof a === 'bigint' && typeof b === 'bigint' && b !== 0n && a % b !== 0n
  return hasRemainder ? fromDecimal(quotient(new Exact(a), new Exact(b))) : calculate(a, '/', b)
}

function quotient(a: Decimal, b: Decimal): Decimal {
  const result = Quotient.div(a, b)
  if (!result.isFinite() || b.times(result).eq(a)) return result
  const fitsDouble = result.e < DOUBLE_DIGITS - QUOTIENT_PLACES
  return fitsDouble ? new Exact(result.toNumber()) : result.toDecimalPlaces(QUOTIENT_PLACES)
}

const NUMERIC = /^[+-]?(?:(?:\d+(?:\.\d*)?|\.\d+)(?:[eE][+-]?\d{1,9})?|Infinity)$/

/** Converts a value to a number with all its digits. Throws unless it is null, a number or entirely numeric text. */
export function toNumber(value: SqlValue): SqlNumber | null {
  if (value === null || typeof value === 'number' || typeof value === 'bigint') return value
  const text = typeof value === 'string' ? value.trim() : `x'${Buffer.from(value).toString('hex')}'`
  if (!NUMERIC.test(text))
    throw new Error(`${quoteForMessage(text)} is not a number. Exclude such values with "where" or "case".`)
  return /^[+-]?\d{1,40}$/.test(text) && isInt64(BigInt(text)) ? BigInt(text) : fromDecimal(new Exact(text))
}

function fromDecimal(decimal: Decimal): SqlNumber {
  if (!decimal.isFinite()) return decimal.toNumber()
  const digits = decimal.precision()
  if (digits + Math.abs(decimal.e) > MAX_DIGITS)
    throw new Error(`A number of more than ${MAX_DIGITS} digits is out of range. Round it, or cast it to real.`)
  const double = decimal.toNumber()
  // `|| 0` turns -0 into 0.
  if ((digits <= DOUBLE_DIGITS && Math.abs(decimal.e) < 300) || decimal.eq(double)) return double || 0
  const text = decimal.toFixed()
  return decimal.isInteger() && isInt64(BigInt(text)) ? BigInt(text) : text
}

/** Returns the shortest decimal form of a double. SQLite would round it to 15 digits, and write 13 as 13.0. */
export function decimalText(double: number): string {
  const text = String(double)
  return text.includes('e') ? new Exact(double).toFixed() : text
}

/** Truncates a value to an integer. Throws on 64-bit overflow, where SQLite's cast would clamp. */
export function toInteger(value: SqlValue): bigint | null {
  const number = toNumber(value)
  if (number === null || typeof number === 'bigint') return number
  const decimal = new Exact(number)
  const integer = decimal.isFinite() ? BigInt(decimal.trunc().toFixed()) : null
  if (integer !== null && isInt64(integer)) return integer
  throw new Error(`${String(value)} is out of range for a 64-bit integer. Cast it to decimal.`)
}

/** Rounds half away from zero. So 1.005 rounds to 1.01, even though the nearest double is slightly below 1.005. */
export function roundDecimal(value: SqlValue, digits: SqlValue): SqlNumber | null {
  const [number, scale] = [toNumber(value), toInteger(digits)]
  if (number === null || scale === null) return null
  if (typeof number === 'bigint' && scale >= 0n) return number
  const places = Math.max(-MAX_DIGITS, Math.min(MAX_DIGITS, Number(scale)))
  return fromDecimal(new Exact(number).toNearest(`1e${-places}`, Decimal.ROUND_HALF_UP))
}

/** Applies a function that leaves a whole number as it is, except perhaps for its sign. */
export function applyExactly(name: 'abs' | 'floor' | 'ceil' | 'trunc', value: SqlValue): SqlNumber | null {
  const number = toNumber(value)
  if (typeof number === 'bigint') return name === 'abs' && number < 0n ? calculate(0n, '-', number) : number
  return number === null ? null : fromDecimal(new Exact(number)[name]())
}

/** The state of `sum`, `total` and `avg`. Integers are added apart from the other numbers, because that is faster. */
export class Sum {
  private integers = 0n
  private decimals = new Exact(0)
  private count = 0
  private decimalCount = 0

  /** Adds a value, or with the sign -1 removes one that has left a window's frame. */
  add(value: SqlValue, sign: 1 | -1): this {
    const number = toNumber(value)
    if (number === null) return this
    this.count += sign
    if (typeof number === 'bigint') this.integers += sign === 1 ? number : -number
    else {
      this.decimalCount += sign
      this.decimals = sign === 1 ? this.decimals.plus(number) : this.decimals.minus(number)
    }
    return this
  }

  get sum(): SqlNumber | null {
    if (this.count === 0) return null
    if (this.decimalCount === 0 && isInt64(this.integers)) return this.integers
    return fromDecimal(this.exact)
  }

  get total(): SqlNumber {
    return fromDecimal(this.exact)
  }

  get avg(): SqlNumber | null {
    return this.count === 0 ? null : fromDecimal(quotient(this.exact, new Exact(this.count)))
  }

  private get exact(): Decimal {
    if (this.decimals.isNaN()) throw new Error('A sum of infinite values is out of range.')
    return this.decimals.plus(this.integers)
  }
}

function isInt64(value: bigint): boolean {
  return BigInt.asIntN(64, value) === value
}

function shiftCount(bits: bigint): bigint {
  if (bits < 0n || bits > 63n) throw new Error(`A shift by ${bits} bits is out of range. Shift by 0 to 63.`)
  return bits
}
