const DAY_SECONDS = 86_400n
const INSTANT = /^([+-]?\d{4,6}-\d\d-\d\dT\d\d:\d\d:\d\d)(?:\.(\d+))?(Z|[+-]\d\d:\d\d)$/

/**
 * Formats a timestamp as in `2026-01-31T12:00:00.004Z`. The input counts units of 10^-`digits` seconds since the Unix
 * epoch. Returns null if the time is outside the range of a `Date`.
 */
export function instantText(units: bigint, digits: number): string | null {
  const { seconds, fraction } = split(units, digits)
  const date = new Date(Number(seconds) * 1000)
  return Number.isNaN(date.getTime()) ? null : date.toISOString().replace(/\.000Z$/, `${fraction}Z`)
}

/**
 * The inverse of `instantText`. Returns null if the text is malformed, is not a valid date, or has too much precision.
 */
export function instantUnits(text: string, digits: number): bigint | null {
  const [, start, fraction = '', zone] = INSTANT.exec(text) ?? []
  const ms = Date.parse(`${start}${zone}`)
  if (Number.isNaN(ms) || /[^0]/.test(fraction.slice(digits))) return null
  // Check the round trip, because `Date.parse` accepts February 30 as March 2, and 24:00 as the next day.
  if (new Date(`${start}Z`).toJSON() !== `${start}.000Z`) return null
  return BigInt(ms / 1000) * 10n ** BigInt(digits) + BigInt(`0${fraction.slice(0, digits).padEnd(digits, '0')}`)
}

/** A time of day as `12:00:00.004`. */
export function clockText(units: bigint, digits: number): string | null {
  if (units < 0n || units >= DAY_SECONDS * 10n ** BigInt(digits)) return null
  return instantText(units, digits)?.slice('1970-01-01T'.length, -1) ?? null
}

export function clockUnits(text: string, digits: number): bigint | null {
  return instantUnits(`1970-01-01T${text}Z`, digits)
}

function split(units: bigint, digits: number): { readonly seconds: bigint; readonly fraction: string } {
  const second = 10n ** BigInt(digits)
  const part = ((units % second) + second) % second
  return { seconds: (units - part) / second, fraction: digits === 0 ? '' : `.${String(part).padStart(digits, '0')}` }
}
