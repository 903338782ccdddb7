import type { Schema } from '../schema.ts'
import { DataError } from './data-error.ts'

/** Maps a struct's fields to their names in a registered schema. */
type FieldNamer = (fields: NonNullable<Schema['fields']>) => readonly string[]

/**
 * Throws if the record has a field that the configured registry schema lacks. That field's value would otherwise be
 * silently lost.
 */
export function checkFields(own: Schema, registered: Schema, fieldNames: FieldNamer): void {
  const path = findMissingField(own, registered, fieldNames)
  if (path !== null) throw new DataError(`the registered schema has no field "${path}"`)
}

function findMissingField(own: Schema, registered: Schema, fieldNames: FieldNamer): string | null {
  if (own.type !== registered.type) return null
  const { fields = [], values } = own
  if (values !== undefined && registered.values !== undefined)
    return findMissingField(values, registered.values, fieldNames)
  const names = fieldNames(fields)
  for (const [at, { schema }] of fields.entries()) {
    const name = names[at] ?? ''
    const field = registered.fields?.find((candidate) => candidate.name === name)
    if (field === undefined) return name
    const inner = findMissingField(schema, field.schema, fieldNames)
    if (inner !== null) return `${name}.${inner}`
  }
  return null
}
