import { type NullOptions, orDefault, type Schema } from '../schema.ts'
import { DataError, withFieldName } from './data-error.ts'
import { isDecimal } from './decimal.ts'
import { hasTextKeys, isAnyJson, isOneOf, enumSymbols } from './json-schema-names.ts'
import { LongNumber } from './long-numbers.ts'
import { anyJson, decodeValue } from './json-values.ts'

export interface JsonReader {
  readonly schema: Schema
  /** Converts a value parsed by `parseExactly` to a Connect value. */
  readonly read: (json: unknown) => unknown
}

type Read = (json: unknown) => unknown

/**
 * Creates a value reader for a Connect schema that was converted from a JSON schema. As in Confluent's converter, a
 * missing property is read as null.
 */
export function createReader(schema: Schema, nullOptions: NullOptions): JsonReader {
  const read = readWithoutNull(schema, nullOptions)
  return {
    schema,
    read: (json) => (json === null || json === undefined ? orDefault(schema, json, nullOptions) : read(json)),
  }
}

function readWithoutNull(schema: Schema, nullOptions: NullOptions): Read {
  const { type, values } = schema
  if (isAnyJson(schema)) return (json) => anyJson(decodeValue(null, json))
  if (isOneOf(schema)) return union(schema, nullOptions)
  if (type === 'struct') return struct(schema, nullOptions)
  if (type === 'map') return map(schema, nullOptions)
  if (type !== 'array') return (json) => decodeValue(schema, json)
  const { read } = createReader(values as Schema, nullOptions)
  return (json) => asArray(json).map((element) => read(element))
}

function struct({ fields = [] }: Schema, nullOptions: NullOptions): Read {
  const parts = fields.map((field) => ({ name: field.name, read: createReader(field.schema, nullOptions).read }))
  return (json) => {
    const object = asObject(json)
    return Object.fromEntries(
      parts.map(({ name, read }) => {
        try {
          return [name, read(Object.hasOwn(object, name) ? object[name] : undefined)]
        } catch (error) {
          throw withFieldName(name, error)
        }
      }),
    )
  }
}

function map(schema: Schema, nullOptions: NullOptions): Read {
  const [key, value] = [
    createReader(schema.keys as Schema, nullOptions),
    createReader(schema.values as Schema, nullOptions),
  ]
  if (hasTextKeys(schema))
    return (json) => new Map(Object.entries(asObject(json)).map(([name, one]) => [name, value.read(one)]))
  return (json) =>
    new Map(
      asArray(json)
        .map(asObject)
        .map((entry) => [key.read(entry['key']), value.read(entry['value'])]),
    )
}

/** Reads a union value as the first member type that it fits. */
function union({ fields = [] }: Schema, nullOptions: NullOptions): Read {
  const members = fields.map((field) => ({ ...field, read: createReader(field.schema, nullOptions).read }))
  return (json) => {
    const chosen = FITS.reduce<(typeof members)[number] | undefined>(
      (found, fit) => found ?? members.find(({ schema }) => fits(schema, json, fit)),
      undefined,
    )
    if (chosen === undefined) throw new DataError('a value fits none of the types that its JSON schema allows')
    return Object.fromEntries(members.map(({ name, read }) => [name, name === chosen.name ? read(json) : null]))
  }
}

const LIMITS: Readonly<Record<string, number>> = { int8: 2 ** 7, int16: 2 ** 15, int32: 2 ** 31, int64: 2 ** 63 }

/** How strictly an object must match a schema: whether extra properties and missing properties are allowed. */
interface Strictness {
  readonly more: boolean
  readonly fewer: boolean
}

/**
 * The rules for matching a JSON object to a union branch, tried from strictest to loosest so that the closest match
 * wins. `more` allows extra properties, and `fewer` allows missing ones. Loose matches are needed because a Connect
 * schema does not record which properties were required.
 */
const FITS: readonly Strictness[] = [
  { more: false, fewer: false },
  { more: true, fewer: false },
  { more: false, fewer: true },
  { more: true, fewer: true },
]

/** Whether a value has the type of a schema. */
function fits(schema: Schema, json: unknown, fit: Strictness): boolean {
  if (json === null || json === undefined) return schema.optional === true
  const { type, fields = [] } = schema
  if (isOneOf(schema)) return fields.some((field) => fits(field.schema, json, fit))
  if (isDecimal(schema) && (typeof json === 'number' || json instanceof LongNumber)) return true
  if (type === 'string' || type === 'bytes' || type === 'boolean')
    return typeof json === (type === 'boolean' ? type : 'string') && isEnumSymbol(schema, json)
  if (type === 'array')
    return Array.isArray(json) && json.every((element) => fits(schema.values as Schema, element, fit))
  if (type === 'map') return hasTextKeys(schema) ? isObject(json) : Array.isArray(json)
  if (type === 'struct') {
    if (!isObject(json)) return false
    const isKnown = (name: string): boolean => fields.some((field) => field.name === name)
    if (!fit.more && !Object.keys(json).every(isKnown)) return false
    return fields.every(
      ({ name, schema }) => (fit.fewer && !Object.hasOwn(json, name)) || fits(schema, json[name], fit),
    )
  }
  if (json instanceof LongNumber) return type.startsWith('float') || (type === 'int64' && json.isWhole)
  if (typeof json !== 'number') return false
  const limit = LIMITS[type]
  return limit === undefined || (Number.isInteger(json) && json >= -limit && json < limit)
}

function isEnumSymbol(schema: Schema, json: unknown): boolean {
  const symbols = enumSymbols(schema)
  return symbols.length === 0 || symbols.some((symbol) => symbol === json)
}

function isObject(json: unknown): json is Readonly<Record<string, unknown>> {
  return typeof json === 'object' && json !== null && !Array.isArray(json) && !(json instanceof LongNumber)
}

function asObject(json: unknown): Readonly<Record<string, unknown>> {
  if (isObject(json)) return json
  throw new DataError(`${describeJson(json)} is not an object, which its JSON schema requires`)
}

function asArray(json: unknown): readonly unknown[] {
  if (Array.isArray(json)) return json
  throw new DataError(`${describeJson(json)} is not a list, which its JSON schema requires`)
}

function describeJson(json: unknown): string {
  return anyJson(decodeValue(null, json)).slice(0, 100)
}
