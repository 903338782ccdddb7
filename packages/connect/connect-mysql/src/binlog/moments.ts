import { exact } from './byte-reader.ts'

const DAY_MS = 86_400_000

/** Days since 1970. Null for dates with a month or a day 0, which only MySQL has. */
export function daysOf(year: number, month: number, day: number): number | null {
  if (month === 0 || day === 0) return null
  // `Date.UTC` would take the years 0 to 99 for those of the 20th century.
  return new Date(0).setUTCFullYear(year, month - 1, day) / DAY_MS
}

/** Microseconds since 1970, as a `bigint` where a number is not exact. */
export function microsOf(days: number, microsOfDay: number): number | bigint {
  const sum = days * DAY_MS * 1000 + microsOfDay
  if (Number.isSafeInteger(sum)) return sum
  return exact(BigInt(days * DAY_MS) * 1000n + BigInt(microsOfDay))
}

export function microsOfTime(hours: number, minutes: number, seconds: number): number {
  return ((hours * 60 + minutes) * 60 + seconds) * 1_000_000
}
