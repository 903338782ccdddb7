import { epochDays, isoYear, parseInt64, type ReportLoss } from '@millrace/connect'

/**
 * Parses a value in PostgreSQL's text format from `bytes[start..end)`. It assumes the session settings in
 * `connection.ts`.
 */
export type Reader = (bytes: Buffer, start: number, end: number, report?: ReportLoss) => unknown

const ZERO = 0x30
const MINUS = 0x2d
const MAX_EXACT_DIGITS = 15

export function readText(bytes: Buffer, start: number, end: number): string {
  return bytes.toString('utf8', start, end)
}

export function readInteger(bytes: Buffer, start: number, end: number): number | bigint {
  if (end - start > MAX_EXACT_DIGITS) return parseInt64(bytes.toString('latin1', start, end))
  const isNegative = bytes[start] === MINUS
  let value = 0
  for (let at = isNegative ? start + 1 : start; at < end; at++) value = value * 10 + (bytes[at] as number) - ZERO
  return isNegative ? -value : value
}

export function readFloat(bytes: Buffer, start: number, end: number): number {
  return Number(bytes.toString('latin1', start, end))
}

export function readBoolean(bytes: Buffer, start: number): boolean {
  return bytes[start] === 0x74
}

/** Decodes hex bytes, skipping the leading `\x`. */
export function readHex(bytes: Buffer, start: number, end: number): Buffer {
  return Buffer.from(bytes.toString('latin1', start + 2, end), 'hex')
}

/** Encodes a bit string as Java's `BitSet` does: last bit first, eight bits per byte, without trailing zeros. */
export function readBits(bytes: Buffer, start: number, end: number): Uint8Array {
  const bits = Buffer.alloc(Math.ceil((end - start) / 8))
  let used = 0
  for (let at = 0; at < end - start; at++) {
    if (bytes[end - 1 - at] === ZERO) continue
    bits[at >> 3] = (bits[at >> 3] as number) | (1 << (at & 7))
    used = (at >> 3) + 1
  }
  return bits.subarray(0, used)
}

/** Strips the currency symbol and separators from an amount such as `-$1,234.56`. */
export function readMoney(bytes: Buffer, start: number, end: number): string {
  return bytes.toString('latin1', start, end).replaceAll(/[^\d.-]/g, '')
}

const DATE_TIME = /^(\d+)-(\d\d)-(\d\d)(?: (\d\d):(\d\d):(\d\d)(?:\.(\d+))?)?(?:\+00)?( BC)?$/

interface DateTime {
  /** Days since the epoch. */
  readonly days: number
  /** Microseconds since midnight. */
  readonly micros: number
}

/** Reads a date, or a date and a time. Returns null for infinity. */
export function parseDateTime(text: string): DateTime | null {
  const [, year, month, day, hour = 0, minute = 0, second = 0, fraction = '', era] = DATE_TIME.exec(text) ?? []
  if (year === undefined) return null
  const days = epochDays(era === undefined ? Number(year) : 1 - Number(year), Number(month), Number(day))
  const seconds = Number(hour) * 3600 + Number(minute) * 60 + Number(second)
  return { days, micros: seconds * 1_000_000 + Number(fraction.padEnd(6, '0')) }
}

const DAY_MICROS = 86_400_000_000

/** Microseconds since the epoch. Returns null for infinity. */
export function parseEpochMicros(text: string): number | bigint | null {
  const parts = parseDateTime(text)
  if (parts === null) return null
  const micros = parts.days * DAY_MICROS + parts.micros
  return Number.isSafeInteger(micros) ? micros : BigInt(parts.days) * BigInt(DAY_MICROS) + BigInt(parts.micros)
}

/** An ISO 8601 timestamp in UTC, with the column's precision. */
export function zonedTimestamp(text: string, digits: number): string {
  if (text.endsWith('infinity')) return text
  // Fast path: with a four-digit year, the parts are at fixed offsets.
  if (text[4] === '-' && text.endsWith('+00')) return `${text.slice(0, 10)}T${clock(text, 11, digits)}Z`
  const [date = '', time = ''] = text.split(' ')
  const year = Number(date.slice(0, -6))
  return `${isoYear(text.endsWith('BC') ? 1 - year : year)}${date.slice(-6)}T${clock(time, 0, digits)}Z`
}

/** Extracts the time of day that starts at `from` and ends before the time zone, `+00`. */
function clock(text: string, from: number, digits: number): string {
  const end = text.indexOf('+', from)
  if (digits === 0) return text.slice(from, end)
  const missing = digits - (end - from - '00:00:00.'.length)
  if (missing === 0) return text.slice(from, end)
  const isWhole = end - from === '00:00:00'.length
  return text.slice(from, end) + (isWhole ? '.'.padEnd(digits + 1, '0') : '0'.repeat(missing))
}

const ZONED_TIME = /^(\d\d):(\d\d):(\d\d)(\.\d+)?([+-])(\d\d)(?::(\d\d))?(?::(\d\d))?$/

/** Converts a time with a time zone to UTC. */
export function zonedTime(text: string): string {
  const [, hour, minute, second, fraction = '', sign, zoneHour, zoneMinute = 0, zoneSecond = 0] =
    ZONED_TIME.exec(text) ?? []
  const zone = Number(zoneHour) * 3600 + Number(zoneMinute) * 60 + Number(zoneSecond)
  const local = Number(hour) * 3600 + Number(minute) * 60 + Number(second)
  const isEndOfDay = local === 86_400 && zone === 0
  const utc = isEndOfDay ? local : (local + (sign === '+' ? -zone : zone) + 2 * 86_400) % 86_400
  const two = (value: number): string => String(Math.floor(value)).padStart(2, '0')
  return `${two(utc / 3600)}:${two((utc / 60) % 60)}:${two(utc % 60)}${fraction}Z`
}

const INTERVAL = /^P(?:(-?\d+)Y)?(?:(-?\d+)M)?(?:(-?\d+)D)?(?:T(?:(-?\d+)H)?(?:(-?\d+)M)?(?:(-?[\d.]+)S)?)?$/
const MONTH_DAYS = 365.25 / 12
const LONG = 2n ** 63n
const MODE = 'interval.handling.mode'
const AS_STRING = `Set ${MODE}=string.`

/**
 * Converts an interval to microseconds, using the average month length and clamping to 64 bits. Infinite intervals
 * (PostgreSQL 17 and later) map to the limits.
 */
export function intervalMicros(text: string, report?: ReportLoss): number | bigint {
  if (text.endsWith('infinity')) return text.startsWith('-') ? -LONG : LONG - 1n
  const [years = 0, months = 0, days = 0, hours = 0, minutes = 0, seconds = 0] = parseInterval(text).map(Number)
  if (years !== 0 || months !== 0)
    report?.(`The months of an interval become ${MONTH_DAYS} days each. ${AS_STRING}`, MODE)
  const wholeMinutes = ((years * 12 + months) * MONTH_DAYS + days) * 1_440 + hours * 60 + minutes
  const rest = Math.round(seconds * 1_000_000)
  const micros = wholeMinutes * 60_000_000 + rest
  if (Number.isSafeInteger(micros)) return micros
  const exact = BigInt(wholeMinutes) * 60_000_000n + BigInt(rest)
  if (exact < LONG - 1n && exact > -LONG) return exact
  report?.(`An interval beyond 64 bits of microseconds becomes infinity. ${AS_STRING}`, MODE)
  return exact > 0 ? LONG - 1n : -LONG
}

/** Formats an interval with all its parts, as Debezium does. Infinity is returned unchanged. */
export function intervalText(text: string): string {
  if (text.endsWith('infinity')) return text
  const [years, months, days, hours, minutes, seconds] = parseInterval(text)
  return `P${years}Y${months}M${days}DT${hours}H${minutes}M${seconds}S`
}

function parseInterval(text: string): readonly string[] {
  const parts = INTERVAL.exec(text)
  if (parts === null) throw new Error(`"${text}" is not an interval`)
  return Array.from({ length: 6 }, (_, at) => parts[at + 1] ?? '0')
}
