import { DataError } from '../converters/data-error.ts'

/**
 * Formats and parses dates with a Java `SimpleDateFormat` pattern such as `yyyy-MM-dd HH:mm:ss.SSS`, in UTC and
 * English.
 */
export interface DatePattern {
  format(ms: number): string
  /** Parses a date to epoch milliseconds. Throws if the text does not match the pattern. */
  parse(text: string): number
}

const MONTHS = 'January February March April May June July August September October November December'.split(' ')
const DAYS = 'Sunday Monday Tuesday Wednesday Thursday Friday Saturday'.split(' ')

interface Token {
  /** The pattern letter, or null for literal text. */
  readonly letter: string | null
  readonly text: string
}

/** Compiles a date pattern. Throws if it has an unknown pattern letter. */
export function datePattern(pattern: string): DatePattern {
  const tokens = patternTokens(pattern)
  for (const { letter } of tokens)
    if (letter !== null && !(letter in FIELDS)) throw new Error(`Illegal pattern character '${letter}' in ${pattern}`)
  return {
    format: (ms) => {
      const date = new Date(ms)
      if (Number.isNaN(date.getTime()))
        throw new DataError(`${ms} ms since 1970 is out of the range of dates. Check the unit of the time.`)
      return tokens
        .map(({ letter, text }) => (letter === null ? text : dateField(letter).write(date, text.length)))
        .join('')
    },
    parse: (text) => parseDate(text, pattern, tokens),
  }
}

/** Splits a pattern into runs of one letter and literal texts. Java and Joda-Time share this syntax. */
export function patternTokens(pattern: string): readonly Token[] {
  return Array.from(pattern.matchAll(/'((?:[^']|'')*)'|([A-Za-z])\2*|[^A-Za-z']+/g), ([all, quoted, letter]) => {
    if (quoted !== undefined) return { letter: null, text: quoted === '' ? "'" : quoted.replaceAll("''", "'") }
    return { letter: letter ?? null, text: all }
  })
}

interface ParsedFields {
  year: number
  month: number
  day: number | null
  week: number | null
  /** The day of the week, from 0 for Sunday. */
  weekday: number
  hour: number
  minute: number
  second: number
  ms: number
  isAfternoon: boolean | null
  zoneMinutes: number
}

interface DateField {
  write(date: Date, length: number): string
  /**
   * Returns the regular expression for parsing this field. `length` is the number of letters that stand for the field
   * in the date pattern, such as 3 for `MMM`.
   */
  expected(length: number): string
  read?(text: string, found: ParsedFields, length: number): void
}

const DIGITS = String.raw`\d+`

function numeric(get: (date: Date) => number, read: (value: number, found: ParsedFields) => void): DateField {
  return {
    write: (date, length) => String(get(date)).padStart(length, '0'),
    expected: () => DIGITS,
    read: (text, found) => read(Number(text), found),
  }
}

/** A number that is parsed as it is written. */
function plain(name: 'week' | 'day' | 'hour' | 'minute' | 'second', get: (date: Date) => number): DateField {
  return numeric(get, (value, found) => (found[name] = value))
}

const MONTH: DateField = {
  write(date, length) {
    const month = date.getUTCMonth()
    if (length < 3) return String(month + 1).padStart(length, '0')
    return length === 3 ? (MONTHS[month] as string).slice(0, 3) : (MONTHS[month] as string)
  },
  expected: (length) => (length < 3 ? DIGITS : MONTHS.map((name) => `${name}|${name.slice(0, 3)}`).join('|')),
  read(text, found) {
    const named = MONTHS.findIndex((name) => name.toLowerCase().startsWith(text.toLowerCase().slice(0, 3)))
    found.month = /\d/.test(text) ? Number(text) : named + 1
  },
}

const MILLISECONDS: DateField = {
  write: (date, length) => String(date.getUTCMilliseconds()).padStart(length, '0'),
  expected: () => DIGITS,
  read(text, found, length) {
    // Java reads `.123456` as two minutes. Padded milliseconds and whole epoch times keep their meaning.
    const isFraction = text.length <= 9 && (length <= 3 || Number(text) > 999)
    found.ms = Number(isFraction ? text.slice(0, 3) : text)
  },
}

const YEAR: DateField = {
  write: (date, length) =>
    length === 2
      ? String(date.getUTCFullYear() % 100).padStart(2, '0')
      : String(date.getUTCFullYear()).padStart(length, '0'),
  expected: () => DIGITS,
  read(text, found, length) {
    found.year = text.length === 2 && length < 3 ? expandYear(Number(text)) : Number(text)
  },
}

/** Expands a two-digit year to the range from 80 years ago to less than 20 years ahead. */
function expandYear(digits: number): number {
  const first = new Date().getUTCFullYear() - 80
  return first + ((((digits - first) % 100) + 100) % 100)
}

/** The zone abbreviations that can be parsed, with their offsets in hours. */
const ZONES: Readonly<Record<string, number>> = {
  Z: 0,
  UTC: 0,
  GMT: 0,
  CET: 1,
  CEST: 2,
  EST: -5,
  EDT: -4,
  CST: -6,
  CDT: -5,
  MST: -7,
  MDT: -6,
  PST: -8,
  PDT: -7,
}

const offset = (utc: string, long = utc): DateField => ({
  write: (_, length) => (length < 4 ? utc : long),
  expected: () => String.raw`GMT[+-]\d\d?:\d\d|[+-]\d\d(?::?\d\d)?|${Object.keys(ZONES).join('|')}`,
  read(text, found) {
    const [, sign, hours = ZONES[text.toUpperCase()], minutes = '0'] = /([+-])(\d\d?):?(\d\d)?$/.exec(text) ?? []
    found.zoneMinutes = (sign === '-' ? -1 : 1) * (Number(hours) * 60 + Number(minutes))
  },
})

/** In the US locale, a week starts on Sunday and belongs to the year of its Saturday. */
function saturdayOf(date: Date): Date {
  return new Date(date.getTime() + (6 - date.getUTCDay()) * 86_400_000)
}

/** A field that is written, but matches no text. */
const writeOnly = (get: (date: Date) => number): DateField => ({
  ...numeric(get, () => undefined),
  expected: () => '[]',
})

const FIELDS: Readonly<Record<string, DateField>> = {
  y: YEAR,
  Y: { ...YEAR, write: (date, length) => YEAR.write(saturdayOf(date), length) },
  G: { write: (date) => (date.getUTCFullYear() > 0 ? 'AD' : 'BC'), expected: () => 'AD' },
  w: plain('week', (date) => Math.ceil(dayOfYear(saturdayOf(date)) / 7)),
  W: writeOnly((date) => Math.ceil((date.getUTCDate() + 6 - date.getUTCDay()) / 7)),
  F: writeOnly((date) => Math.ceil(date.getUTCDate() / 7)),
  u: numeric(
    (date) => date.getUTCDay() || 7,
    (value, found) => (found.weekday = value % 7),
  ),
  M: MONTH,
  L: MONTH,
  d: plain('day', (date) => date.getUTCDate()),
  D: numeric(dayOfYear, (value, found) => ([found.month, found.day] = [1, value])),
  H: plain('hour', (date) => date.getUTCHours()),
  k: numeric(
    (date) => date.getUTCHours() || 24,
    (value, found) => (found.hour = value === 24 ? 0 : value),
  ),
  K: plain('hour', (date) => date.getUTCHours() % 12),
  h: numeric(
    (date) => date.getUTCHours() % 12 || 12,
    (value, found) => (found.hour = value === 12 ? 0 : value),
  ),
  m: plain('minute', (date) => date.getUTCMinutes()),
  s: plain('second', (date) => date.getUTCSeconds()),
  S: MILLISECONDS,
  a: {
    write: (date) => (date.getUTCHours() < 12 ? 'AM' : 'PM'),
    expected: () => '[AaPp][Mm]',
    read: (text, found) => void (found.isAfternoon = text.toLowerCase() === 'pm'),
  },
  E: {
    write: (date, length) => (DAYS[date.getUTCDay()] as string).slice(0, length < 4 ? 3 : undefined),
    expected: () => '[A-Za-z]+',
    read: (text, found) =>
      void (found.weekday = DAYS.findIndex((name) => name.toLowerCase().startsWith(text.toLowerCase()))),
  },
  Z: offset('+0000'),
  X: offset('Z'),
  z: offset('UTC', 'Coordinated Universal Time'),
}

export function dateField(letter: string): DateField {
  return FIELDS[letter] as DateField
}

export function dayOfYear(date: Date): number {
  return Math.floor((date.getTime() - Date.UTC(date.getUTCFullYear(), 0, 1)) / 86_400_000) + 1
}

function parseDate(text: string, pattern: string, tokens: readonly Token[]): number {
  const expected = tokens.map(({ letter, text: own }, at) => {
    if (letter === null) return own.replaceAll(/[.*+?^${}()|[\]\\]/g, String.raw`\$&`)
    // If another number follows directly, as in `yyyyMMdd`, a number has exactly as many digits as pattern letters.
    const { letter: next = null, text: nextText = '' } = tokens[at + 1] ?? {}
    const field = dateField(letter).expected(own.length)
    const isFixed = field === DIGITS && next !== null && dateField(next).expected(nextText.length) === DIGITS
    return `[ \\t]*(${isFixed ? `\\d{${own.length}}` : field})`
  })
  const values = new RegExp(`^${expected.join('')}`, 'i').exec(text)
  if (values === null) throw new DataError(`Unparseable date: "${text}" does not fit ${pattern}`)
  const found: ParsedFields = {
    year: 1970,
    month: 1,
    day: null,
    week: null,
    weekday: 0,
    hour: 0,
    minute: 0,
    second: 0,
    ms: 0,
    isAfternoon: null,
    zoneMinutes: 0,
  }
  const fields = tokens.flatMap(({ letter, text: own }) => (letter === null ? [] : [{ letter, length: own.length }]))
  for (const [at, { letter, length }] of fields.entries())
    dateField(letter).read?.(values[at + 1] as string, found, length)
  return toEpochMs(found)
}

function toEpochMs(found: ParsedFields): number {
  const { year, month, day, week, weekday, minute, second, ms, zoneMinutes } = found
  const hour =
    found.isAfternoon === null || found.hour > 12 ? found.hour : (found.hour % 12) + (found.isAfternoon ? 12 : 0)
  // Avoid `Date.UTC`, which treats the years 0–99 as 1900–1999.
  const dayAt = (months: number, days: number): number => new Date(0).setUTCFullYear(year, months, days)
  const midnight =
    day === null && week !== null
      ? dayAt(0, 1 + (week - 1) * 7 + weekday - new Date(dayAt(0, 1)).getUTCDay())
      : dayAt(month - 1, day ?? 1)
  if (Number.isNaN(midnight)) throw new DataError(`The year ${year} is out of the range of dates. Check the pattern.`)
  return midnight + ((hour * 60 + minute - zoneMinutes) * 60 + second) * 1_000 + ms
}
