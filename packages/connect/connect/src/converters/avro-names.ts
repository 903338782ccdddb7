import { getOrInsert } from '@millrace/base'
import type { Field } from '../schema.ts'

const known = new WeakMap<readonly Field[], readonly string[]>()

/** The names that the fields of a struct have in Avro, which differ from each other. */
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

/** The name of a type. Dots divide its namespace. */
export function avroTypeName(name: string): string {
  return name.split('.').map(sanitizeName).join('.')
}

/**
 * Avro's names have only letters without accents, digits and underscores, and do not begin with a digit. Other characters are replaced as Confluent's
 * converter does it with `scrub.invalid.names=true`.
 */
function sanitizeName(name: string): string {
  const valid = name.replaceAll(/\W/gu, (character) =>
    /[ .*-]/.test(character) ? '_' : Buffer.from(character).toString('hex').toUpperCase().replaceAll(/../g, '_$&'),
  )
  return /^[A-Za-z_]/.test(valid) ? valid : `x${valid}`
}
