import { DECIMAL, type Schema } from '@millrace/connect'
import type { Column, SqlValue, WiderType } from '../database/database.ts'

/** Why a column cannot hold a value. */
export interface Misfit {
  /** The type that holds this value; null if there is none. The database rejects it if an existing row would not fit. */
  readonly wider: WiderType | null
  /** The database would silently round or truncate the value. It rejects other values itself. */
  readonly isSilent: boolean
  /** Only precision would be lost: fractional seconds, decimal places, or digits of a float. */
  readonly isRounding?: boolean
}

/** Null if the column holds all of the value. */
export type Fit = (value: SqlValue) => Misfit | null

/** The check for the values of a field; null where there is nothing to check. */
export function fitOf(schema: Schema | null, column: Column): Fit | null {
  if (column.keepsDigits === true) return /^(integer|decimal|float)$/.test(column.kind) ? sqliteNumber : null
  switch (column.kind) {
    case 'date':
      return dateFit(schema)
    case 'time':
    case 'timestamp':
    case 'instant':
      return secondsFit(column.kind, column.scale ?? MAX_SECOND_DIGITS)
    case 'integer':
    case 'decimal':
      return exactFit(schema, column)
    case 'float':
      return floatFit(schema, column)
    case 'text':
      return column.length === undefined ? null : textFit(column.length)
    case 'array':
      return arrayFit(fitOf(schema?.values ?? null, column.element as Column))
    default:
      return null
  }
}

/** No database keeps more fractional digits of a second. */
const MAX_SECOND_DIGITS = 6

function truncated(wider: WiderType | null): Misfit {
  return { wider, isSilent: true }
}

function rounded(wider: WiderType | null): Misfit {
  return { wider, isSilent: true, isRounding: true }
}

function dateFit(schema: Schema | null): Fit {
  const kind = schema?.name === 'io.debezium.time.ZonedTimestamp' ? 'instant' : 'timestamp'
  return (value) => (/\d[ T][\d:.]*[1-9]/.test(String(value)) ? truncated({ kind }) : null)
}

function secondsFit(kind: 'time' | 'timestamp' | 'instant', scale: number): Fit | null {
  if (scale >= MAX_SECOND_DIGITS) return null
  const beyond = new RegExp(`:\\d\\d\\.\\d{${scale}}0*[1-9]`)
  return (value) => (beyond.test(String(value)) ? rounded({ kind }) : null)
}

/** A number as its digits without leading and trailing zeros, and the number of places before the point. Null for anything else. */
function digitsOf(value: SqlValue): { readonly digits: string; readonly point: number } | null {
  const [, whole, fraction = '', exponent = 0] = /^[+-]?(\d*)(?:\.(\d*))?(?:e([+-]?\d+))?$/i.exec(String(value)) ?? []
  if (whole === undefined) return null
  const all = (whole + fraction).replace(/^0+/, '')
  return { digits: all.replace(/0+$/, ''), point: all === '' ? 0 : all.length - fraction.length + Number(exponent) }
}

const INT64_DIGITS = 19

function exactFit(schema: Schema | null, { kind, size, scale = 0 }: Column): Fit | null {
  if (size === undefined) return null
  const whole = kind === 'integer' ? INT64_DIGITS + 1 : size - scale
  const limit = kind === 'integer' ? 2 ** (size - 1) : 10 ** whole
  const ofSchema = schema?.name === DECIMAL ? Number(schema.parameters?.['scale'] ?? 0) : 0
  return (value) => {
    const isInRange = !(Math.abs(Number(value)) >= limit)
    if (isInRange && scale >= 0 && Number.isInteger(value)) return null
    const { digits = '', point = 0 } = digitsOf(shortest(value, schema)) ?? {}
    const isSilent = digits !== '' && digits.length - point > scale
    if (!isSilent && (isInRange || holdsAtEdge(value, { kind, size, whole, point }))) return null
    const isBigint = kind === 'integer' && schema?.type !== 'bytes' && Math.abs(Number(value)) <= 2 ** 63
    if (!isSilent && isBigint) return { wider: { kind }, isSilent }
    const isRounding = isSilent && isInRange
    const places = Math.max(scale, ofSchema, digits.length - point)
    return { wider: { kind: 'decimal', whole: point, scale: places }, isSilent, isRounding }
  }
}

/** As floats, the last numbers of a range look like the first beyond it. 64-bit integers are left to the database, which knows whether they are signed. */
function holdsAtEdge(value: SqlValue, of: { kind: string; size: number; whole: number; point: number }): boolean {
  if (of.kind === 'decimal') return of.point <= of.whole
  return of.size === 64 ? Math.abs(Number(value)) <= 2 ** 64 : Number(value) === -(2 ** (of.size - 1))
}

/** A `float32` has digits as a double that its source never had. */
function shortest(value: SqlValue, schema: Schema | null): SqlValue {
  if (schema?.type !== 'float32' || typeof value !== 'number') return value
  for (let digits = 1; digits < 9; digits++)
    if (Math.fround(Number(value.toPrecision(digits))) === Math.fround(value)) return value.toPrecision(digits)
  return value
}

function floatFit(schema: Schema | null, { size = 64 }: Column): Fit | null {
  if (schema?.type === 'float32' || (size === 64 && schema?.type === 'float64')) return null
  return (value) => {
    if (isFloat(value, size)) return null
    const misfit = Number.isFinite(nearestFloat(value, size)) ? rounded : truncated
    return misfit(size < 64 && isFloat(value, 64) ? { kind: 'float' } : null)
  }
}

function nearestFloat(value: SqlValue, bits: number): number {
  return bits === 32 ? Math.fround(Number(value)) : Number(value)
}

/** Whether the nearest float equals the value, or round-trips all of its digits. */
export function isFloat(value: SqlValue, bits: number): boolean {
  const nearest = nearestFloat(value, bits)
  if (nearest === value) return true
  const { digits = '' } = digitsOf(value) ?? {}
  if (digits === '') return true
  return digits.length <= 100 && digitsOf(nearest.toPrecision(digits.length))?.digits === digits
}

/** A numeric column of SQLite makes an integer or a float of text, whatever size it declares. */
function sqliteNumber(value: SqlValue): Misfit | null {
  if ((typeof value !== 'string' && typeof value !== 'bigint') || isFloat(value, 64)) return null
  if (/^-?\d+$/.test(String(value))) return BigInt.asIntN(64, BigInt(value)) === BigInt(value) ? null : truncated(null)
  return Number.isFinite(Number(value)) ? rounded(null) : truncated(null)
}

function textFit(max: number): Fit {
  return (value) => {
    const text = String(value)
    const length = text.length > max && !(value instanceof Uint8Array) ? Array.from(text).length : 0
    if (length <= max) return null
    // Databases silently drop trailing spaces.
    return { wider: { kind: 'text', length }, isSilent: length - (text.length - text.trimEnd().length) <= max }
  }
}

function arrayFit(element: Fit | null): Fit | null {
  if (element === null) return null
  const fit = (value: SqlValue): Misfit | null => {
    if (!Array.isArray(value)) return value === null ? null : element(value)
    return (value as readonly SqlValue[]).map(fit).find((misfit) => misfit !== null) ?? null
  }
  return (value) => (Array.isArray(value) ? fit(value) : null)
}
