import { dateField, dayOfYear, patternTokens } from '@millrace/connect'

/** Formats times with a Joda-Time pattern, such as `'year'=YYYY/'month'=MM`. */
export type PathFormat = (localMs: number) => string

/**
 * Formats one part of a pattern, such as `MM`. `length` is its number of letters. `local` is shifted so that its
 * `getUTC…` methods return the local time.
 */
type Field = (local: Date, length: number, locale: string) => string

const number =
  (get: (local: Date) => number): Field =>
  (local, length) =>
    String(get(local)).padStart(length, '0')
const year: Field = dateField('y').write

const DAY_MS = 86_400_000

const FIELDS: Readonly<Record<string, Field>> = {
  // These letters mean the same as in Java's own patterns.
  ...Object.fromEntries(Array.from('yDdaKhHkms', (letter) => [letter, dateField(letter).write])),
  C: number((local) => Math.floor(local.getUTCFullYear() / 100)),
  Y: year,
  x: (local, length) => year(isoWeekThursday(local), length, ''),
  w: number((local) => Math.ceil(dayOfYear(isoWeekThursday(local)) / 7)),
  e: number((local) => local.getUTCDay() || 7),
  E: (local, length, locale) => text(local, locale, { weekday: length < 4 ? 'short' : 'long' }),
  M: (local, length, locale) =>
    length < 3
      ? String(local.getUTCMonth() + 1).padStart(length, '0')
      : text(local, locale, { month: length === 3 ? 'short' : 'long' }),
  S: (local, length) => String(local.getUTCMilliseconds()).padStart(3, '0').padEnd(length, '0').slice(0, length),
}

/** Compiles a pattern. Throws if it has an unknown pattern letter. */
export function pathFormat(pattern: string, locale: string): PathFormat {
  const tokens = patternTokens(pattern)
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

/** Returns the Thursday of the same week, which determines the ISO week-based year. */
function isoWeekThursday(local: Date): Date {
  return new Date(local.getTime() + (4 - (local.getUTCDay() || 7)) * DAY_MS)
}

function text(local: Date, locale: string, options: Intl.DateTimeFormatOptions): string {
  return new Intl.DateTimeFormat(locale, { ...options, timeZone: 'UTC' }).format(local)
}
