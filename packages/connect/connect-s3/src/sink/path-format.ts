/** Formats times with a Joda-Time pattern, such as `'year'=YYYY/'month'=MM`. */
export type PathFormat = (localMs: number) => string

interface Token {
  readonly letter: string | null
  readonly text: string
}

/**
 * Formats one part of a pattern, such as `MM`. `length` is its number of letters. `local` is shifted so that its
 * `getUTC…` methods return the local time.
 */
type Field = (local: Date, length: number, locale: string) => string

const number =
  (get: (local: Date) => number): Field =>
  (local, length) =>
    String(get(local)).padStart(length, '0')
const year: Field = (local, length) =>
  String(length === 2 ? local.getUTCFullYear() % 100 : local.getUTCFullYear()).padStart(length, '0')

const DAY_MS = 86_400_000

const FIELDS: Readonly<Record<string, Field>> = {
  C: number((local) => Math.floor(local.getUTCFullYear() / 100)),
  Y: year,
  y: year,
  x: (local, length) => year(isoWeekThursday(local), length, ''),
  w: number((local) => 1 + Math.floor(dayOfYear(isoWeekThursday(local)) / 7)),
  e: number((local) => local.getUTCDay() || 7),
  E: (local, length, locale) => text(local, locale, { weekday: length < 4 ? 'short' : 'long' }),
  D: number((local) => dayOfYear(local) + 1),
  M: (local, length, locale) =>
    length < 3
      ? String(local.getUTCMonth() + 1).padStart(length, '0')
      : text(local, locale, { month: length === 3 ? 'short' : 'long' }),
  d: number((local) => local.getUTCDate()),
  a: (local) => (local.getUTCHours() < 12 ? 'AM' : 'PM'),
  K: number((local) => local.getUTCHours() % 12),
  h: number((local) => local.getUTCHours() % 12 || 12),
  H: number((local) => local.getUTCHours()),
  k: number((local) => local.getUTCHours() || 24),
  m: number((local) => local.getUTCMinutes()),
  s: number((local) => local.getUTCSeconds()),
  S: (local, length) => String(local.getUTCMilliseconds()).padStart(3, '0').padEnd(length, '0').slice(0, length),
}

/** Compiles a pattern. Throws if it has an unknown pattern letter. */
export function pathFormat(pattern: string, locale: string): PathFormat {
  const tokens = tokenize(pattern)
  for (const { letter } of tokens)
    if (letter !== null && FIELDS[letter] === undefined)
      throw new Error(`path.format has the letter ${letter} outside of quotes, which is not a valid pattern letter.`)
  return (localMs) => {
    const local = new Date(localMs)
    return tokens
      .map(({ letter, text: own }) => (letter === null ? own : (FIELDS[letter] as Field)(local, own.length, locale)))
      .join('')
  }
}

function tokenize(pattern: string): readonly Token[] {
  return Array.from(pattern.matchAll(/'((?:[^']|'')*)'|([A-Za-z])\2*|[^A-Za-z']+/g), ([all, quoted, letter]) => {
    if (quoted !== undefined) return { letter: null, text: quoted === '' ? "'" : quoted.replaceAll("''", "'") }
    return { letter: letter ?? null, text: all }
  })
}

/** Returns the Thursday of the same week, which determines the ISO week-based year. */
function isoWeekThursday(local: Date): Date {
  return new Date(local.getTime() + (4 - (local.getUTCDay() || 7)) * DAY_MS)
}

function dayOfYear(local: Date): number {
  return Math.floor((local.getTime() - Date.UTC(local.getUTCFullYear(), 0, 1)) / DAY_MS)
}

function text(local: Date, locale: string, options: Intl.DateTimeFormatOptions): string {
  return new Intl.DateTimeFormat(locale, { ...options, timeZone: 'UTC' }).format(local)
}

/** Time zone offsets change only on quarter-hour boundaries. */
const STEP_MS = 15 * 60_000
const MAX_KNOWN = 1000

/** Returns a function that gives a zone's UTC offset in milliseconds at any time. Throws if the zone is unknown. */
export function zoneOffset(timeZone: string): (utcMs: number) => number {
  const format = new Intl.DateTimeFormat('en-US', {
    timeZone,
    hourCycle: 'h23',
    year: 'numeric',
    month: 'numeric',
    day: 'numeric',
    hour: 'numeric',
    minute: 'numeric',
    second: 'numeric',
  })
  const known = new Map<number, number>()
  return (utcMs) => {
    const step = Math.floor(utcMs / STEP_MS)
    const cached = known.get(step)
    if (cached !== undefined) return cached
    const of = Object.fromEntries(format.formatToParts(step * STEP_MS).map(({ type, value }) => [type, Number(value)]))
    const { year: y = 0, month = 0, day, hour, minute, second } = of
    const offset = Date.UTC(y, month - 1, day, hour, minute, second) - step * STEP_MS
    if (known.size >= MAX_KNOWN) known.clear()
    known.set(step, offset)
    return offset
  }
}
