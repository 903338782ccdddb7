import {
  DATE,
  DECIMAL,
  decimalBytes,
  type NullOptions,
  orDefault,
  type Schema,
  TIME,
  TIMESTAMP,
  withoutNegativeScale,
} from '@millrace/connect'
import type { ConvertedType, FieldRepetitionType, ParquetType, SchemaElement } from 'hyparquet'

/** Converts a Connect value for the Parquet writer library. Throws if it does not fit the schema. */
export type ToParquet = (value: unknown) => unknown

/** The default decimal precision, which is the highest that most Parquet readers support. */
const DEFAULT_PRECISION = 38

/** Returns the Parquet schema elements for a field, followed by those of its children. */
export function toSchemaElements(name: string, schema: Schema): readonly SchemaElement[] {
  const repetition_type: FieldRepetitionType = schema.optional === true ? 'OPTIONAL' : 'REQUIRED'
  const own = { name, repetition_type }
  switch (schema.type) {
    case 'struct': {
      const fields = schema.fields ?? []
      if (fields.length === 0) throw new Error(`Parquet cannot store the struct "${name}", which has no fields.`)
      return [
        { ...own, num_children: fields.length },
        ...fields.flatMap((field) => toSchemaElements(field.name, field.schema)),
      ]
    }
    case 'array':
      return [
        { ...own, num_children: 1, converted_type: 'LIST', logical_type: { type: 'LIST' } },
        { name: 'list', repetition_type: 'REPEATED', num_children: 1 },
        ...toSchemaElements('element', schema.values as Schema),
      ]
    case 'map':
      return [
        { ...own, num_children: 1, converted_type: 'MAP', logical_type: { type: 'MAP' } },
        { name: 'key_value', repetition_type: 'REPEATED', num_children: 2 },
        ...toSchemaElements('key', { ...(schema.keys as Schema), optional: false }),
        ...toSchemaElements('value', schema.values as Schema),
      ]
    default:
      return [{ ...own, ...toLeafElement(schema) }]
  }
}

const LEAVES: Readonly<Record<string, { readonly type: ParquetType; readonly converted_type?: ConvertedType }>> = {
  int8: { type: 'INT32', converted_type: 'INT_8' },
  int16: { type: 'INT32', converted_type: 'INT_16' },
  int32: { type: 'INT32' },
  int64: { type: 'INT64' },
  float32: { type: 'FLOAT' },
  float64: { type: 'DOUBLE' },
  boolean: { type: 'BOOLEAN' },
  string: { type: 'BYTE_ARRAY', converted_type: 'UTF8' },
  bytes: { type: 'BYTE_ARRAY' },
}
const LOGICAL: Readonly<Record<string, Partial<SchemaElement>>> = {
  [DATE]: { converted_type: 'DATE' },
  [TIME]: { converted_type: 'TIME_MILLIS' },
  [TIMESTAMP]: {
    converted_type: 'TIMESTAMP_MILLIS',
    logical_type: { type: 'TIMESTAMP', isAdjustedToUTC: true, unit: 'MILLIS' },
  },
}

function toLeafElement(schema: Schema): Partial<SchemaElement> {
  const { type, name = '' } = schema
  if (name === DECIMAL) {
    const precision = decimalPrecision(schema)
    const type_length = Math.ceil((precision * Math.log2(10) + 1) / 8)
    return {
      type: 'FIXED_LEN_BYTE_ARRAY',
      type_length,
      converted_type: 'DECIMAL',
      precision,
      scale: decimalScale(schema),
    }
  }
  return { ...LEAVES[type], ...LOGICAL[name] }
}

/** Returns a decimal's scale. Parquet has no negative scales, so such decimals are written with scale 0. */
function decimalScale({ parameters }: Schema): number {
  return Math.max(Number(parameters?.['scale'] ?? 0), 0)
}

function decimalPrecision(schema: Schema): number {
  return Math.max(
    Number(withoutNegativeScale(schema).parameters?.['connect.decimal.precision'] ?? DEFAULT_PRECISION),
    decimalScale(schema),
    1,
  )
}

export function toParquet(schema: Schema, nullOptions: NullOptions): ToParquet {
  const convert = valueConverter(schema, nullOptions)
  return (value) => {
    const given = orDefault(schema, value, nullOptions)
    if (given !== null) return convert(given)
    if (schema.optional !== true) throw new Error('null, but its schema is not optional')
    return null
  }
}

function valueConverter(schema: Schema, nullOptions: NullOptions): ToParquet {
  if (schema.name === DECIMAL) return decimalConverter(schema)
  switch (schema.type) {
    case 'struct':
      return structConverter(schema, nullOptions)
    case 'array': {
      const item = toParquet(schema.values as Schema, nullOptions)
      return (value) => (Array.isArray(value) ? value.map(item) : mismatch(value, 'array'))
    }
    case 'map': {
      const [key, item] = [
        toParquet({ ...(schema.keys as Schema), optional: false }, nullOptions),
        toParquet(schema.values as Schema, nullOptions),
      ]
      return (value) => {
        const entries = value instanceof Map ? [...(value as Map<unknown, unknown>)] : Object.entries(value as object)
        return entries.map(([name, one]) => ({ key: key(name), value: item(one) }))
      }
    }
    default:
      return SIMPLE[schema.type]
  }
}

function structConverter({ fields = [] }: Schema, nullOptions: NullOptions): ToParquet {
  const parts = fields.map(({ name, schema }) => ({ name, convert: toParquet(schema, nullOptions) }))
  return (value) => {
    if (typeof value !== 'object' || value === null || Array.isArray(value)) throw mismatch(value, 'struct')
    const row: Record<string, unknown> = {}
    for (const { name, convert } of parts)
      try {
        row[name] = convert((value as Record<string, unknown>)[name])
      } catch (error) {
        throw new Error(`field "${name}": ${(error as Error).message}`, { cause: error })
      }
    return row
  }
}

/** Converts decimals to unscaled integers, as the Parquet library expects. */
function decimalConverter(schema: Schema): ToParquet {
  const [scale, precision] = [decimalScale(schema), decimalPrecision(schema)]
  const limit = 10n ** BigInt(precision)
  return (value) => {
    if (typeof value !== 'string') throw mismatch(value, 'decimal')
    const bytes = decimalBytes(value, scale)
    const unscaled = BigInt.asIntN(8 * bytes.length, BigInt(`0x${Buffer.from(bytes).toString('hex')}`))
    if (unscaled >= limit || unscaled <= -limit) throw new Error(`${value} has more than ${precision} digits`)
    return unscaled
  }
}

function integer(bits: number): ToParquet {
  const limit = 2 ** (bits - 1)
  return (value) =>
    Number.isInteger(value) && (value as number) >= -limit && (value as number) < limit
      ? value
      : mismatch(value, `int${bits}`)
}

const SIMPLE: Readonly<Record<Exclude<Schema['type'], 'array' | 'map' | 'struct'>, ToParquet>> = {
  int8: integer(8),
  int16: integer(16),
  int32: integer(32),
  int64: (value) => {
    const long =
      typeof value === 'bigint' || Number.isSafeInteger(value) ? BigInt(value as number) : mismatch(value, 'int64')
    return BigInt.asIntN(64, long) === long ? long : mismatch(value, 'int64')
  },
  float32: (value) => (typeof value === 'number' ? value : mismatch(value, 'float32')),
  float64: (value) => (typeof value === 'number' ? value : mismatch(value, 'float64')),
  boolean: (value) => (typeof value === 'boolean' ? value : mismatch(value, 'boolean')),
  string: (value) => (typeof value === 'string' ? value : mismatch(value, 'string')),
  bytes: (value) => (value instanceof Uint8Array ? value : mismatch(value, 'bytes')),
}

function mismatch(value: unknown, type: string): never {
  throw new Error(`${String(value).slice(0, 100)} (${typeof value}) does not fit the type ${type} of its schema`)
}
