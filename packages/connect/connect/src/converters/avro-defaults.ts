// Converts the default of an Avro field to a connector's value.
import type { Schema } from '../schema.ts'
import { isUnionSchema } from './avro-unions.ts'
import { DataError } from './data-error.ts'
import { decodeValue } from './json-values.ts'

/**
 * Adds an Avro default to a schema. The default is dropped if the schema cannot represent it, as for a recursive
 * record.
 */
export function withDefault(schema: Schema, json: unknown): Schema {
  if (json === undefined || json === null) return schema
  const unquoted = typeof json === 'string' && schema.type.startsWith('float') ? Number.parseFloat(json) : json
  try {
    return Object.freeze({ ...schema, default: defaultValue(schema, unquoted) })
  } catch (error) {
    if (error instanceof DataError) return schema
    throw error
  }
}

function defaultValue(schema: Schema, json: unknown): unknown {
  if (json === null && schema.optional === true) return null
  if (json === null || json === undefined) return decodeValue(schema, json)
  const { type, fields = [], keys, values } = schema
  const [first] = fields
  // A union's default is a value of its first type.
  if (isUnionSchema(schema) && first !== undefined) return { [first.name]: defaultValue(first.schema, json) }
  const part = (own: Schema | undefined, item: unknown): unknown => defaultValue(own as Schema, item)
  if (Array.isArray(json)) {
    if (type === 'array') return json.map((item) => part(values, item))
    const entries = json as ({ readonly key?: unknown; readonly value?: unknown } | null)[]
    if (type === 'map') return new Map(entries.map((entry) => [part(keys, entry?.key), part(values, entry?.value)]))
  } else if (typeof json === 'object') {
    const parts = new Map(Object.entries(json))
    if (type === 'map') return new Map(Array.from(parts, ([key, one]) => [key, part(values, one)]))
    if (type === 'struct')
      return Object.fromEntries(fields.map((field) => [field.name, part(field.schema, parts.get(field.name))]))
  }
  if (type === 'bytes' && typeof json !== 'string') throw new DataError('the default of bytes is not a string')
  return decodeValue(schema, type === 'bytes' ? Buffer.from(json as string, 'latin1').toString('base64') : json)
}
