import { DECIMAL, type Schema } from '@millrace/connect'
import { type Column, shortestFloat, type SqlValue, type WiderType } from '../database/database.ts'

/** Why a column cannot hold a value. */
export interface Overflow {
  /**
   * A type that can hold the value, or null if there is none. Widening fails if an existing row does not fit the new
   * type.
   */
  readonly wider: WiderType | null
  /** Whether the database would silently round or truncate the value instead of rejecting it. */
  readonly isSilent: boolean
  /** Whether only precision would be lost: fractional seconds, decimal places, or digits of a float. */
  readonly isRounding?: boolean
}

/** Checks a value against its column. Returns null if the value fits without loss. */
export type RangeCheck = (value: SqlValue) => Overflow | null

/** Creates the range check for a field's values, or returns null if no check is needed. */
export function createRangeCheck(schema: Schema | null, column: Column): RangeCheck | null {
  if (column.keepsDigits === true) return /^(integer|decimal|float)$/.test(column.kind) ? sqliteNumber : null
  switch (column.kind) {
    case 'date':
      return dateCheck(schema)
    case 'time':
    case 'timestamp':
    case 'instant':
      return secondsCheck(column.kind, column.scale ?? MAX_SECOND_DIGITS)
    case 'integer':
    case 'decimal':
      return exactCheck(schema, column)
    case 'float':
      return column.scale === undefined ? floatCheck(schema, column) : scaledFloatCheck(schema, column, column.scale)
    case 'text':
      return column.length === undefined ? null : textCheck(column.length)
    case 'array':
      return arrayCheck(createRangeCheck(schema?.values ?? null, column.element as Column))
    default:
      return null
  }
}

/** The highest fractional-second precision of any supported database. */
const MAX_SECOND_DIGITS = 6

function truncation(wider: WiderType | null): Overflow {
  return { wider, isSilent: true }
}

function rounding(wider: WiderType | null): Overflow {
  return { wider, isSilent: true, isRounding: true }
}

function dateCheck(schema: Schema | null): RangeCheck {
  const kind = schema?.name === 'io.debezium.time.ZonedTimestamp' ? 'instant' : 'timestamp'
  return (value) => (/\d[ T][\d:.]*[1-9]/.test(String(value)) ? truncation({ kind }) : null)
}

function secondsCheck(kind: 'time' | 'timestamp' | 'instant', scale: number): RangeCheck | null {
  if (scale >= MAX_SECOND_DIGITS) return null
  const beyond = new RegExp(`:\\d\\d\\.\\d{${scale}}0*[1-9]`)
  return (value) => (beyond.test(String(value)) ? rounding({ kind }) : null)
}

/**
 * Parses a number into its significant digits and the count of digits before the decimal point. Returns null if the
 * value is not a number.
 */
function parseDigits(value: SqlValue): { readonly digits: string; readonly point: number } | null {
  const [, whole, fraction = '', exponent = 0] = /^[+-]?(\d*)(?:\.(\d*))?(?:e([+-]?\d+))?$/i.exec(String(value)) ?? []
  if (whole === undefined) return null
  const all = (whole + fraction).replace(/^0+/, '')
  return { digits: all.replace(/0+$/, ''), point: all === '' ? 0 : all.length - fraction.length + Number(exponent) }
}

const INT64_DIGITS = 19

function exactCheck(schema: Schema | null, { kind, size, scale = 0 }: Column): RangeCheck | null {
  if (size === undefined) return null
  const whole = kind === 'integer' ? INT64_DIGITS + 1 : size - scale
  const limit = kind === 'integer' ? 2 ** (size - 1) : 10 ** whole
  const ofSchema = schema?.name === DECIMAL ? Number(schema.parameters?.['scale'] ?? 0) : 0
  return (value) => {
    const isInRange = !(Math.abs(Number(value)) >= limit)
    if (isInRange && scale >= 0 && Number.isInteger(value)) return null
    const { digits = '', point = 0 } =
      parseDigits(schema?.type === 'float32' ? shortestFloat(Number(value)) : value) ?? {}
    const isSilent = digits !== '' && digits.length - point > scale
    if (!isSilent && (isInRange || holdsAtEdge(value, { kind, size, whole, point }))) return null
    const isBigint = kind === 'integer' && schema?.type !== 'bytes' && Math.abs(Number(value)) <= 2 ** 63
    if (!isSilent && isBigint) return { wider: { kind }, isSilent }
    const isRounding = isSilent && isInRange
    const decimals = Math.max(scale, ofSchema, digits.length - point)
    return { wider: { kind: 'decimal', whole: point, scale: decimals }, isSilent, isRounding }
  }
}

/**
 * Decides whether a value fits its column when it is so close to the column's limit that a floating-point comparison
 * cannot tell. For 64-bit integers the final check is left to the database, which knows whether the column is signed.
 */
function holdsAtEdge(value: SqlValue, of: { kind: string; size: number; whole: number; point: number }): boolean {
  if (of.kind === 'decimal') return of.point <= of.whole
  return of.size === 64 ? Math.abs(Number(value)) <= 2 ** 64 : Number(value) === -(2 ** (of.size - 1))
}

function floatCheck(schema: Schema | null, { size = 64 }: Column): RangeCheck | null {
  if (schema?.type === 'float32' || (size === 64 && schema?.type === 'float64')) return null
  return (value) => {
    if (isFloat(value, size)) return null
    const mismatch = Number.isFinite(nearestFloat(value, size)) ? rounding : truncation
    return mismatch(size < 64 && isFloat(value, 64) ? { kind: 'float' } : null)
  }
}

/** MySQL rounds a value to the scale of a `FLOAT(m,d)` or `DOUBLE(m,d)`. */
function scaledFloatCheck(schema: Schema | null, column: Column, scale: number): RangeCheck {
  const check = floatCheck(schema, column)
  // A value that was read from such a column is only the binary approximation of its digits.
  const tolerance = schema?.type === 'float32' || column.size === 32 ? 2 ** -23 : 1e-12
  return (value) => {
    const isRounded = Math.abs(Number(Number(value).toFixed(scale)) / Number(value) - 1) > tolerance
    return check?.(value) ?? (isRounded ? rounding(null) : null)
  }
}

function nearestFloat(value: SqlValue, bits: number): number {
  return bits === 32 ? Math.fround(Number(value)) : Number(value)
}

/** Whether the value can be stored as a float of this width without losing digits. */
export function isFloat(value: SqlValue, bits: number): boolean {
  const nearest = nearestFloat(value, bits)
  if (nearest === value) return true
  const { digits = '' } = parseDigits(value) ?? {}
  if (digits === '') return true
  return digits.length <= 100 && parseDigits(nearest.toPrecision(digits.length))?.digits === digits
}

/**
 * The range check for SQLite, whose numeric columns convert text to an integer or a float regardless of their declared
 * size.
 */
function sqliteNumber(value: SqlValue): Overflow | null {
  if ((typeof value !== 'string' && typeof value !== 'bigint') || isFloat(value, 64)) return null
  if (/^-?\d+$/.test(String(value))) return BigInt.asIntN(64, BigInt(value)) === BigInt(value) ? null : truncation(null)
  return Number.isFinite(Number(value)) ? rounding(null) : truncation(null)
}

function textCheck(max: number): RangeCheck {
  return (value) => {
    const text = String(value)
    const length = text.length > max && !(value instanceof Uint8Array) ? Array.from(text).length : 0
    if (length <= max) return null
    // If only trailing spaces exceed the limit, databases drop them silently.
    return { wider: { kind: 'text', length }, isSilent: length - (text.length - text.trimEnd().length) <= max }
  }
}

function arrayCheck(element: RangeCheck | null): RangeCheck | null {
  if (element === null) return null
  const fit = (value: SqlValue): Overflow | null => {
    if (!Array.isArray(value)) return value === null ? null : element(value)
    return (value as readonly SqlValue[]).map(fit).find((mismatch) => mismatch !== null) ?? null
  }
  return (value) => (Array.isArray(value) ? fit(value) : null)
}
