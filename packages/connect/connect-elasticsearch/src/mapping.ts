import { DATE, DECIMAL, type Schema, TIME, TIMESTAMP } from '@millrace/connect'

/** The type of a field in an index, in the format of the mapping API. */
export interface FieldMapping {
  readonly type?: string
  /** The fields of an object. */
  readonly properties?: Properties
  /** Multi-fields, which index the same value as another type, such as `name.keyword` for `name`. */
  readonly fields?: Properties
  readonly ignore_above?: number
}

export type Properties = Readonly<Record<string, FieldMapping>>

const TEXT: FieldMapping = { type: 'text', fields: { keyword: { type: 'keyword', ignore_above: 256 } } }

const LOGICAL: Readonly<Record<string, string>> = {
  [DECIMAL]: 'double',
  [DATE]: 'date',
  [TIME]: 'date',
  [TIMESTAMP]: 'date',
  'io.debezium.data.VariableScaleDecimal': 'double',
  'io.debezium.time.Date': 'date',
  'io.debezium.time.Timestamp': 'date',
  'io.debezium.time.MicroTimestamp': 'date',
  'io.debezium.time.NanoTimestamp': 'date',
  'io.debezium.time.ZonedTimestamp': 'date',
  'io.debezium.time.IsoTimestamp': 'date',
}

const SIMPLE: Readonly<Record<Exclude<Schema['type'], 'array' | 'map' | 'struct'>, FieldMapping>> = {
  int8: { type: 'byte' },
  int16: { type: 'short' },
  int32: { type: 'integer' },
  int64: { type: 'long' },
  float32: { type: 'float' },
  float64: { type: 'double' },
  boolean: { type: 'boolean' },
  string: TEXT,
  bytes: { type: 'binary' },
}

/** Returns the mappings for the fields of a struct. */
export function toProperties({ fields = [] }: Schema, compactMaps: boolean): Properties {
  return Object.fromEntries(fields.map(({ name, schema }) => [name, toMapping(schema, compactMaps)]))
}

function toMapping(schema: Schema, compactMaps: boolean): FieldMapping {
  const logical = LOGICAL[schema.name ?? '']
  if (logical !== undefined) return { type: logical }
  const { type, keys, values } = schema
  switch (type) {
    case 'array':
      return toMapping(values as Schema, compactMaps)
    case 'map': {
      // The server maps the fields of an object with arbitrary keys dynamically.
      if (compactMaps && keys?.type === 'string') return { type: 'object' }
      const entry = { key: keys as Schema, value: values as Schema }
      return {
        properties: Object.fromEntries(Object.entries(entry).map(([name, one]) => [name, toMapping(one, compactMaps)])),
      }
    }
    case 'struct':
      return { properties: toProperties(schema, compactMaps) }
    default:
      return SIMPLE[type]
  }
}

/** Returns the wanted fields that the index lacks. Existing fields keep their types. */
export function missingProperties(existing: Properties, wanted: Properties): Properties {
  return Object.fromEntries(
    Object.entries(wanted).flatMap(([name, field]): [string, FieldMapping][] => {
      const known = existing[name]
      if (known === undefined) return [[name, field]]
      if (field.properties === undefined || known.properties === undefined) return []
      const properties = missingProperties(known.properties, field.properties)
      return Object.keys(properties).length === 0 ? [] : [[name, { properties }]]
    }),
  )
}

/** Merges added fields into the existing fields of an index. */
export function mergeProperties(existing: Properties, added: Properties): Properties {
  const entries = Object.entries(added).map(([name, field]) => {
    const known = existing[name]
    const isObject = known?.properties !== undefined && field.properties !== undefined
    return [
      name,
      isObject ? { ...known, properties: mergeProperties(known.properties, field.properties) } : field,
    ] as const
  })
  return { ...existing, ...(Object.fromEntries(entries) as Properties) }
}
