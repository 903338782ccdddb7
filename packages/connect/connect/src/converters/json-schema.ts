import { getOrInsert } from '@millrace/base'
import { textJson } from '@millrace/schema-model'
import type { Field, Schema, SchemaType } from '../schema.ts'
import { DataError } from './data-error.ts'
import { decodeValue, encodeValue } from './json-values.ts'

const NAMES: Readonly<Partial<Record<SchemaType, string>>> = { float32: 'float', float64: 'double' }
const TYPES: Readonly<Record<string, SchemaType>> = {
  int8: 'int8',
  int16: 'int16',
  int32: 'int32',
  int64: 'int64',
  float: 'float32',
  double: 'float64',
  boolean: 'boolean',
  string: 'string',
  bytes: 'bytes',
  array: 'array',
  map: 'map',
  struct: 'struct',
}

const written = new WeakMap<Schema, string>()

/** Serializes a schema for the `schema` field of a JSON record, with its properties in Kafka Connect's order. */
export function schemaJson(schema: Schema): string {
  return getOrInsert(written, schema, () => `{${schemaFields(schema)}}`)
}

function schemaFields(schema: Schema): string {
  const { type, optional = false, name, version, doc, parameters, fields, keys, values } = schema
  const parts = [`"type":"${NAMES[type] ?? type}"`]
  if (type === 'array') parts.push(`"items":${schemaJson(childSchema(schema, values))}`)
  if (type === 'map')
    parts.push(`"keys":${schemaJson(childSchema(schema, keys))}`, `"values":${schemaJson(childSchema(schema, values))}`)
  if (type === 'struct')
    parts.push(
      `"fields":[${(fields ?? []).map((field) => `{${schemaFields(field.schema)},"field":${textJson(field.name)}}`).join()}]`,
    )
  parts.push(`"optional":${optional}`)
  if (name !== undefined) parts.push(`"name":${textJson(name)}`)
  if (version !== undefined) parts.push(`"version":${version}`)
  if (doc !== undefined) parts.push(`"doc":${textJson(doc)}`)
  if (parameters !== undefined) {
    const each = Object.entries(parameters).map(([key, value]) => `${textJson(key)}:${textJson(value)}`)
    parts.push(`"parameters":{${each.join()}}`)
  }
  if (schema.default !== undefined) parts.push(`"default":${encodeValue(schema, schema.default)}`)
  return parts.join()
}

function childSchema({ type }: Schema, part: Schema | undefined): Schema {
  if (part === undefined) throw new DataError(`a schema of the type ${type} lacks the schema of its elements`)
  return part
}

interface SchemaObject extends Omit<Schema, 'type' | 'fields' | 'keys' | 'values'> {
  readonly type?: unknown
  readonly fields?: readonly (SchemaObject & { readonly field?: string })[]
  readonly keys?: SchemaObject
  readonly values?: SchemaObject
  readonly items?: SchemaObject
}

/** Parses the `schema` field of a JSON record. Throws `DataError` if it is invalid. */
export function schemaFromJson(json: unknown): Schema {
  if (typeof json !== 'object' || json === null) throw new DataError('a schema must be a JSON object')
  const { type, optional, name, version, doc, parameters, fields, keys, values, items } = json as SchemaObject
  const known = typeof type === 'string' ? TYPES[type] : undefined
  if (known === undefined) throw new DataError(`"${String(type)}" is not a type of Kafka Connect's schemas`)
  const schema: Schema = {
    type: known,
    ...(optional === true && { optional }),
    ...(typeof name === 'string' && { name }),
    ...(typeof version === 'number' && { version }),
    ...(typeof doc === 'string' && { doc }),
    ...(parameters !== undefined && parameters !== null && { parameters }),
    ...(known === 'struct' && { fields: (fields ?? []).map(fieldFromJson) }),
    ...(known === 'map' && { keys: schemaFromJson(keys), values: schemaFromJson(values) }),
    ...(known === 'array' && { values: schemaFromJson(items) }),
  }
  const given = (json as SchemaObject).default
  if (given === undefined || given === null) return Object.freeze(schema)
  return Object.freeze({ ...schema, default: decodeValue(schema, given) })
}

function fieldFromJson(json: SchemaObject & { readonly field?: string }): Field {
  if (typeof json.field !== 'string') throw new DataError('a field of a struct has no name')
  return { name: json.field, schema: schemaFromJson(json) }
}
