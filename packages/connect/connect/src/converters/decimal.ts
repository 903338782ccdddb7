import { decimal } from '@millrace/base'
import { DECIMAL, type Schema } from '../schema.ts'
import { DataError } from './data-error.ts'

/**
 * The maximum number of digits in a decimal. It matches PostgreSQL, whose limit of 131,072 digits before the decimal
 * point is the highest among the databases.
 */
const MAX_DIGITS = 131_072 + decimal.MAX_SCALE
const MAX_BYTES = Math.ceil((MAX_DIGITS * Math.log2(10) + 1) / 8)

/** Whether the values of a schema are decimals, which connectors represent as strings. */
export function isDecimal({ name, type }: Schema): boolean {
  return name === DECIMAL && type === 'bytes'
}

export function decimalScale({ parameters }: Schema): number {
  const scale = Number(parameters?.['scale'])
  if (!Number.isSafeInteger(scale)) throw new DataError('the schema of a decimal lacks the parameter "scale"')
  return requireScale(scale)
}

/** Avro and Parquet have no negative scales. Such a decimal gets scale 0, and a digit for each trailing zero. */
export function withoutNegativeScale(schema: Schema): Schema {
  const { scale, 'connect.decimal.precision': digits } = schema.parameters ?? {}
  if (schema.name !== DECIMAL || !(Number(scale) < 0)) return schema
  const precision = digits !== undefined && { 'connect.decimal.precision': String(Number(digits) - Number(scale)) }
  return { ...schema, parameters: { ...schema.parameters, scale: '0', ...precision } }
}

/** Parses an integer. Its length is limited, because parsing takes superlinear time. */
export function parseInteger(digits: string): bigint {
  if (digits.length > MAX_DIGITS + 1) throw tooLongError()
  return BigInt(digits)
}

function requireScale(scale: number): number {
  const problem = decimal.scaleProblem(scale)
  if (problem === null) return scale
  throw new DataError(problem)
}

function tooLongError(): DataError {
  return new DataError(`a number has more than ${MAX_DIGITS} digits, which is the maximum in PostgreSQL`)
}

const DECIMAL_TEXT = /^([+-]?)(\d*)(?:\.(\d*))?$/
/** Matches scientific notation as Java and JavaScript write it, such as `1.0E-7`. */
const WITH_EXPONENT = /^([+-]?)(\d+)(?:\.(\d*))?e([+-]?\d{1,4})$/i

/** Encodes a decimal's unscaled value in two's complement, as Java's `BigInteger` does. */
export function decimalBytes(text: string, scale: number): Uint8Array {
  requireScale(scale)
  if (text.length > MAX_DIGITS + '-.'.length) throw tooLongError()
  const [, sign = '', whole = '', fraction = ''] = DECIMAL_TEXT.exec(withoutExponent(text)) ?? []
  const kept = trimTrailingZeros(fraction)
  const digits = whole + kept.padEnd(Math.max(scale, 0), '0')
  if (whole + fraction === '') throw new DataError(`"${text}" is not a decimal number`)
  if (kept.length > Math.max(scale, 0))
    throw new DataError(`${text} has more than ${scale} digits after the point, which is the scale of its schema`)
  const [number, unit] = [BigInt(digits), scale < 0 ? 10n ** BigInt(-scale) : 1n]
  if (number % unit !== 0n)
    throw new DataError(`${text} does not end with ${-scale} zeros, as the scale of its schema requires`)
  const unscaled = number / unit
  return integerToBytes(sign === '-' ? -unscaled : unscaled)
}

/** Trims with a loop, because a regular expression would take quadratic time on long runs of zeros. */
function trimTrailingZeros(digits: string): string {
  let end = digits.length
  while (digits.charAt(end - 1) === '0') end--
  return digits.slice(0, end)
}

function withoutExponent(text: string): string {
  const [, sign, whole = '', fraction = '', exponent] = WITH_EXPONENT.exec(text) ?? []
  if (exponent === undefined) return text
  const scale = fraction.length - Number(exponent)
  return `${sign}${unscaledText(BigInt(whole + fraction), scale)}`
}

export function decimalText(bytes: Uint8Array, scale: number): string {
  if (bytes.length > MAX_BYTES) throw tooLongError()
  const unscaled =
    bytes.length === 0 ? 0n : BigInt.asIntN(bytes.length * 8, BigInt(`0x${Buffer.from(bytes).toString('hex')}`))
  return unscaledText(unscaled, scale)
}

/** Formats `unscaled` × 10^-`scale`. Throws `DataError` if the scale exceeds what any database supports. */
export function unscaledText(unscaled: bigint, scale: number): string {
  return decimal.formatDecimal(unscaled, scale, (problem) => new DataError(problem))
}

function integerToBytes(value: bigint): Uint8Array {
  // Find the fewest bytes that hold the value and its sign.
  let length = Math.max(1, Math.ceil((value < 0n ? -value : value).toString(16).length / 2) - 1)
  while (BigInt.asIntN(length * 8, value) !== value) length++
  const hex = BigInt.asUintN(length * 8, value).toString(16)
  return Buffer.from(hex.padStart(length * 2, '0'), 'hex')
}
