import { parseDuration, durationText, mayMeanMonths } from './durations.ts'
import { sizeAmbiguity, sizeIn, sizeText, speedText } from './sizes.ts'

const TIMES: Readonly<Record<string, number>> = { ms: 1, seconds: 1_000, minutes: 60_000, hours: 3_600_000 }
/** Matches the suffix of a setting name that gives its time unit. */
const TIME = /\.(ms|seconds|minutes|hours)$/
const BYTES = /\.bytes(\.|$)|\.buffer\.size$/
const BYTE_RATE = /(_byte_rate|\.throttled\.rate|\.bytes\.per\.second)$/
/** The threshold above which a value means "unlimited" in Kafka. */
const NO_LIMIT = 2 ** 62

/** Why a duration or a size is refused. `problem` continues a sentence that begins with the value. */
export interface InvalidQuantity {
  readonly problem: string
  readonly fix: string
}

/**
 * Converts a setting or quota value with a unit to the plain number that Kafka expects: `3d` for `retention.ms` becomes
 * 259200000. Other values are returned unchanged. Ambiguous units are invalid, as are fractional results such as half
 * an hour for `log.retention.hours`.
 */
export function settingValue(key: string, text: string): string | InvalidQuantity {
  if (!/[a-z]/i.test(text)) return text
  const unit = TIME.exec(key)?.[1]
  const whole = (value: number): string | InvalidQuantity => {
    if (Number.isNaN(value)) return text
    if (Number.isSafeInteger(value)) return String(value)
    return { problem: `is not a whole number of ${unit ?? 'bytes'}`, fix: 'Use a larger or a smaller value.' }
  }
  const isRate = BYTE_RATE.test(key)
  if (unit === undefined)
    return BYTES.test(key) || isRate ? (sizeAmbiguity(text, { isRate }) ?? whole(sizeIn(text))) : text
  if (mayMeanMonths(text))
    return { problem: 'could mean minutes or months', fix: 'Write minutes as in 6min, and months in days, as in 180d.' }
  return whole(parseDuration(text) / (TIMES[unit] as number))
}

/**
 * The value of a setting or quota in words: `30 days`, `1.1 GB`, `no limit`. Null if it is neither a duration nor a
 * size.
 */
export function quantityText(key: string, value: string): string | null {
  const unitMs = TIMES[TIME.exec(key)?.[1] ?? '']
  const isQuantity = unitMs !== undefined || BYTES.test(key) || BYTE_RATE.test(key)
  if (!isQuantity || !/^(-1|\d+)$/.test(value)) return null
  const number = Number(value)
  if (number === -1 || number >= NO_LIMIT) return 'no limit'
  if (unitMs !== undefined) return durationText(number * unitMs)
  return BYTE_RATE.test(key) ? speedText(number) : sizeText(number)
}
