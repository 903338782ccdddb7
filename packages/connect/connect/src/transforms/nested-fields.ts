import { DataError } from '../converters/data-error.ts'
import type { Schema } from '../schema.ts'
import { isFields } from '../values/forms.ts'
import { cacheBySchema, type Fields } from './transformation.ts'

/**
 * Returns a check that throws if a field that a transform must hide exists only inside another field, as the columns of
 * a change event do. The transform handles only top-level fields, so it would pass the value on in clear text.
 */
export function nestedFieldCheck(
  transform: string,
  names: readonly string[],
): (schema: Schema | null, fields: Fields) => void {
  const findInSchema = cacheBySchema((schema) =>
    names.filter((name) => !hasField(schema, name) && isInSchema(schema, name)),
  )
  return (schema, fields) => {
    const nested =
      schema === null
        ? names.find((name) => !Object.hasOwn(fields, name) && isInValue(fields, name))
        : findInSchema(schema)[0]
    if (nested === undefined) return
    throw new DataError(
      `${transform} cannot hide the field ${nested}, because it is nested in another field. For change events, put ExtractNewRecordState first, or use column.mask.with.N.chars or column.exclude.list of the source.`,
    )
  }
}

function hasField({ fields = [] }: Schema, name: string): boolean {
  return fields.some((field) => field.name === name)
}

function isInSchema(schema: Schema, name: string): boolean {
  const { fields = [], values } = schema
  return (
    hasField(schema, name) ||
    fields.some((field) => isInSchema(field.schema, name)) ||
    (values !== undefined && isInSchema(values, name))
  )
}

function isInValue(value: unknown, name: string): boolean {
  if (value instanceof Map) return value.has(name) || value.values().some((inner) => isInValue(inner, name))
  if (Array.isArray(value)) return value.some((inner) => isInValue(inner, name))
  return isFields(value) && (Object.hasOwn(value, name) || Object.values(value).some((inner) => isInValue(inner, name)))
}
