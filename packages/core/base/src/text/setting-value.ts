import { durationIn } from './durations.ts'
import { sizeIn } from './sizes.ts'

const TIMES: Readonly<Record<string, number>> = { ms: 1, seconds: 1_000, minutes: 60_000, hours: 3_600_000 }
/** The end of a key that has the unit of its value. */
const TIME = /\.(ms|seconds|minutes|hours)$/
const BYTES = /\.bytes(\.|$)|\.buffer\.size$/

/**
 * The value of a setting as Kafka writes it: 259200000 for `retention.ms` and `3d`. Kafka has the unit in the name of the setting, and people have it in the value.
 * Other values are returned as they are. A quantity that the setting cannot have, such as half an hour for `log.retention.hours`, returns the unit of which it must
 * be an integer.
 */
export function settingValue(key: string, text: string): string | { readonly unit: string } {
  if (!/[a-z]/i.test(text)) return text
  const unit = TIME.exec(key)?.[1]
  const value =
    unit !== undefined ? durationIn(text) / (TIMES[unit] as number) : BYTES.test(key) ? sizeIn(text) : Number.NaN
  if (Number.isNaN(value)) return text
  return Number.isSafeInteger(value) ? String(value) : { unit: unit ?? 'bytes' }
}
