// Describes a record type independently of any schema language, and renders it in each of them.
import { type Format, json } from '@millrace/client'
import type { SchemaRegistry, SchemaToRegister } from '@millrace/registry'

export const LANGUAGES = ['avro', 'protobuf', 'json-schema', 'json', 'text'] as const
export type Language = (typeof LANGUAGES)[number]

export const SCALARS = ['int', 'long', 'double', 'string', 'bytes'] as const
export const TYPES = [...SCALARS, 'enum', 'record', 'list', 'map'] as const

export interface Field {
  /** Identifies the field in all versions, whatever its name. It is also the field's number in Protobuf. */
  readonly id: number
  name: string
  aliases: string[]
  type: (typeof TYPES)[number]
  isOptional: boolean
  hasDefault: boolean
  /** The symbols of an enum. */
  symbols: string[]
  /** The fields of a record, or of the records in a list or a map. */
  fields: Field[]
  /** Whether the field is one of two alternatives: the branches of an Avro union, or a Protobuf `oneof`. */
  hasAlternative: boolean
}

export interface Shape {
  name: string
  aliases: string[]
  /** A remark that changes the schema's ID, but not its meaning. */
  remark: string
  /** Whether a JSON schema rejects properties that it does not describe. */
  isClosed: boolean
  fields: Field[]
}

export type Data = Record<string, unknown>

/** Returns the schema to register, or null if the language has no schemas. */
export function schemaOf(language: Language, shape: Shape): SchemaToRegister | null {
  if (language === 'avro') {
    const { name, aliases, remark, fields } = shape
    return { type: 'AVRO', schema: { ...avroRecord(name, fields), aliases, 'connect.name': remark } }
  }
  if (language === 'protobuf') {
    const header = `syntax = "proto3"; option java_package = "${shape.remark}";`
    return { type: 'PROTOBUF', schema: `${header} ${protobufMessage(shape.name, shape.fields)}` }
  }
  if (language !== 'json-schema') return null
  return { type: 'JSON', schema: { title: shape.name, description: shape.remark, ...jsonObject(shape.fields, shape) } }
}

export function formatOf(registry: SchemaRegistry, language: Language, shape: Shape): Format<Data> {
  const { type, schema } = schemaOf(language, shape) ?? {}
  if (schema === undefined) return language === 'json' ? json() : TEXT
  if (type === 'AVRO') return registry.avro<Data>({ schema })
  return type === 'JSON' ? registry.json<Data>({ schema }) : registry.protobuf<Data>({ schema })
}

/** Plain text such as `seq=1 amount=20`, in a custom format. */
const TEXT: Format<Data> = {
  encode: (data) =>
    Buffer.from(
      Object.entries(data)
        .map(([name, value]) => `${name}=${String(value)}`)
        .join(' '),
    ),
  decode: (bytes) =>
    Object.fromEntries(
      Buffer.from(bytes)
        .toString()
        .split(' ')
        .map((pair) => pair.split('=')),
    ),
}

function avroRecord(name: string, fields: readonly Field[]): object {
  return { type: 'record', name, fields: fields.map(avroField) }
}

function avroField(field: Field): object {
  const { id, name, aliases, type, symbols, isOptional } = field
  const record = avroRecord(`Part${id}`, field.fields)
  const [plain, empty] = {
    int: ['int', 0],
    long: ['long', 0],
    double: ['double', 0],
    string: ['string', ''],
    bytes: ['bytes', ''],
    enum: [{ type: 'enum', name: `Part${id}`, symbols }, symbols[0]],
    record: [record, null],
    list: [{ type: 'array', items: record }, []],
    map: [{ type: 'map', values: record }, {}],
  }[type]
  const others = field.hasAlternative ? [avroRecord(`Other${id}`, [])] : []
  const fallback = field.hasDefault && { default: isOptional ? null : empty }
  return { name, aliases, type: isOptional ? ['null', plain, ...others] : plain, ...fallback }
}

function protobufMessage(name: string, fields: readonly Field[]): string {
  return `message ${name} { ${fields.map(protobufField).join(' ')} }`
}

function protobufField({ id, name, type, symbols, fields, isOptional, hasAlternative }: Field): string {
  const part = `Part${id}`
  const names = { int: 'int32', long: 'int64', double: 'double', string: 'string', bytes: 'bytes' }
  const plain = { ...names, enum: part, record: part, list: `repeated ${part}`, map: `map<string, ${part}>` }[type]
  const field = `${plain} ${name} = ${id};`
  const label = isOptional && fields.length === 0 ? 'optional ' : ''
  const declared = hasAlternative ? `oneof choice${id} { ${field} bool other${id} = ${1000 + id}; }` : label + field
  if (type === 'enum')
    return `enum ${part} { ${symbols.map((symbol, at) => `${symbol} = ${at};`).join(' ')} } ${declared}`
  return fields.length === 0 ? declared : `${protobufMessage(part, fields)} ${declared}`
}

function jsonObject(fields: readonly Field[], shape: Shape): object {
  return {
    type: 'object',
    properties: Object.fromEntries(fields.map((field) => [field.name, jsonProperty(field, shape)])),
    required: fields.filter(({ isOptional, hasDefault }) => !isOptional && !hasDefault).map(({ name }) => name),
    additionalProperties: !shape.isClosed,
  }
}

function jsonProperty({ type, symbols, fields }: Field, shape: Shape): object {
  const record = jsonObject(fields, shape)
  return {
    int: { type: 'integer', maximum: 2 ** 31 },
    long: { type: 'integer' },
    double: { type: 'number' },
    string: { type: 'string' },
    bytes: { type: 'string' },
    enum: { type: 'string', enum: symbols },
    record,
    list: { type: 'array', items: record },
    map: { type: 'object', additionalProperties: record },
  }[type]
}
