import { parseToWrite, textJson } from '@millrace/schema-model'
import { DECIMAL, orDefault, type Schema } from '../schema.ts'
import { DataError, withFieldName, describeValue } from './data-error.ts'
import { hasTextKeys, isAnyJson, isOneOf, JSON_ENUM, enumSymbols } from './json-schema-names.ts'
import { encodeValue, type ValueOptions } from './json-values.ts'

/** How the JSON schemas of structs are written. */
export interface ObjectOptions {
  /** Whether records may have additional properties. */
  readonly additionalProperties: boolean
  /** Whether non-nullable fields are listed in `required`. */
  readonly required: boolean
  /** Whether decimals are numbers. Otherwise they are Base64 strings. */
  readonly numericDecimals?: boolean
}

const TYPES: Readonly<Record<string, string>> = {
  int8: 'integer',
  int16: 'integer',
  int32: 'integer',
  int64: 'integer',
  float32: 'number',
  float64: 'number',
  boolean: 'boolean',
  string: 'string',
  bytes: 'string',
}
const SELF_EVIDENT = new Set(['boolean', 'string'])

/** Converts a Connect schema to a JSON schema, with the same `connect.…` properties as Confluent's converter. */
export function toJsonSchema(schema: Schema, options: ObjectOptions, index?: number): object {
  const indexProperty = index === undefined ? {} : { 'connect.index': index }
  if (isAnyJson(schema)) return indexProperty
  if (schema.optional !== true) return { ...withoutNull(schema, options), ...indexProperty }
  if (isOneOf(schema)) return { oneOf: [{ type: 'null' }, ...unionBranches(schema, options)], ...indexProperty }
  return { oneOf: [{ type: 'null' }, withoutNull(schema, options)], ...indexProperty }
}

function withoutNull(schema: Schema, options: ObjectOptions): object {
  if (isOneOf(schema)) return { oneOf: unionBranches(schema, options) }
  const { name, version, doc, default: given } = schema
  const parameters = Object.entries(schema.parameters ?? {}).filter(([key]) => !key.startsWith(JSON_ENUM))
  return {
    ...typeSchema(schema, options),
    ...(name !== undefined && { title: name }),
    ...(version !== undefined && { 'connect.version': version }),
    ...(doc !== undefined && { description: doc }),
    ...(parameters.length > 0 && { 'connect.parameters': Object.fromEntries(parameters) }),
    ...(given !== undefined &&
      given !== null && {
        default: parseToWrite(
          valueJson(schema, given, { numericDecimals: options.numericDecimals === true, nullIsDefault: true }),
        ),
      }),
  }
}

function unionBranches({ fields = [] }: Schema, options: ObjectOptions): readonly object[] {
  return fields.map(({ schema }, at) => toJsonSchema({ ...schema, optional: false }, options, at))
}

function typeSchema(schema: Schema, options: ObjectOptions): object {
  const { type, name, keys, values } = schema
  if (type === 'struct') return objectSchema(schema, options)
  if (type === 'array') return { type, items: toJsonSchema(values as Schema, options) }
  if (type === 'map') {
    const value = values as Schema
    if (hasTextKeys(schema))
      return { type: 'object', additionalProperties: toJsonSchema(value, options), 'connect.type': type }
    const properties = { key: toJsonSchema(keys as Schema, options, 0), value: toJsonSchema(value, options, 1) }
    return { type: 'array', items: { type: 'object', properties }, 'connect.type': type }
  }
  const symbols = enumSymbols(schema)
  if (symbols.length > 0) return { enum: symbols }
  const json = name === DECIMAL && options.numericDecimals === true ? 'number' : TYPES[type]
  return { type: json, ...(!SELF_EVIDENT.has(type) && { 'connect.type': type }) }
}

function objectSchema({ fields = [] }: Schema, options: ObjectOptions): object {
  const { additionalProperties, required } = options
  const properties = fields.map(({ name, schema }, at) => [name, toJsonSchema(schema, options, at)] as const)
  const needed = fields.filter(({ schema }) => schema.optional !== true).map(({ name }) => name)
  return {
    type: 'object',
    properties: Object.fromEntries(properties),
    ...(required && needed.length > 0 && { required: needed }),
    ...(!additionalProperties && { additionalProperties }),
  }
}

export function valueJson(schema: Schema, given: unknown, options: ValueOptions): string {
  const value = orDefault(schema, given, options)
  if (value === null || value === undefined) {
    if (schema.optional === true) return 'null'
    throw new DataError('null, but its schema is not optional')
  }
  if (isAnyJson(schema)) return requireJson(value)
  switch (schema.type) {
    case 'struct':
      return isOneOf(schema) ? unionJson(schema, value, options) : structJson(schema, value, options)
    case 'array':
      if (!Array.isArray(value)) throw new DataError(`${describeValue(value)} is not a list`)
      return `[${value.map((element) => valueJson(schema.values as Schema, element, options)).join()}]`
    case 'map':
      return mapJson(schema, value, options)
    default:
      return encodeValue(schema, value, options)
  }
}

function requireJson(text: unknown): string {
  try {
    JSON.parse(text as string)
    return text as string
  } catch {
    throw new DataError(`${JSON.stringify(text)} is not JSON`)
  }
}

function structJson({ fields = [] }: Schema, value: unknown, options: ValueOptions): string {
  if (typeof value !== 'object' || Array.isArray(value) || value instanceof Uint8Array)
    throw new DataError(`${describeValue(value)} is not a struct`)
  const parts = fields.map(({ name, schema }) => {
    try {
      return `${textJson(name)}:${valueJson(schema, (value as Record<string, unknown>)[name], options)}`
    } catch (error) {
      throw withFieldName(name, error)
    }
  })
  return `{${parts.join()}}`
}

function unionJson({ fields = [] }: Schema, value: object, options: ValueOptions): string {
  const values = value as Readonly<Record<string, unknown>>
  const chosen = fields.find(({ name }) => values[name] !== null && values[name] !== undefined)
  return chosen === undefined ? 'null' : valueJson(chosen.schema, values[chosen.name], options)
}

function mapJson(schema: Schema, value: object, options: ValueOptions): string {
  const { keys, values } = schema as Required<Schema>
  const entries: readonly (readonly [unknown, unknown])[] = value instanceof Map ? [...value] : Object.entries(value)
  const key = (part: unknown): string => valueJson(keys, part, options)
  const item = (part: unknown): string => valueJson(values, part, options)
  if (hasTextKeys(schema)) return `{${entries.map(([name, one]) => `${key(name)}:${item(one)}`).join()}}`
  return `[${entries.map(([name, one]) => `{"key":${key(name)},"value":${item(one)}}`).join()}]`
}
