// Validates the arguments of admin calls. Programs match on how KafkaJS begins these messages, such as "Invalid
// topic", so those words stay.
import { KafkaJSNonRetriableError } from '../errors.ts'

export function ensure(condition: unknown, message: string): void {
  if (!condition) throw new KafkaJSNonRetriableError(message)
}

export function isString(value: unknown): boolean {
  return typeof value === 'string'
}

/** Whether a value can be a partition number or a broker id. */
export function isIndex(value: unknown): boolean {
  return typeof value === 'number' && value >= 0
}

export function checkName(what: string, name: unknown): void {
  ensure(name && isString(name), `Invalid ${what} ${String(name)}`)
}

export function checkArray(what: string, list: unknown): void {
  if (!Array.isArray(list)) throw new KafkaJSNonRetriableError(`Invalid ${what} array ${String(list)}`)
}

/** Checks a list with one entry per topic. */
export function checkTopicEntries(what: string, entries: readonly { readonly topic: string }[]): void {
  checkArray(what, entries)
  const names = entries.map(({ topic }) => topic)
  ensure(names.every(isString), `Invalid ${what} array: a topic name is not a string`)
  ensure(new Set(names).size === names.length, `Invalid ${what} array: a topic is listed twice`)
}

/** Checks one field of each entry, and quotes the first entry that fails. */
export function checkField<T>(
  what: string,
  entries: readonly T[],
  field: keyof T,
  isValid: (value: unknown) => unknown,
): void {
  for (const entry of entries)
    if (!isValid(entry[field]))
      throw new KafkaJSNonRetriableError(`Invalid ${what} ${String(entry[field])}: ${JSON.stringify(entry)}`)
}

/** Parses an offset strictly. `Number` alone would turn null and the empty string into offset 0. */
export function parseOffset(offset: string, lowest: number): number {
  const number = /^-?\d+$/.test(offset) ? Number(offset) : Number.NaN
  ensure(
    Number.isSafeInteger(number) && number >= lowest,
    `Invalid offset ${offset}: use an integer of at least ${lowest}`,
  )
  return number
}
