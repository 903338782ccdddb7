// Exact arithmetic on decimals. They are strings, as in Avro records, so every store, topic and format keeps them.
// With decimal.js in place of bigints, a worker that sums prices needs 60% more CPU time for each record.

/** A decimal string such as `'12.50'`, a bigint, or a number of at most 15 digits. */
export type DecimalValue = string | number | bigint

/** The value `units` × 10^-`scale`. */
type Scaled = readonly [units: bigint, scale: number]

const DECIMAL = /^([+-]?)(?=\.?\d)(\d*)\.?(\d*)(?:[eE]([+-]?\d+))?$/
/** Limits the length and the exponent, so that a value such as `1e999999999` cannot block a task. */
const MAX_DIGITS = 1000
/** Every decimal with this many significant digits survives the conversion to a number. */
const NUMBER_DIGITS = 15

/** Whether a number is an integer that prints all of its digits. `json()` reads any other integer as a bigint. */
export function isExactInteger(value: number): boolean {
  return Number.isSafeInteger(value) || (Number.isInteger(value) && String(BigInt(value)) === String(value))
}

function parse(value: DecimalValue): Scaled {
  if (typeof value === 'number' && Number.isFinite(value) && !isExactInteger(value))
    if (Number(value.toPrecision(NUMBER_DIGITS)) !== value)
      throw new TypeError(
        `the number ${value} has more than ${NUMBER_DIGITS} digits, and may have been rounded: send decimals as strings, or accept it with String()`,
      )
  const text = typeof value === 'object' && value !== null ? 'an object' : String(value)
  const [, sign, whole, fraction = '', exponent = 0] = (text.length <= MAX_DIGITS && DECIMAL.exec(text)) || []
  if (whole === undefined || Math.abs(Number(exponent)) > MAX_DIGITS)
    throw new TypeError(`expected a decimal of at most ${MAX_DIGITS} digits, such as '12.50', not ${show(text)}`)
  return [BigInt(sign + whole + fraction), fraction.length - Number(exponent)]
}

function show(text: string): string {
  return text === '' ? 'an empty string' : text.slice(0, 40)
}

/** Returns the units of a value at a scale that is at least its own. */
function unitsAt([units, own]: Scaled, scale: number): bigint {
  return scale === own ? units : units * 10n ** BigInt(scale - own)
}

/** Throws for a result that `parse` would reject, which would make all later records of its key fail. */
function format(units: bigint, scale: number): string {
  const digits = String(units < 0n ? -units : units).padStart(scale + 1, '0')
  const point = digits.length - scale
  const text = `${units < 0n ? '-' : ''}${digits.slice(0, point)}${scale === 0 ? '' : '.'}${digits.slice(point)}`
  if (text.length > MAX_DIGITS) throw new RangeError(`a decimal result has more than ${MAX_DIGITS} digits`)
  return text
}

/** Leaves out trailing zeros, so that a total does not depend on values that were added and removed again. */
function shortest(value: Scaled): string {
  let scale = Math.max(0, value[1])
  let units = unitsAt(value, scale)
  for (; scale > 0 && units % 10n === 0n; scale--) units /= 10n
  return format(units, scale)
}

function plus(a: Scaled, b: Scaled): string {
  const scale = Math.max(a[1], b[1])
  return shortest([unitsAt(a, scale) + unitsAt(b, scale), scale])
}

/** Exact arithmetic on decimals. The results are strings. Each function throws for a value that is no decimal. */
export interface DecimalArithmetic {
  /** `add('0.1', 0.2)` is `'0.3'`. Like a difference and a product, a sum has no trailing zeros. */
  readonly add: (a: DecimalValue, b: DecimalValue) => string
  /** Returns `a` minus `b`. */
  readonly subtract: (a: DecimalValue, b: DecimalValue) => string
  /** Returns the product with all of its digits. */
  readonly multiply: (a: DecimalValue, b: DecimalValue) => string
  /** Returns exactly `places` digits after the point. A half is rounded away from zero. */
  readonly round: (value: DecimalValue, places: number) => string
}

/** Exact arithmetic on decimal strings, for amounts of money in `map`, `process` and custom aggregates. */
export const decimal: DecimalArithmetic = {
  add: (a, b) => plus(parse(a), parse(b)),
  subtract(a, b) {
    const [units, scale] = parse(b)
    return plus(parse(a), [-units, scale])
  },
  multiply(a, b) {
    const [left, right] = [parse(a), parse(b)]
    return shortest([left[0] * right[0], left[1] + right[1]])
  },
  round(value, places) {
    if (!Number.isInteger(places) || places < 0 || places > MAX_DIGITS)
      throw new RangeError(`decimal.round needs a number of places from 0 to ${MAX_DIGITS}, not ${places}`)
    const [units, scale] = parse(value)
    if (scale <= places) return format(unitsAt([units, scale], places), places)
    const unit = 10n ** BigInt(scale - places)
    return format((units + (units < 0n ? -unit : unit) / 2n) / unit, places)
  },
}
