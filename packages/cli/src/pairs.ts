import { UsageError } from './failure.ts'
import { note } from './output.ts'

/**
 * Splits `key=value` pairs, keeping duplicate keys and whitespace in values. Throws `UsageError` if a pair has no `=`.
 */
export function pairList(items: readonly string[] = []): readonly (readonly [key: string, value: string])[] {
  return items.map((item) => {
    const at = item.indexOf('=')
    if (at <= 0) throw new UsageError(`"${item}" is not key=value`, 'Use the form key=value.')
    return [item.slice(0, at).trim(), item.slice(at + 1)]
  })
}

/**
 * Parses `key=value` pairs into an object and trims the values. If a key is repeated, the last value wins, with a
 * warning.
 */
export function pairs(items: readonly string[] = []): Readonly<Record<string, string>> {
  const values = new Map<string, string>()
  for (const [key, text] of pairList(items)) {
    const value = text.trim()
    if ((values.get(key) ?? value) !== value) note(`${key} was given more than once; the last value is used.`)
    values.set(key, value)
  }
  return Object.fromEntries(values)
}
