import { getOrInsert } from '@millrace/base'
import type { Field } from '../schema.ts'

const known = new WeakMap<readonly Field[], readonly string[]>()

/** Returns valid, unique Avro names for a struct's fields. */
export function avroFieldNames(fields: readonly Field[]): readonly string[] {
  return getOrInsert(known, fields, () => uniqueNames(fields.map(({ name }) => name)))
}

function uniqueNames(names: readonly string[]): readonly string[] {
  const taken = new Set(names)
  return names.map((name) => {
    const valid = sanitizeName(name)
    if (valid === name) return name
    let count = 1
    while (taken.has(count === 1 ? valid : `${valid}${count}`)) count++
    const free = count === 1 ? valid : `${valid}${count}`
    taken.add(free)
    return free
  })
}

/** Returns a valid Avro type name, keeping the dots of its namespace. */
export function avroTypeName(name: string): string {
  return name.split('.').map(sanitizeName).join('.')
}

/**
 * Replaces invalid characters as Confluent's converter does with `scrub.invalid.names=true`. Avro names may contain
 * only ASCII letters, digits and underscores, and must not start with a digit.
 */
function sanitizeName(name: string): string {
  const valid = name.replaceAll(/\W/gu, (character) =>
    /[ .*-]/.test(character) ? '_' : Buffer.from(character).toString('hex').toUpperCase().replaceAll(/../g, '_$&'),
  )
  return /^[A-Za-z_]/.test(valid) ? valid : `x${valid}`
}
