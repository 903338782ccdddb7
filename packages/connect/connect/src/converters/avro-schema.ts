import { getOrInsert } from '@millrace/base'
import { hasValidDefault, InvalidSchema, type KnownTypes, parseToWrite, parseType } from '@millrace/schema-model'
import { isDeepStrictEqual } from 'node:util'
import {
  DATE,
  DECIMAL,
  type Field,
  OPTIONAL_STRING,
  orDefault,
  type Schema,
  type SchemaType,
  TIME,
  TIMESTAMP,
} from '../schema.ts'
import { withDefault } from './avro-defaults.ts'
import { defaultMark, withLegacyDefault } from './avro-legacy-defaults.ts'
import { avroFieldNames, avroTypeName } from './avro-names.ts'
import { isUnionSchema, RECURSIVE, unionSchema } from './avro-unions.ts'
import { DataError } from './data-error.ts'
import { withoutNegativeScale } from './decimal.ts'
import { LongNumber } from './long-numbers.ts'
import { encodeValue } from './json-values.ts'

/** An Avro schema in JSON form, with the `connect.…` properties of Confluent's converter. */
export type AvroSchema = string | readonly AvroSchema[] | AvroType

export interface AvroType {
  readonly type: AvroSchema
  readonly name?: string
  readonly namespace?: string
  readonly fields?: readonly {
    readonly name: string
    readonly type: AvroSchema
    readonly default?: unknown
    readonly doc?: string
  }[]
  readonly items?: AvroSchema
  readonly values?: AvroSchema
  readonly symbols?: readonly string[]
  readonly logicalType?: string
  readonly scale?: number
  readonly doc?: string
  readonly 'connect.type'?: SchemaType
  readonly 'connect.name'?: string
  readonly 'connect.version'?: number
  readonly 'connect.doc'?: string
  readonly 'connect.parameters'?: Readonly<Record<string, string>>
}

const TO_AVRO = {
  int8: 'int',
  int16: 'int',
  int32: 'int',
  int64: 'long',
  float32: 'float',
  float64: 'double',
  boolean: 'boolean',
  string: 'string',
  bytes: 'bytes',
} as const
const FROM_AVRO: Readonly<Record<string, SchemaType>> = {
  int: 'int32',
  long: 'int64',
  float: 'float32',
  double: 'float64',
  boolean: 'boolean',
  string: 'string',
  bytes: 'bytes',
}
const LOGICAL: Readonly<Record<string, string>> = {
  [DECIMAL]: 'decimal',
  [DATE]: 'date',
  [TIME]: 'time-millis',
  [TIMESTAMP]: 'timestamp-millis',
}
/** The precision of a decimal, unless its column needs more digits. */
const DEFAULT_PRECISION = 64
const DEFAULT_RECORD_NAME = 'io.confluent.connect.avro.ConnectDefault'
/** The record type for map entries with non-string keys, which Avro's own maps do not support. */
const MAP_ENTRY = 'io.confluent.connect.avro.MapEntry'

interface NamingContext {
  readonly fields: (fields: readonly Field[]) => readonly string[]
  readonly type: (name: string) => string
  /** The record types already defined in the schema, by full name. */
  readonly used: Map<string, Schema>
  /** The counters for numbering anonymous types: the last number used for each base name. */
  readonly nameless: Map<string, number>
  /** The namespace that encloses the current type. */
  readonly namespace: string
}

const VALID = { fields: avroFieldNames, type: avroTypeName }
const OWN: typeof VALID = { fields: (fields) => fields.map(({ name }) => name), type: (name) => name }

/**
 * Converts a Connect schema to an Avro schema. `keepsNames` preserves names that are invalid in Avro. Use it if the
 * Avro schema is only metadata for a file in another format, such as Parquet.
 */
export function toAvroSchema(schema: Schema, { keepsNames = false } = {}): AvroSchema {
  return optionalAvro(schema, { ...(keepsNames ? OWN : VALID), used: new Map(), nameless: new Map(), namespace: '' })
}

function optionalAvro(schema: Schema, names: NamingContext): AvroSchema {
  const avro = plainAvro(schema, names)
  return schema.optional === true ? ['null', avro] : avro
}

function plainAvro(schema: Schema, names: NamingContext): AvroSchema {
  if (isUnionSchema(schema)) {
    // Write a struct that represents a union as an anonymous record. Its name is dropped for two reasons. All union
    // structs have the same name, but Avro record names must be unique. Also, readers would mistake a record with that
    // name for a real Avro union.
    const { name: _, ...struct } = schema
    return plainAvro(struct, names)
  }
  const { type, name, version, doc, parameters } = withoutNegativeScale(schema)
  const more = {
    ...((type === 'int8' || type === 'int16') && { 'connect.type': type }),
    ...(version !== undefined && { 'connect.version': version }),
    ...(doc !== undefined && { 'connect.doc': doc }),
    ...(parameters !== undefined && { 'connect.parameters': parameters }),
    ...(name !== undefined && { 'connect.name': name }),
    ...(name !== undefined && LOGICAL[name] !== undefined && { logicalType: LOGICAL[name] }),
    ...(name === DECIMAL && {
      scale: Number(parameters?.['scale'] ?? 0),
      precision: Math.max(Number(parameters?.['connect.decimal.precision'] ?? 0), DEFAULT_PRECISION),
    }),
  }
  if (type === 'struct') return toAvroRecord(schema, more, names)
  if (type === 'array') return { type: 'array', items: optionalAvro(schema.values as Schema, names), ...more }
  if (type === 'map') return toAvroMap(schema, more, names)
  return Object.keys(more).length === 0 ? TO_AVRO[type] : { type: TO_AVRO[type], ...more }
}

function toAvroRecord(schema: Schema, more: object, names: NamingContext): AvroSchema {
  const name = recordName(schema, names)
  const full = fullName(name, names.namespace)
  // A type that is already defined is referenced by name.
  if (names.used.has(full)) return name
  names.used.set(full, schema)
  const inner = { ...names, namespace: namespace(full) }
  const { fields = [] } = schema
  const own = names.fields(fields)
  const avro = fields.map((field, at) => ({ name: own[at] as string, ...fieldType(field.schema, inner) }))
  return { type: 'record', name, fields: avro, ...more }
}

/**
 * Chooses the Avro record name for a struct. Structs with the same name and fields share one record type. If a struct
 * with different fields already has the name, a number is appended, starting at 2, as Confluent's converter does for
 * anonymous types.
 */
function recordName(schema: Schema, names: NamingContext): string {
  const given = names.type(schema.name ?? DEFAULT_RECORD_NAME)
  if (given === DEFAULT_RECORD_NAME || given === MAP_ENTRY) return uniqueName(given, names)
  for (let count = PRIMITIVE_NAME.test(given) ? 2 : 1; ; count++) {
    const name = count === 1 ? given : `${given}${count}`
    const other = names.used.get(fullName(name, names.namespace))
    if (other === undefined || other.fields === schema.fields || isDeepStrictEqual(layout(other), layout(schema)))
      return name
  }
}

/** Returns an unused record name, because anonymous types never share a record. */
function uniqueName(name: string, { used, nameless }: NamingContext): string {
  let count = (nameless.get(name) ?? 0) + 1
  while (used.has(count === 1 ? name : `${name}${count}`)) count++
  nameless.set(name, count)
  return count === 1 ? name : `${name}${count}`
}

const PRIMITIVE_NAME = /^(?:null|boolean|int|long|float|double|bytes|string)$/

/** Returns the parts of a schema that affect how its values are encoded. */
function layout({ type, name, parameters, fields, keys, values }: Schema): unknown {
  const part = (schema?: Schema): unknown =>
    schema && [layout(schema), schema.optional === true, schema.default ?? null]
  return [
    type,
    name,
    parameters?.['scale'],
    fields?.map((field) => [field.name, part(field.schema)]),
    part(keys),
    part(values),
  ]
}

function namespace(full: string): string {
  return full.replace(/\.?[^.]*$/, '')
}

function isFreeName(name: string | undefined, of: string): boolean {
  return name?.startsWith(of) === true && /^\d*$/.test(name.slice(of.length))
}

function fieldType(schema: Schema, names: NamingContext): { readonly type: AvroSchema; readonly default?: unknown } {
  const { default: given, optional } = schema
  // Omit the default of a struct that represents a union. Each of its fields has the Avro type `["null", …]`, for which
  // null is the only valid default.
  if (given === undefined || given === null || isUnionSchema(schema))
    return { type: optionalAvro(schema, names), ...(optional === true && { default: null }) }
  // Put null last, because Avro requires the default to match a union's first type.
  const avro = plainAvro(schema, names)
  const json = defaultJson(schema, given, names)
  return { type: optional === true ? [avro, 'null'] : avro, default: json, ...defaultMark(schema, json) }
}

/** Converts a default to Avro's JSON form, in which bytes at any depth are strings with one character per byte. */
function defaultJson(schema: Schema, value: unknown, names: NamingContext): unknown {
  if (value === null || value === undefined) return null
  const { type, fields = [], keys, values } = schema
  const part = (own: Schema | undefined, item: unknown): unknown => defaultJson(own as Schema, item, names)
  if (type === 'array') return (value as unknown[]).map((item) => part(values, item))
  if (type === 'struct') {
    const [avroNames, struct] = [names.fields(fields), value as Record<string, unknown>]
    return Object.fromEntries(
      fields.map(({ name, schema: own }, at) => [avroNames[at], part(own, orDefault(own, struct[name], KEEP_NULL))]),
    )
  }
  if (type === 'map') {
    const entries = value instanceof Map ? [...(value as Map<unknown, unknown>)] : Object.entries(value)
    if (keys?.type === 'string' && keys.optional !== true)
      return Object.fromEntries(entries.map(([key, one]) => [key, part(values, one)]))
    return entries.map(([key, one]) => ({ key: part(keys, key), value: part(values, one) }))
  }
  const json = parseToWrite(encodeValue(withoutNegativeScale(schema), value))
  return type === 'bytes' ? Buffer.from(json as string, 'base64').toString('latin1') : json
}

const KEEP_NULL = { nullIsDefault: false }

function toAvroMap({ keys, values }: Schema, more: object, names: NamingContext): AvroSchema {
  const [key, value] = [keys as Schema, values as Schema]
  if (key.type === 'string' && key.optional !== true)
    return { type: 'map', values: optionalAvro(value, names), ...more }
  const fields = [
    { name: 'key', schema: key },
    { name: 'value', schema: value },
  ]
  return {
    type: 'array',
    items: toAvroRecord({ type: 'struct', name: MAP_ENTRY, fields }, { 'connect.internal.type': 'MapEntry' }, names),
    ...more,
  }
}

/** The named types that were seen, by their full names. */
interface NamedTypes {
  readonly schemas: Map<string, Schema>
  readonly parsed: KnownTypes
}

/**
 * Caches the parsed Avro types for each `known` map passed to `fromAvroSchema`. A schema and its references share one
 * map.
 */
const parsedTypes = new WeakMap<object, KnownTypes>()

/**
 * Converts an Avro schema to a Connect schema. `known` holds the named types seen so far, by full name, and `namespace`
 * is the enclosing namespace.
 */
export function fromAvroSchema(avro: AvroSchema, known = new Map<string, Schema>(), namespace = ''): Schema {
  const parsed = getOrInsert(parsedTypes, known, () => new Map<string, never>())
  const text = JSON.stringify(avro, (_, part: unknown) => (part instanceof LongNumber ? parseToWrite(part.text) : part))
  try {
    parseType(parseToWrite(text), parsed)
  } catch (error) {
    // Tolerate an invalid schema, because schemas stored in Parquet files can have names that Avro forbids. Parsing
    // serves only to validate defaults. The defaults in those files need no validation, because they came from a
    // Connect schema.
    if (!(error instanceof InvalidSchema)) throw error
  }
  return connectSchema(avro, { schemas: known, parsed }, namespace)
}

function connectSchema(avro: AvroSchema, known: NamedTypes, namespace: string): Schema {
  if (typeof avro === 'string') return namedSchema(avro, known, namespace)
  if (!isUnion(avro)) return Object.freeze({ ...schemaOfType(avro, known, namespace), ...readMetadata(avro) })
  const branches = avro.filter((branch) => branch !== 'null')
  const [only] = branches
  if (branches.length === 1 && only !== undefined)
    return Object.freeze({ ...connectSchema(only, known, namespace), optional: true })
  const names = branches.map((branch) => typeName(branch, namespace))
  const types = branches.map((branch) => connectSchema(branch, known, namespace))
  return unionSchema(types, names, branches.length < avro.length)
}

/** Returns a type's name, such as `long` or `array`. Records, enums and fixed types have their full name. */
function typeName(avro: AvroSchema, namespace: string): string {
  if (typeof avro === 'string')
    return PRIMITIVE_NAME.test(avro) || avro === 'array' || avro === 'map' ? avro : fullName(avro, namespace)
  const { name, type, namespace: own = namespace } = avro as AvroType
  return name === undefined ? typeName(type, namespace) : fullName(name, own)
}

function isUnion(avro: AvroSchema): avro is readonly AvroSchema[] {
  return Array.isArray(avro)
}

function namedSchema(name: string, known: NamedTypes, namespace: string): Schema {
  if (name === 'null') return OPTIONAL_STRING
  const type = Object.hasOwn(FROM_AVRO, name) ? FROM_AVRO[name] : undefined
  const schema =
    type === undefined
      ? (known.schemas.get(fullName(name, namespace)) ?? known.schemas.get(name))
      : Object.freeze({ type })
  if (schema === undefined) throw new DataError(`Avro's type "${name}" is unknown`)
  return schema
}

/** Qualifies a name with the enclosing namespace, unless it already contains a dot. */
function fullName(name: string, namespace: string): string {
  return namespace === '' || name.includes('.') ? name : `${namespace}.${name}`
}

/** Returns a type's declared name and namespace, without inheriting the enclosing namespace. */
function ownName({ name, namespace = '' }: AvroType): string | undefined {
  return name === undefined ? undefined : fullName(name, namespace)
}

function schemaOfType(avro: AvroType, known: NamedTypes, namespace: string): Schema {
  const { type, logicalType, items, values } = avro
  if (typeof type !== 'string') return connectSchema(type, known, namespace)
  const name = ownName(avro)
  const full = fullName(name ?? DEFAULT_RECORD_NAME, avro.namespace ?? namespace)
  if (type === 'record' || type === 'error') return recordSchema(avro, full, known)
  if (type === 'array') return listSchema(connectSchema(items as AvroSchema, known, namespace))
  if (type === 'map')
    return { type: 'map', keys: { type: 'string' }, values: connectSchema(values as AvroSchema, known, namespace) }
  if (type === 'enum' || type === 'fixed') {
    const schema: Schema =
      type === 'enum'
        ? { type: 'string', parameters: { 'io.confluent.connect.avro.Enum': name ?? '' } }
        : bytesSchema(avro)
    known.schemas.set(full, schema)
    return schema
  }
  if (type === 'bytes') return bytesSchema(avro)
  // Ignore a logical type that does not match its underlying type.
  const logical = Object.keys(LOGICAL).find(
    (candidate) => candidate !== DECIMAL && LOGICAL[candidate] === logicalType && /^(?:int|long)$/.test(type),
  )
  return { ...namedSchema(type, known, namespace), ...(logical !== undefined && { name: logical, version: 1 }) }
}

function bytesSchema({ logicalType, scale = 0 }: AvroType): Schema {
  if (logicalType !== 'decimal') return { type: 'bytes' }
  return { type: 'bytes', name: DECIMAL, version: 1, parameters: { scale: String(scale) } }
}

/** Returns the schema for an Avro array. An array of map entry records becomes a map. */
function listSchema(item: Schema): Schema {
  const [keys, values] = item.fields ?? []
  if (!isFreeName(item.name, MAP_ENTRY) || keys === undefined || values === undefined)
    return { type: 'array', values: item }
  return { type: 'map', keys: keys.schema, values: values.schema }
}

function recordSchema(avro: AvroType, full: string, known: NamedTypes): Schema {
  const { fields = [] } = avro
  // Use the full name to recognize the record names that converters generate. The declared name is not enough, because
  // a registry omits a nested type's namespace if it equals the enclosing namespace.
  const name =
    isFreeName(full, DEFAULT_RECORD_NAME) || isFreeName(full, MAP_ENTRY) ? full : (ownName(avro) ?? DEFAULT_RECORD_NAME)
  const enclosingNamespace = namespace(full)
  const isFromConverter = 'connect.name' in avro || isFreeName(full, DEFAULT_RECORD_NAME)
  const record = known.parsed.get(full)
  const parsed = record !== undefined && 'fields' in record ? record.fields : []
  const withoutDefault = new Set(parsed.filter((field) => !hasValidDefault(field)).map((field) => field.name))
  known.schemas.set(full, RECURSIVE)
  const schema: Schema = {
    type: 'struct',
    ...(!isFreeName(name, DEFAULT_RECORD_NAME) && { name }),
    fields: fields.map((field): Field => {
      const own = connectSchema(field.type, known, enclosingNamespace)
      const legacy = isFromConverter ? withLegacyDefault(own, field) : null
      return {
        name: field.name,
        schema: legacy ?? (withoutDefault.has(field.name) ? own : withDefault(own, field.default)),
      }
    }),
    ...readMetadata(avro),
  }
  known.schemas.set(full, schema)
  return schema
}

function readMetadata(avro: AvroType): Partial<Schema> {
  const {
    'connect.type': type,
    'connect.name': name,
    'connect.version': version,
    'connect.doc': doc,
    'connect.parameters': parameters,
  } = avro
  return {
    ...(type !== undefined && { type }),
    ...(name !== undefined && !isFreeName(name, DEFAULT_RECORD_NAME) && { name }),
    ...(version !== undefined && { version }),
    ...(doc !== undefined && { doc }),
    ...(parameters !== undefined && { parameters }),
  }
}
