import { UsageError } from './failure.ts'
import { note } from './output.ts'

/** Splits `key=value` pairs. A key may occur several times, and a value keeps its blanks. Throws `UsageError` if a pair has no `=`. */
export function pairList(items: readonly string[] = []): readonly (readonly [key: string, value: string])[] {
  return items.map((item) => {
    const at = item.indexOf('=')
    if (at <= 0) throw new UsageError(`"${item}" is not key=value`, 'Use the form key=value.')
    return [item.slice(0, at).trim(), item.slice(at + 1)]
  })
}

/** Splits `key=value` pairs into an object of settings, without blanks around the values. If a key occurs several times the last value wins, with a warning. */
export function pairs(items: readonly string[] = []): Readonly<Record<string, string>> {
  const values = new Map<string, string>()
  for (const [key, text] of pairList(items)) {
    const value = text.trim()
    if ((values.get(key) ?? value) !== value) note(`${key} was given more than once; the last value is used.`)
    values.set(key, value)
  }
  return Object.fromEntries(values)
}
