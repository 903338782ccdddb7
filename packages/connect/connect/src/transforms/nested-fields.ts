import { DataError } from '../converters/data-error.ts'
import type { Schema } from '../schema.ts'
import { isFields } from '../values/forms.ts'
import type { Fields } from './transformation.ts'

/**
 * Throws if a field that a transform must hide exists only inside another field, as the columns of a change event do.
 * The transform handles only top-level fields, so it would pass the value on in clear text.
 */
export function refuseNested(transform: string, names: readonly string[], schema: Schema | null, fields: Fields): void {
  for (const name of names) {
    if (schema === null ? Object.hasOwn(fields, name) : schema.fields?.some((field) => field.name === name)) continue
    if (hasNested(fields, name))
      throw new DataError(
        `${transform} cannot hide the field ${name}, because it is nested in another field. For change events, put ExtractNewRecordState first, or use column.mask.with.N.chars or column.exclude.list of the source.`,
      )
  }
}

function hasNested(value: unknown, name: string): boolean {
  if (value instanceof Map) return value.has(name) || value.values().some((inner) => hasNested(inner, name))
  if (Array.isArray(value)) return value.some((inner) => hasNested(inner, name))
  return isFields(value) && (Object.hasOwn(value, name) || Object.values(value).some((inner) => hasNested(inner, name)))
}
