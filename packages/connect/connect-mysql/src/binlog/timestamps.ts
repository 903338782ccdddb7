import { epochDays, isValidDate, narrowInteger } from '@millrace/connect'

const DAY_MS = 86_400_000

/** Stands for a date that does not exist, such as 0000-00-00, which only MySQL allows. */
export const INVALID_DATE = Symbol('invalid date')
export type InvalidDate = typeof INVALID_DATE

export function toEpochDays(year: number, month: number, day: number): number | InvalidDate {
  return isValidDate(year, month, day) ? epochDays(year, month, day) : INVALID_DATE
}

/** Returns microseconds since the epoch, as a `bigint` if they exceed the safe integer range. */
export function toEpochMicros(days: number | InvalidDate, microsOfDay: number): number | bigint | InvalidDate {
  if (days === INVALID_DATE) return days
  const sum = days * DAY_MS * 1000 + microsOfDay
  if (Number.isSafeInteger(sum)) return sum
  return narrowInteger(BigInt(days * DAY_MS) * 1000n + BigInt(microsOfDay))
}

export function timeToMicros(hours: number, minutes: number, seconds: number): number {
  return ((hours * 60 + minutes) * 60 + seconds) * 1_000_000
}
