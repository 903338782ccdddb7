import { DECIMAL, orDefault, type Schema } from '../schema.ts'
import { DataError, inField, shownValue } from './data-error.ts'
import { hasTextKeys, isAnyJson, isOneOf, JSON_ENUM, symbolsOf } from './json-schema-names.ts'
import { parseToWrite, textJson } from './json-text.ts'
import { encodeValue, type ValueRules } from './json-values.ts'

/** How the JSON schemas of structs are written. */
export interface ObjectOptions {
  /** Whether records may have additional properties. */
  readonly additionalProperties: boolean
  /** Whether fields that are not null are listed in `required`. */
  readonly required: boolean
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

/** The JSON schema for a schema of a connector. The properties `connect.…` are those of Confluent's converter. */
export function jsonSchemaOf(schema: Schema, rules: ObjectOptions, index?: number): object {
  const place = index === undefined ? {} : { 'connect.index': index }
  if (isAnyJson(schema)) return place
  if (schema.optional !== true) return { ...withoutNull(schema, rules), ...place }
  if (isOneOf(schema)) return { oneOf: [{ type: 'null' }, ...choices(schema, rules)], ...place }
  return { oneOf: [{ type: 'null' }, withoutNull(schema, rules)], ...place }
}

function withoutNull(schema: Schema, rules: ObjectOptions): object {
  if (isOneOf(schema)) return { oneOf: choices(schema, rules) }
  const { name, version, doc, default: given } = schema
  const parameters = Object.entries(schema.parameters ?? {}).filter(([key]) => !key.startsWith(JSON_ENUM))
  return {
    ...typeOf(schema, rules),
    ...(name !== undefined && { title: name }),
    ...(version !== undefined && { 'connect.version': version }),
    ...(doc !== undefined && { description: doc }),
    ...(parameters.length > 0 && { 'connect.parameters': Object.fromEntries(parameters) }),
    ...(given !== undefined && given !== null && { default: parseToWrite(valueJson(schema, given, DEFAULTS)) }),
  }
}

const DEFAULTS: ValueRules = { numericDecimals: false, nullIsDefault: true }

function choices({ fields = [] }: Schema, rules: ObjectOptions): readonly object[] {
  return fields.map(({ schema }, at) => jsonSchemaOf({ ...schema, optional: false }, rules, at))
}

function typeOf(schema: Schema, rules: ObjectOptions): object {
  const { type, name, keys, values } = schema
  if (type === 'struct') return objectOf(schema, rules)
  if (type === 'array') return { type, items: jsonSchemaOf(values as Schema, rules) }
  if (type === 'map') {
    const value = values as Schema
    if (hasTextKeys(schema))
      return { type: 'object', additionalProperties: jsonSchemaOf(value, rules), 'connect.type': type }
    const properties = { key: jsonSchemaOf(keys as Schema, rules, 0), value: jsonSchemaOf(value, rules, 1) }
    return { type: 'array', items: { type: 'object', properties }, 'connect.type': type }
  }
  const symbols = symbolsOf(schema)
  if (symbols.length > 0) return { enum: symbols }
  const json = name === DECIMAL ? 'number' : TYPES[type]
  return { type: json, ...(!SELF_EVIDENT.has(type) && { 'connect.type': type }) }
}

function objectOf({ fields = [] }: Schema, rules: ObjectOptions): object {
  const { additionalProperties, required } = rules
  const properties = fields.map(({ name, schema }, at) => [name, jsonSchemaOf(schema, rules, at)] as const)
  const needed = fields.filter(({ schema }) => schema.optional !== true).map(({ name }) => name)
  return {
    type: 'object',
    properties: Object.fromEntries(properties),
    ...(required && needed.length > 0 && { required: needed }),
    ...(!additionalProperties && { additionalProperties }),
  }
}

/** The JSON of a value. */
export function valueJson(schema: Schema, given: unknown, rules: ValueRules): string {
  const value = orDefault(schema, given, rules)
  if (value === null || value === undefined) {
    if (schema.optional === true) return 'null'
    throw new DataError('null, but its schema is not optional')
  }
  if (isAnyJson(schema)) return checkedJson(value)
  switch (schema.type) {
    case 'struct':
      return isOneOf(schema) ? choiceJson(schema, value, rules) : structJson(schema, value, rules)
    case 'array':
      if (!Array.isArray(value)) throw new DataError(`${shownValue(value)} is not a list`)
      return `[${value.map((one) => valueJson(schema.values as Schema, one, rules)).join()}]`
    case 'map':
      return mapJson(schema, value, rules)
    default:
      return encodeValue(schema, value, rules)
  }
}

function checkedJson(text: unknown): string {
  try {
    JSON.parse(text as string)
    return text as string
  } catch {
    throw new DataError(`${JSON.stringify(text)} is not JSON`)
  }
}

function structJson({ fields = [] }: Schema, value: unknown, rules: ValueRules): string {
  if (typeof value !== 'object' || Array.isArray(value) || value instanceof Uint8Array)
    throw new DataError(`${shownValue(value)} is not a struct`)
  const parts = fields.map(({ name, schema }) => {
    try {
      return `${textJson(name)}:${valueJson(schema, (value as Record<string, unknown>)[name], rules)}`
    } catch (error) {
      throw inField(name, error)
    }
  })
  return `{${parts.join()}}`
}

function choiceJson({ fields = [] }: Schema, value: object, rules: ValueRules): string {
  const values = value as Readonly<Record<string, unknown>>
  const chosen = fields.find(({ name }) => values[name] !== null && values[name] !== undefined)
  return chosen === undefined ? 'null' : valueJson(chosen.schema, values[chosen.name], rules)
}

function mapJson(schema: Schema, value: object, rules: ValueRules): string {
  const { keys, values } = schema as Required<Schema>
  const entries: readonly (readonly [unknown, unknown])[] = value instanceof Map ? [...value] : Object.entries(value)
  const key = (one: unknown): string => valueJson(keys, one, rules)
  const item = (one: unknown): string => valueJson(values, one, rules)
  if (hasTextKeys(schema)) return `{${entries.map(([name, one]) => `${key(name)}:${item(one)}`).join()}}`
  return `[${entries.map(([name, one]) => `{"key":${key(name)},"value":${item(one)}}`).join()}]`
}
