import { parseProperties, type Property, settingValue } from '@millrace/base'
import { UsageError } from './failure.ts'
import { pairs } from './pairs.ts'

/** `settingValue` for values that a user has typed. Throws `UsageError` for an invalid duration or size. */
export function plainValue(key: string, text: string): string {
  const value = settingValue(key, text)
  if (typeof value === 'string') return value
  throw new UsageError(`${key}=${text} ${value.problem}.`, value.fix)
}

/** The settings of options such as `--override log.retention.ms=3d`, which are written as in a properties file. */
export function parseOverrides(items: readonly string[] = []): readonly Property[] {
  return parseProperties(items.join('\n')).map((one) => ({
    ...one,
    value: plainValue(one.key, one.value),
    origin: '--override',
  }))
}

/** The settings of options such as `--config retention.ms=3d`. */
export function parseSettings(items: readonly string[] = []): Readonly<Record<string, string>> {
  return Object.fromEntries(Object.entries(pairs(items)).map(([key, value]) => [key, plainValue(key, value)]))
}
