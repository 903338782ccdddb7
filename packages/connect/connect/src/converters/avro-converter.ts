import type { Format } from '@millrace/client'
import type { SchemaRegistry } from '@millrace/registry'
import { framed, type SchemaKey } from '@millrace/registry/internal'
import { type Data, isNull, NOTHING } from '../record.ts'
import { type NullOptions, orDefault, type Schema, structValue } from '../schema.ts'
import { avroFieldNames } from './avro-names.ts'
import { type AvroSchema, toAvroSchema, fromAvroSchema } from './avro-schema.ts'
import { isUnionSchema, findUnionMember, RECURSIVE } from './avro-unions.ts'
import { type Converter } from './converter.ts'
import { parseExactly } from './long-numbers.ts'
import { anyJson } from './json-values.ts'
import { checkFields } from './missing-fields.ts'
import { SchemaCache } from './schema-cache.ts'
import { type ConvertedKey, inferSchema, REGISTRY_CONFIG, type RegistrySettings, SchemaIds } from './schema-ids.ts'

export const AVRO_CONFIG = {
  ...REGISTRY_CONFIG,
  'bytes.with.length': {
    type: 'BOOLEAN',
    default: false,
    doc: 'A value whose whole schema is bytes begins with its length, as earlier releases wrote it.',
  },
} as const

/**
 * Creates a converter that is compatible with Confluent's `AvroConverter`, and keeps its schemas in a schema registry.
 */
export function avroConverter(
  config: RegistrySettings & { readonly 'bytes.with.length': boolean },
  part: ConvertedKey,
): Converter {
  const ids = new SchemaIds(config, part)
  const { registry } = ids
  const register = config['auto.register.schemas']
  const nullOptions = { nullIsDefault: !config['ignore.default.for.nullables'] }
  const formats = new SchemaCache<Format<unknown>>()
  const options = { dates: false, bytesWithLength: config['bytes.with.length'] } as const
  const reading: Format<unknown> = registry.avro(options)
  const schemas = new Map<SchemaKey, Schema>()
  const schemaOf = async (id: SchemaKey): Promise<Schema> => {
    const schema = schemas.get(id) ?? (await fetchSchema(registry, id))
    schemas.set(id, schema)
    return schema
  }
  const newFormat = async (schema: Schema, topic: string): Promise<Format<unknown>> => {
    const avro = toAvroSchema(schema)
    const chosen = await ids.configuredSchema(ids.subject(topic, recordName(avro)))
    // The registry client treats a string as the schema's JSON text, so a primitive type name must be quoted.
    const own = typeof avro === 'string' ? JSON.stringify(avro) : (avro as object)
    if (chosen === null) return registry.avro({ schema: own, register, ...options })
    checkFields(schema, await schemaOf(chosen.id), avroFieldNames)
    return registry.avro({ id: chosen.id, ...options })
  }
  return {
    async encode(topic, data) {
      if (data.schema === null && isNull(data)) return null
      const { schema, value } = data
      const known = schema ?? inferSchema(value) ?? JSON_TEXT
      const format = await formats.load(known, topic, () => newFormat(known, topic))
      await format.prepareEncode?.(value, { topic, part })
      return format.encode(toAvro(known, value, nullOptions), { topic, part })
    },
    async decode(topic, bytes, headers = []): Promise<Data> {
      if (bytes === null) return NOTHING
      await reading.prepareDecode?.(bytes, { topic, part, headers })
      const value = reading.decode(bytes, { topic, part, headers })
      const schema = await schemaOf(framed(bytes, { part, headers }).key)
      return { schema, value: fromAvro(schema, value) }
    },
  }
}

/** Returns an Avro record's full name, for subject naming. Null for types without a name. */
function recordName(avro: AvroSchema): string | null {
  return typeof avro === 'object' && 'name' in avro ? (avro.name ?? null) : null
}

async function fetchSchema(registry: SchemaRegistry, id: SchemaKey): Promise<Schema> {
  const known = new Map<string, Schema>()
  const add = ({ text, references }: Awaited<ReturnType<typeof registry.admin.schemaWithId>>): Schema => {
    for (const { schema } of references) add(schema)
    return fromAvroSchema(
      text.trimStart().startsWith('{') || text.startsWith('[') || text.startsWith('"')
        ? (parseExactly(text) as AvroSchema)
        : text,
      known,
    )
  }
  return add(await registry.admin.schemaWithId(id))
}

const JSON_TEXT: Schema = Object.freeze({ type: 'string', name: 'io.confluent.connect.avro.Json' })

/** Converts a Connect value for avsc. The two representations differ only for maps. */
export function toAvro(schema: Schema, given: unknown, nullOptions: NullOptions): unknown {
  const value = orDefault(schema, given, nullOptions)
  if (value === null || value === undefined) return null
  if (schema === JSON_TEXT) return anyJson(value)
  if (schema.type === 'array')
    return (value as unknown[]).map((element) => toAvro(schema.values as Schema, element, nullOptions))
  if (schema.type === 'struct') {
    const { fields = [] } = schema
    const names = avroFieldNames(fields)
    return Object.fromEntries(
      fields.map(({ name, schema: own }, at) => [
        names[at],
        toAvro(own, (value as Record<string, unknown>)[name], nullOptions),
      ]),
    )
  }
  if (schema.type !== 'map') return value instanceof Uint8Array ? Buffer.from(value) : value
  const entries = value instanceof Map ? [...(value as Map<unknown, unknown>)] : Object.entries(value)
  const converted = entries.map(
    ([key, one]) =>
      [toAvro(schema.keys as Schema, key, nullOptions), toAvro(schema.values as Schema, one, nullOptions)] as const,
  )
  if (schema.keys?.type === 'string' && schema.keys.optional !== true) return Object.fromEntries(converted)
  return converted.map(([key, one]) => ({ key, value: one }))
}

/** Converts a value that avsc has decoded to a Connect value. */
export function fromAvro(schema: Schema, value: unknown): unknown {
  if (value === null || value === undefined) return null
  if (schema.type === 'array') return (value as unknown[]).map((element) => fromAvro(schema.values as Schema, element))
  if (schema.type === 'map') {
    const entries = Array.isArray(value)
      ? (value as { key: unknown; value: unknown }[]).map((entry) => [entry.key, entry.value] as const)
      : Object.entries(value)
    return new Map(
      entries.map(([key, one]) => [fromAvro(schema.keys as Schema, key), fromAvro(schema.values as Schema, one)]),
    )
  }
  if (schema.name === RECURSIVE.name && typeof value === 'object') return anyJson(value)
  if (schema.type !== 'struct') return value
  if (isUnionSchema(schema)) {
    const member = findUnionMember(schema, value)
    return structValue(schema, ({ name, schema: own }) => (name === member.name ? fromAvro(own, member.value) : null))
  }
  return structValue(schema, ({ name, schema: own }) => fromAvro(own, (value as Record<string, unknown>)[name]))
}
