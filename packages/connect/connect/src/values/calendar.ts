// The proleptic Gregorian calendar, for all years that databases support. The year before 1 is 0.
import { getOrInsert } from '@millrace/base'

const DAY_MS = 86_400_000
/** The days of 400 years, after which the calendar repeats. */
const ERA_DAYS = 146_097

/** Returns days since the epoch. Years begin in March for this count, so that the leap day comes last. */
export function epochDays(year: number, month: number, day: number): number {
  const shifted = month > 2 ? year : year - 1
  const era = Math.floor(shifted / 400)
  const ofEra = shifted - era * 400
  const ofYear = Math.floor((153 * (month > 2 ? month - 3 : month + 9) + 2) / 5) + day - 1
  return era * ERA_DAYS + ofEra * 365 + Math.floor(ofEra / 4) - Math.floor(ofEra / 100) + ofYear - 719_468
}

/** Whether a date exists. MySQL also stores dates such as 0000-00-00 and 2024-02-31. */
export function isValidDate(year: number, month: number, day: number): boolean {
  if (month < 1 || month > 12 || day < 1) return false
  return day <= 28 || epochDays(year, month, day) < epochDays(year, month + 1, 1)
}

/** Splits days since the epoch into the year and the rest of the date, such as `-02-29`. */
export function calendarDate(days: number): { readonly year: number; readonly rest: string } {
  // Shift the date by whole eras, because `Date` ends with the year 275760.
  const eras = Math.floor(days / ERA_DAYS)
  const date = new Date((days - eras * ERA_DAYS) * DAY_MS)
  return { year: date.getUTCFullYear() + eras * 400, rest: date.toISOString().slice(4, 10) }
}

/** Formats a year as ISO 8601 does, with a sign if it is negative or has more than four digits. */
export function isoYear(year: number): string {
  return `${year < 0 ? '-' : year > 9999 ? '+' : ''}${String(Math.abs(year)).padStart(4, '0')}`
}

/** Parses a UTC offset such as `Z`, `+05` or `-03:30`, to milliseconds. */
export function parseUtcOffset(text: string): number {
  const [hours = '0', minutes = '0', seconds = '0'] = text.match(/\d\d/g) ?? []
  const ms = (Number(hours) * 3_600 + Number(minutes) * 60 + Number(seconds)) * 1_000
  return text.startsWith('-') ? -ms : ms
}

/** Time zone offsets change only on quarter-hour boundaries. */
export const QUARTER_MS = 900_000
const MAX_QUARTERS = 1_000

/** Returns a function that gives a zone's UTC offset in milliseconds at any time. Throws if the zone is unknown. */
export function zoneOffset(timeZone: string): (utcMs: number) => number {
  const format = new Intl.DateTimeFormat('en', { timeZone, timeZoneName: 'longOffset' })
  const known = new Map<number, number>()
  return (utcMs) => {
    const quarter = Math.floor(utcMs / QUARTER_MS)
    if (known.size > MAX_QUARTERS) known.clear()
    // The text ends with the offset, such as GMT-05:00. For UTC it is only GMT.
    return getOrInsert(known, quarter, () => parseUtcOffset(format.format(quarter * QUARTER_MS).split('GMT')[1] ?? ''))
  }
}
