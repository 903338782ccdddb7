import { parseProperties, type Property, settingValue } from '@millrace/base'
import { UsageError } from './failure.ts'
import { pairs } from './pairs.ts'

/** Converts user input with `settingValue`. Throws `UsageError` for an invalid duration or size. */
export function plainValue(key: string, text: string): string {
  const value = settingValue(key, text)
  if (typeof value === 'string') return value
  throw new UsageError(`${key}=${text} ${value.problem}.`, value.fix)
}

/** Parses options such as `--override log.retention.ms=3d`, which use properties file syntax. */
export function parseOverrides(items: readonly string[] = []): readonly Property[] {
  return parseProperties(items.join('\n')).map((setting) => ({
    ...setting,
    value: plainValue(setting.key, setting.value),
    origin: '--override',
  }))
}

/** Parses options such as `--config retention.ms=3d`. */
export function parseSettings(items: readonly string[] = []): Readonly<Record<string, string>> {
  return Object.fromEntries(Object.entries(pairs(items)).map(([key, value]) => [key, plainValue(key, value)]))
}
