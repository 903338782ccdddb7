const DURATION = /^P(?:(\d+)D)?(?:T(?:(\d+)H)?(?:(\d+)M)?(?:(\d+(?:\.\d+)?)S)?)?$/

/** Parses a duration such as P1DT2H30M into milliseconds. Returns NaN for any other text. */
export function isoDuration(text: string): number {
  const match = DURATION.exec(text.toUpperCase())
  const given = match?.slice(1).some((part) => part !== undefined) === true
  if (!given || /T$/i.test(text)) return Number.NaN
  const [days = 0, hours = 0, minutes = 0, seconds = 0] = (match as readonly (string | undefined)[])
    .slice(1)
    .map((part) => Number(part ?? 0))
  return Math.round((((days * 24 + hours) * 60 + minutes) * 60 + seconds) * 1_000)
}

const UNIT_MS = [
  [/^(ms|millis(econds?)?)$/, 1],
  [/^(s|secs?|seconds?)$/, 1_000],
  [/^(m|mins?|minutes?)$/, 60_000],
  [/^(h|hours?)$/, 3_600_000],
  [/^(d|days?)$/, 86_400_000],
  [/^(w|weeks?)$/, 604_800_000],
] as const

/** Parses a duration as people write it, `3d`, `90 minutes` or `1h 30m`, or as `isoDuration`, into milliseconds. Returns NaN for any other text. */
export function durationIn(text: string): number {
  const written = text.trim().toLowerCase()
  const parts = [...written.matchAll(/(\d+(?:\.\d+)?)\s*([a-z]+)\s*/gy)]
  if (parts.length === 0 || parts.map(([part]) => part).join('') !== written) return isoDuration(text)
  return Math.round(
    parts.reduce((sum, [, count, unit = '']) => {
      const ms = UNIT_MS.find(([names]) => names.test(unit))?.[1] ?? Number.NaN
      return sum + Number(count) * ms
    }, 0),
  )
}

const SIZES: Readonly<Record<string, number>> = {
  '': 1,
  b: 1,
  kb: 1e3,
  mb: 1e6,
  gb: 1e9,
  tb: 1e12,
  kib: 2 ** 10,
  mib: 2 ** 20,
  gib: 2 ** 30,
  tib: 2 ** 40,
}

/** Reads a size such as `50MB`, `50 MiB` or `50000000`. Returns NaN for any other text. */
export function sizeIn(text: string): number {
  const [, number = '', unit = ''] = /^(\d+(?:\.\d+)?)\s*([a-z]*)$/i.exec(text.trim()) ?? []
  return number === '' ? Number.NaN : Math.floor(Number(number) * (SIZES[unit.toLowerCase()] ?? Number.NaN))
}

const TIMES: Readonly<Record<string, number>> = { ms: 1, seconds: 1_000, minutes: 60_000, hours: 3_600_000 }
/** The end of a key that has the unit of its value. */
const TIME = /\.(ms|seconds|minutes|hours)$/
const BYTES = /\.bytes(\.|$)|\.buffer\.size$/

/**
 * The value of a setting as Kafka writes it: 259200000 for `retention.ms` and `3d`. Kafka has the unit in the name of the setting, and people have it in the value.
 * Other values are returned as they are. A quantity that the setting cannot have, such as half an hour for `log.retention.hours`, returns the unit of which it must
 * be a whole number.
 */
export function settingValue(key: string, text: string): string | { readonly unit: string } {
  if (!/[a-z]/i.test(text)) return text
  const unit = TIME.exec(key)?.[1]
  const value =
    unit !== undefined ? durationIn(text) / (TIMES[unit] as number) : BYTES.test(key) ? sizeIn(text) : Number.NaN
  if (Number.isNaN(value)) return text
  return Number.isSafeInteger(value) ? String(value) : { unit: unit ?? 'bytes' }
}
