import { narrowInteger } from '@millrace/cdc'

const DAY_MS = 86_400_000

/** Days since the epoch. Null for dates with a zero month or day, which only MySQL allows. */
export function toEpochDays(year: number, month: number, day: number): number | null {
  if (month === 0 || day === 0) return null
  // `Date.UTC` would map the years 0 to 99 to the 20th century.
  return new Date(0).setUTCFullYear(year, month - 1, day) / DAY_MS
}

/** Returns microseconds since the epoch, as a `bigint` if they exceed the safe integer range. */
export function toEpochMicros(days: number, microsOfDay: number): number | bigint {
  const sum = days * DAY_MS * 1000 + microsOfDay
  if (Number.isSafeInteger(sum)) return sum
  return narrowInteger(BigInt(days * DAY_MS) * 1000n + BigInt(microsOfDay))
}

export function timeToMicros(hours: number, minutes: number, seconds: number): number {
  return ((hours * 60 + minutes) * 60 + seconds) * 1_000_000
}
