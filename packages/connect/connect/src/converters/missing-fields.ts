import type { Schema } from '../schema.ts'
import { DataError } from './data-error.ts'

/** The names that the fields of a struct have in a registered schema. */
type NamesOf = (fields: NonNullable<Schema['fields']>) => readonly string[]

/** Throws if the registered schema that the settings require lacks a field of a record: its values would be silently lost. */
export function checkFields(own: Schema, registered: Schema, namesOf: NamesOf): void {
  const path = lackingField(own, registered, namesOf)
  if (path !== null) throw new DataError(`the registered schema has no field "${path}"`)
}

function lackingField(own: Schema, registered: Schema, namesOf: NamesOf): string | null {
  if (own.type !== registered.type) return null
  const { fields = [], values } = own
  if (values !== undefined && registered.values !== undefined) return lackingField(values, registered.values, namesOf)
  const names = namesOf(fields)
  for (const [at, { schema }] of fields.entries()) {
    const name = names[at] ?? ''
    const field = registered.fields?.find((one) => one.name === name)
    if (field === undefined) return name
    const inner = lackingField(schema, field.schema, namesOf)
    if (inner !== null) return `${name}.${inner}`
  }
  return null
}
