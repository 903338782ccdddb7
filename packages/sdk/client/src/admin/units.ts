import { ErrorCode, settingValue } from '@millrace/base'
import { KafkaError } from '../errors.ts'

/**
 * Converts durations and sizes, such as `7d` and `10GB`, into the plain numbers that brokers expect. Throws
 * `KafkaError` INVALID_CONFIG if a value is ambiguous.
 */
export function convertUnits<T>(settings: Readonly<Record<string, T>>, what: string): Record<string, T | string> {
  return Object.fromEntries(
    Object.entries(settings).map(([key, given]): [string, T | string] => {
      if (typeof given !== 'string') return [key, given]
      const value = settingValue(key, given)
      if (typeof value === 'string') return [key, value]
      throw new KafkaError(ErrorCode.INVALID_CONFIG, what, `${key}=${given} ${value.problem}. ${value.fix}`)
    }),
  )
}
