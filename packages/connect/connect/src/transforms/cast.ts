import { doubleJson, floatJson } from '@millrace/schema-model'
import type { ConfigKeys } from '../config.ts'
import { DataError } from '../converters/data-error.ts'
import { isDecimal, parseInteger } from '../converters/decimal.ts'
import { type Data, isNull } from '../record.ts'
import { DATE, type NullOptions, orDefault, type Schema, type SchemaType, TIME, TIMESTAMP } from '../schema.ts'
import { narrowInteger } from '../values/forms.ts'
import {
  cacheBySchema,
  KAFKA,
  NULL_IS_DEFAULT,
  onKeyOrValue,
  requireFields,
  type TransformClass,
  withFields,
} from './transformation.ts'

const CAST = {
  spec: {
    type: 'LIST',
    importance: 'HIGH',
    doc: 'Entries such as age:int32, or one type alone for the whole key or value. A type is string, boolean, int8 to int64, float32 or float64. Bytes can become only a string.',
  },
  'replace.null.with.default': NULL_IS_DEFAULT,
} as const satisfies ConfigKeys

const TARGETS = new Set<string>(['int8', 'int16', 'int32', 'int64', 'float32', 'float64', 'boolean', 'string'])

/** What to cast: either individual fields or the whole value. */
type Spec = { readonly whole: SchemaType } | { readonly fields: ReadonlyMap<string, SchemaType> }

export const cast: TransformClass<typeof CAST> = {
  name: 'Cast',
  package: KAFKA,
  hasParts: true,
  config: CAST,
  create(config, part) {
    const spec = parseSpec(config.spec)
    if ('whole' in spec) {
      const castSchema = cacheBySchema((schema) => targetSchema(schema, spec.whole))
      return onKeyOrValue(part, ({ schema, value }) => ({
        schema: schema === null ? null : castSchema(schema),
        value: castValue(value, spec.whole, schema),
      }))
    }
    const castSchema = cacheBySchema((schema) =>
      withFields(
        schema,
        (schema.fields ?? []).map((field) => {
          const type = spec.fields.get(field.name)
          return type === undefined ? field : { ...field, schema: targetSchema(field.schema, type) }
        }),
      ),
    )
    const rule = { nullIsDefault: config['replace.null.with.default'] }
    return onKeyOrValue(part, (data) => {
      if (isNull(data)) return data
      const value = castFields(data, spec.fields, rule)
      return { schema: data.schema && castSchema(data.schema), value }
    })
  },
}

function castFields(data: Data, types: ReadonlyMap<string, SchemaType>, rule: NullOptions): object {
  const fields = requireFields(data, 'cast types')
  const value: Record<string, unknown> = { ...fields }
  for (const [name, type] of types) {
    const schema = data.schema?.fields?.find((field) => field.name === name)?.schema ?? null
    if (schema === null && (data.schema !== null || !Object.hasOwn(fields, name))) continue
    value[name] = castValue(schema === null ? fields[name] : orDefault(schema, fields[name], rule), type, schema)
  }
  return value
}

function parseSpec(list: readonly string[]): Spec {
  const fields = new Map<string, SchemaType>()
  for (const entry of list) {
    const [first = '', second, more] = entry.split(':').map((part) => part.trim())
    const type = (second ?? first).toLowerCase()
    if (more !== undefined) throw new Error(`Invalid cast mapping: ${entry}. It must be field:type.`)
    if (!TARGETS.has(type)) throw new Error(`Cast has no target type ${type}. Use one of: ${[...TARGETS].join(', ')}.`)
    if (second !== undefined) fields.set(first, type as SchemaType)
    else if (list.length > 1)
      throw new Error('spec has a type without a field beside other entries. Write each entry as field:type.')
    else return { whole: type as SchemaType }
  }
  if (fields.size === 0) throw new Error('spec is empty. Add an entry such as age:int32.')
  return { fields }
}

function targetSchema(schema: Schema, type: SchemaType): Schema {
  const { optional = false, default: given } = schema
  return Object.freeze({
    type,
    ...(optional && { optional }),
    ...(given !== undefined && { default: castValue(given, type, schema) }),
  })
}

const RANGES = { int8: 8, int16: 16, int32: 32, int64: 64 } as const

function castValue(value: unknown, type: SchemaType, schema: Schema | null): unknown {
  if (value === null || value === undefined) return null
  if (typeof value === 'object' && !(type === 'string' && value instanceof Uint8Array))
    throw new DataError(`Cast cannot turn ${schema?.type ?? 'a list or map'} into ${type}`)
  if (type === 'string') return toText(value, schema)
  const plain = schema !== null && isDecimal(schema) ? Number(value) : value
  if (type === 'boolean') {
    if (typeof plain === 'string') return plain.toLowerCase() === 'true'
    return typeof plain === 'boolean' ? plain : Math.trunc(Number(plain)) !== 0
  }
  if (type === 'float64') return toNumber(plain, type)
  if (type === 'float32') return toFloat32(toNumber(plain, type), schema)
  const bits = RANGES[type as keyof typeof RANGES]
  const whole = toInteger(value, schema, bits)
  const kept = BigInt.asIntN(bits, whole)
  if (typeof value === 'string' && plain === value && kept !== whole)
    throw new DataError(`"${value}" is out of the range of ${type}`)
  return narrowInteger(kept)
}

/**
 * Rounds to a 32-bit float. For a schemaless value, returns the shortest decimal that identifies that float. Otherwise
 * 0.1 would be written as 0.10000000149011612.
 */
function toFloat32(value: number, schema: Schema | null): number {
  const rounded = Math.fround(value)
  return schema === null && Number.isFinite(rounded) ? Number(floatJson(rounded)) : rounded
}

function toNumber(value: unknown, type: string): number {
  const number = typeof value === 'string' && value.trim() === '' ? Number.NaN : Number(value)
  if (Number.isNaN(number) && typeof value === 'string' && value.trim() !== 'NaN')
    throw new DataError(`"${value}" cannot be cast to ${type}: it is not a number`)
  return number
}

/** Returns the integer part of a value. As in Java, an integer that overflows the new type keeps its lowest bits. */
function toInteger(value: unknown, schema: Schema | null, bits: number): bigint {
  if (schema !== null && isDecimal(schema)) return BigInt(String(value).split('.', 1)[0] ?? '')
  if (typeof value === 'string' && !/^[+-]?\d+$/.test(value.trim()))
    throw new DataError(`"${value}" cannot be cast to int${bits}: it is not an integer`)
  const isFloat = schema === null ? !Number.isSafeInteger(value) : schema.type.startsWith('float')
  if (typeof value === 'number' && isFloat) return nearestInteger(value, bits === 64 ? 64 : 32)
  return typeof value === 'string' ? parseInteger(value.trim()) : BigInt(value as number | bigint | boolean)
}

/** Converts a float to an integer, clamping it to the type's range as Java does. */
function nearestInteger(value: number, bits: 32 | 64): bigint {
  const limit = 2n ** BigInt(bits - 1)
  if (Number.isNaN(value)) return 0n
  if (Math.abs(value) >= Number(limit)) return value > 0 ? limit - 1n : -limit
  return BigInt(Math.trunc(value))
}

/** The text of a value, as Java writes it. */
export function toText(value: unknown, schema: Schema | null): string {
  if (typeof value === 'string') return value
  if (value instanceof Uint8Array) return Buffer.from(value).toString('base64')
  if (schema?.name === TIMESTAMP) return new Date(Number(value)).toISOString()
  if (schema?.name === DATE) return new Date(Number(value) * 86_400_000).toISOString().slice(0, 10)
  if (schema?.name === TIME) return new Date(Number(value)).toISOString().slice(11)
  if (typeof value === 'number' && schema?.type === 'float32') return floatJson(value).replaceAll('"', '')
  if (typeof value === 'number' && (schema?.type === 'float64' || !Number.isSafeInteger(value)))
    return doubleJson(value).replaceAll('"', '')
  return String(value)
}
