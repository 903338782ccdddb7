import { type NullRule, orDefault, type Schema } from '../schema.ts'
import { DataError, inField } from './data-error.ts'
import { isDecimal } from './decimal.ts'
import { hasTextKeys, isAnyJson, isOneOf, symbolsOf } from './json-schema-names.ts'
import { LongNumber } from './json-text.ts'
import { anyJson, decodeValue } from './json-values.ts'

export interface JsonReader {
  readonly schema: Schema
  /** Gets what `parseExactly` returns. */
  readonly read: (json: unknown) => unknown
}

type Read = (json: unknown) => unknown

/** Reads the values of a schema that was made from a JSON schema. A missing property is null, as in Confluent's converter. */
export function readerOf(schema: Schema, rule: NullRule): JsonReader {
  const read = readWithoutNull(schema, rule)
  return { schema, read: (json) => (json === null || json === undefined ? orDefault(schema, json, rule) : read(json)) }
}

function readWithoutNull(schema: Schema, rule: NullRule): Read {
  const { type, values } = schema
  if (isAnyJson(schema)) return (json) => anyJson(decodeValue(null, json))
  if (isOneOf(schema)) return choice(schema, rule)
  if (type === 'struct') return struct(schema, rule)
  if (type === 'map') return map(schema, rule)
  if (type !== 'array') return (json) => decodeValue(schema, json)
  const { read } = readerOf(values as Schema, rule)
  return (json) => listOf(json).map((one) => read(one))
}

function struct({ fields = [] }: Schema, rule: NullRule): Read {
  const parts = fields.map((field) => ({ name: field.name, read: readerOf(field.schema, rule).read }))
  return (json) => {
    const object = objectOf(json)
    return Object.fromEntries(
      parts.map(({ name, read }) => {
        try {
          return [name, read(Object.hasOwn(object, name) ? object[name] : undefined)]
        } catch (error) {
          throw inField(name, error)
        }
      }),
    )
  }
}

function map(schema: Schema, rule: NullRule): Read {
  const [key, value] = [readerOf(schema.keys as Schema, rule), readerOf(schema.values as Schema, rule)]
  if (hasTextKeys(schema))
    return (json) => new Map(Object.entries(objectOf(json)).map(([name, one]) => [name, value.read(one)]))
  return (json) =>
    new Map(
      listOf(json)
        .map(objectOf)
        .map((entry) => [key.read(entry['key']), value.read(entry['value'])]),
    )
}

/** The value belongs to the first type that it fits. */
function choice({ fields = [] }: Schema, rule: NullRule): Read {
  const members = fields.map((field) => ({ ...field, read: readerOf(field.schema, rule).read }))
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

/** Which properties an object may have beside those of a schema, and whether some may be missing. */
interface Fit {
  readonly more: boolean
  readonly fewer: boolean
}

/** The closest match wins. A schema does not specify which properties are required. */
const FITS: readonly Fit[] = [
  { more: false, fewer: false },
  { more: true, fewer: false },
  { more: false, fewer: true },
  { more: true, fewer: true },
]

/** Whether a value has the type of a schema. */
function fits(schema: Schema, json: unknown, fit: Fit): boolean {
  if (json === null || json === undefined) return schema.optional === true
  const { type, fields = [] } = schema
  if (isOneOf(schema)) return fields.some((field) => fits(field.schema, json, fit))
  if (isDecimal(schema) && (typeof json === 'number' || json instanceof LongNumber)) return true
  if (type === 'string' || type === 'bytes' || type === 'boolean')
    return typeof json === (type === 'boolean' ? type : 'string') && isListed(schema, json)
  if (type === 'array') return Array.isArray(json) && json.every((one) => fits(schema.values as Schema, one, fit))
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

function isListed(schema: Schema, json: unknown): boolean {
  const symbols = symbolsOf(schema)
  return symbols.length === 0 || symbols.some((symbol) => symbol === json)
}

function isObject(json: unknown): json is Readonly<Record<string, unknown>> {
  return typeof json === 'object' && json !== null && !Array.isArray(json) && !(json instanceof LongNumber)
}

function objectOf(json: unknown): Readonly<Record<string, unknown>> {
  if (isObject(json)) return json
  throw new DataError(`${shown(json)} is not an object, which its JSON schema requires`)
}

function listOf(json: unknown): readonly unknown[] {
  if (Array.isArray(json)) return json
  throw new DataError(`${shown(json)} is not a list, which its JSON schema requires`)
}

function shown(json: unknown): string {
  return anyJson(decodeValue(null, json)).slice(0, 100)
}
