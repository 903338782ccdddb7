import type { SqlType } from './sql-type.ts'

/**
 * Converts a column default to the form that a query would return. This is needed because the schema history stores
 * defaults as the DDL spelled them, such as `bigint DEFAULT '0.00'`. Returns null for an unrecognized spelling, in
 * which case the field has no default.
 */
export function normalizeDefault({ name, sizes, labels }: SqlType, text: string): string | null {
  if (isInteger(name)) return round(text, 0)
  switch (name) {
    case 'decimal':
      return round(text, sizes[1] ?? 0)
    case 'float':
    case 'double':
      if (!NUMBER.test(text)) return null
      return sizes[1] === undefined ? text : Number(text).toFixed(sizes[1])
    case 'year':
      return /^\d{1,4}$/.test(text) ? fullYear(text) : null
    case 'date':
      return normalizeDateTime(text, 6)?.slice(0, 10) ?? null
    case 'datetime':
    case 'timestamp':
      return normalizeDateTime(text, sizes[0] ?? 0)
    case 'time':
      return normalizeTime(text, sizes[0] ?? 0)
    case 'char':
      return text.replace(/ +$/, '')
    case 'enum':
      return findLabel(labels, text)
    case 'set': {
      const members = text === '' ? [] : text.split(',').map((member) => findLabel(labels, member))
      return members.includes(null) ? null : labels.filter((label) => members.includes(label)).join()
    }
    default:
      return text
  }
}

const QUARTER_HOUR_MS = 900_000
const MAX_ZONE_OFFSET_MS = 14 * 3_600_000

/** Whether two defaults of a `TIMESTAMP` column differ by the offset of a time zone. */
export function differByTimeZone(one: string | null, other: string | null): boolean {
  const parse = (text: string | null): number => Date.parse(`${normalizeDateTime(text ?? '', 6)?.split('.')[0]} UTC`)
  const offset = Math.abs(parse(one) - parse(other))
  return offset > 0 && offset <= MAX_ZONE_OFFSET_MS && offset % QUARTER_HOUR_MS === 0
}

function isInteger(name: string): boolean {
  return /^(?:tiny|small|medium|big)?int$/.test(name)
}

export function isNumeric({ name }: SqlType): boolean {
  return isInteger(name) || ['decimal', 'float', 'double', 'year'].includes(name)
}

/** Whether a `ColumnShape` stores the default of this type as `latin1` bytes. */
export function hasBinaryDefault({ name }: SqlType): boolean {
  return name === 'bit' || name.endsWith('binary')
}

const NUMBER = /^ *([-+]?)(?=\.?\d)(\d*)(?:\.(\d*))?(?:e([-+]?\d{1,3}))? *$/i

/** Rounds half away from zero, without losing digits. */
function round(text: string, scale: number): string | null {
  const [, sign, whole = '', fraction = '', exponent = '0'] = NUMBER.exec(text) ?? []
  if (sign === undefined) return null
  const shift = scale + Number(exponent) - fraction.length
  const power = 10n ** BigInt(Math.abs(shift))
  const unscaled = shift >= 0 ? BigInt(whole + fraction) * power : (BigInt(whole + fraction) + power / 2n) / power
  const digits = String(unscaled).padStart(scale + 1, '0')
  const magnitude = scale === 0 ? digits : `${digits.slice(0, -scale)}.${digits.slice(-scale)}`
  return sign === '-' && unscaled > 0n ? `-${magnitude}` : magnitude
}

function fullYear(digits: string): string {
  const year = Number(digits)
  return digits.length > 2 ? digits : String(year + (year < 70 ? 2000 : 1900))
}

const DELIMITED = /^(\d{4}|\d\d)[-/.](\d\d?)[-/.](\d\d?)(?:[ T](\d\d?)(?::(\d\d?)(?::(\d\d?)(?:\.(\d*))?)?)?)?$/
const COMPACT = /^(\d{4}|\d\d)(\d\d)(\d\d)(?:(\d\d)(\d\d)(\d\d)(?:\.(\d*))?)?$/

function normalizeDateTime(text: string, precision: number): string | null {
  if (/^0+$/.test(text)) return '0000-00-00 00:00:00'
  const [, year, month = '', day = '', hours = '0', minutes = '0', seconds = '0', fraction = ''] =
    DELIMITED.exec(text) ?? COMPACT.exec(text) ?? []
  const time = normalizeTime(`${hours}:${minutes}:${seconds}.${fraction}`, precision)
  if (year === undefined || time === null) return null
  return `${fullYear(year)}-${month.padStart(2, '0')}-${day.padStart(2, '0')} ${time}`
}

const TIME = /^(-?)(?:(\d+) )?(\d+):(\d\d?)(?::(\d\d?))?(?:\.(\d*))?$/

function normalizeTime(text: string, precision: number): string | null {
  const delimited = text.replace(/(?<=^-?)\d+(?=\.|$)/, (digits) =>
    digits.padStart(6, '0').replace(/(\d\d)(\d\d)$/, ':$1:$2'),
  )
  const [, sign, days = '0', hours, minutes = '0', seconds = '0', fraction = ''] = TIME.exec(delimited) ?? []
  // Give up if rounding would matter: whether excess digits are rounded or truncated depends on the server and the
  // session.
  if (sign === undefined || Number(fraction[precision] ?? 0) >= 5) return null
  const fields = [String(24 * Number(days) + Number(hours)), minutes, seconds]
  const clock = sign + fields.map((field) => field.padStart(2, '0')).join(':')
  return precision === 0 ? clock : `${clock}.${fraction.slice(0, precision).padEnd(precision, '0')}`
}

function findLabel(labels: readonly string[], text: string): string | null {
  if (labels.includes(text)) return text
  return labels.find((label) => label.toLowerCase() === text.trimEnd().toLowerCase()) ?? null
}
