import type { ConfigKeys } from '../config.ts'
import { DataError } from '../converters/data-error.ts'
import type { Data } from '../record.ts'
import { fieldSchema, type Schema } from '../schema.ts'
import { ownField, requireFields, fieldValue } from './transformation.ts'

export const FIELD_SYNTAX = {
  'field.syntax.version': {
    type: 'STRING',
    default: 'V1',
    oneOf: ['V1', 'V2'],
    importance: 'HIGH',
    doc: 'How field names are read. V1: a name is a top-level field. V2: dots lead into nested fields, except between backticks.',
  },
} as const satisfies ConfigKeys

/** The path of a possibly nested field (KIP-821). */
export interface FieldPath {
  /** Returns the field's value and schema. In schemaless data, a missing field is null. */
  read(data: Data, nullIsDefault: boolean): Data
  findSchema(schema: Schema): Schema
}

export function fieldPath(text: string, version: 'V1' | 'V2'): FieldPath {
  const steps = version === 'V1' ? [text] : splitPath(text)
  const unknown = (): DataError => new DataError(`Unknown field: ${text}`)
  const findSchema = (schema: Schema): Schema =>
    steps.reduce((inner, name) => {
      const field = fieldSchema(inner, name)
      if (field === null) throw unknown()
      return field
    }, schema)
  return {
    findSchema,
    read(data, nullIsDefault) {
      let at: Data = data
      for (const name of steps) {
        if (at.value === null) return { schema: data.schema === null ? null : findSchema(data.schema), value: null }
        const value = ownField(requireFields(at, 'field extraction'), name)
        const schema = fieldSchema(at.schema, name)
        if (at.schema !== null && schema === null) throw unknown()
        at = { schema, value: schema !== null && nullIsDefault ? fieldValue(value, { schema }) : value }
      }
      return at
    },
  }
}

/** Splits a path at its dots, except inside backticks: `` `a.b`.c `` has the parts `a.b` and `c`. */
function splitPath(text: string): readonly string[] {
  return Array.from(text.matchAll(/`([^`]+)`|[^.]+/g), ([plain, quoted]) => quoted ?? plain)
}
