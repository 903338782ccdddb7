// The proleptic Gregorian calendar, for all years that databases support. The year before 1 is 0.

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
