import { protobufJson } from '@millrace/registry/internal'
import type { Enum, Field, Type } from 'protobufjs'
import type { Field as StructField, Schema } from '../schema.ts'
import type { ProtobufConfig } from './protobuf-config.ts'
import { DECIMAL_MESSAGE, ENUM, isWrapper, parseMapKey, messageType, oneofName, TAG, TYPE } from './protobuf-names.ts'
import { LOGICAL_MESSAGES } from './protobuf-times.ts'

/** The Connect schema for a message or field, and the function that converts its values. */
export interface Reader {
  readonly schema: Schema
  readonly read: (value: unknown) => unknown
}

type Parameters = Readonly<Record<string, string>>

/** Creates the reader for a top-level message. It yields a struct, or the plain value of a Google wrapper. */
export function rootReader(type: Type, options: ProtobufConfig): Reader {
  const wrapped = options['wrapper.for.raw.primitives'] ? wrapperReader(type) : null
  return wrapped ?? new MessageReaders(options).message(type)
}

/** Returns a reader that unwraps a Google wrapper message, or null for any other message. */
function wrapperReader(type: Type): Reader | null {
  const value = type.fields['value']
  if (!isWrapper(type.fullName) || value === undefined) return null
  const { schema, read } = scalarReader(value.type, {})
  return {
    schema: Object.freeze({ type: schema.type }),
    read: (message) => read((message as { readonly value: unknown }).value),
  }
}

class MessageReaders {
  private readonly options: ProtobufConfig
  /** The messages that enclose the current one, to detect recursion. */
  private readonly enclosing: Type[] = []
  private readonly known = new Map<Type, Reader>()

  constructor(options: ProtobufConfig) {
    this.options = options
  }

  message(type: Type): Reader {
    const known = this.known.get(type)
    if (known !== undefined) return known
    this.enclosing.push(type)
    const parts = [...this.oneofs(type), ...this.fields(type)]
    this.enclosing.pop()
    const fields = parts.map(({ name, reader }): StructField => ({ name, schema: reader.schema }))
    const reader: Reader = {
      schema: Object.freeze({ type: 'struct', name: this.schemaName(type), fields }),
      read: (message) => Object.fromEntries(parts.map(({ name, reader }) => [name, reader.read(message)])),
    }
    this.known.set(type, reader)
    return reader
  }

  private schemaName({ name, fullName }: Type | Enum): string {
    return this.options['enhanced.protobuf.schema.support'] ? fullName.slice(1) : name
  }

  private fields(type: Type): readonly FieldReader[] {
    return type.fieldsArray
      .filter((field) => this.options['flatten.unions'] || !isInOneof(field))
      .map((field) => ({ name: field.name, reader: this.field(field) }))
  }

  private oneofs(type: Type): readonly FieldReader[] {
    if (this.options['flatten.unions']) return []
    return type.oneofsArray
      .filter((oneof) => !oneof.isProto3Optional)
      .map(({ name, fieldsArray }, at) => {
        const members = fieldsArray.map((field) => ({ name: field.name, reader: this.field(field) }))
        const fields = members.map((member): StructField => ({ name: member.name, schema: member.reader.schema }))
        const full = this.options['enhanced.protobuf.schema.support'] ? `${type.fullName.slice(1)}.${name}` : name
        const schema: Schema = Object.freeze({ type: 'struct', name: oneofName(full), fields, optional: true })
        const read = (message: unknown): unknown => {
          if (!members.some((member) => Object.hasOwn(message as object, member.name))) return null
          return Object.fromEntries(members.map((member) => [member.name, member.reader.read(message)]))
        }
        return { name: this.options['generate.index.for.unions'] ? `${name}_${at}` : name, reader: { schema, read } }
      })
  }

  private field(field: Field): Reader {
    const { schema, read } = this.value(field)
    const { name } = field
    const isOptional = this.isOptional(field)
    const whole = Object.freeze({
      ...schema,
      ...(isOptional && { optional: true }),
      parameters: { ...schema.parameters, [TAG]: String(field.id) },
    })
    const isNullable = this.isNullable(field)
    return {
      schema: whole,
      read: (message) => {
        if (isNullable && !Object.hasOwn(message as object, name)) return null
        return read((message as Readonly<Record<string, unknown>>)[name])
      },
    }
  }

  /** Whether an absent field is read as null, rather than as its type's default value. */
  private isNullable(field: Field): boolean {
    if (field.repeated || field.map) return false
    if (messageType(field) !== null || isInOneof(field)) return true
    const isProto2 = field.partOf === null || field.partOf === undefined
    return field.hasPresence && (!isProto2 || this.options['optional.for.proto2'])
  }

  /**
   * Whether a field's Connect schema is optional. By default, it is optional unless the field is declared `required`.
   * With `optionalForNullables` or `wrapperForNullables`, the field must also be nullable.
   */
  private isOptional(field: Field): boolean {
    if (field.required) return false
    const { options } = this
    return this.isNullable(field) || (options['optional.for.nullables'] !== true && !options['wrapper.for.nullables'])
  }

  private value(field: Field): Reader {
    const entry = mapEntryFields(field)
    if (entry !== null) return this.entries(field, entry)
    if (field.map) return this.map(field)
    const one = this.element(field)
    if (!field.repeated) return one
    const values = Object.freeze({ ...one.schema, optional: true })
    return {
      schema: { type: 'array', values },
      read: (list) => (list as readonly unknown[]).map((value) => one.read(value)),
    }
  }

  private element(field: Field): Reader {
    const { type, resolvedType } = field
    const params = fieldParams(field)
    if (resolvedType === null) return scalarReader(type, params)
    if (!('fieldsArray' in resolvedType)) return this.enum(resolvedType)
    const logical = LOGICAL_MESSAGES[resolvedType.fullName]
    if (logical !== undefined) {
      const parameters = resolvedType.fullName === DECIMAL_MESSAGE ? { parameters: decimalParameters(params) } : {}
      return { schema: { ...logical.schema, ...parameters }, read: (message) => logical.read(message as never) }
    }
    // Recursive messages, including some of Google's well-known types, become JSON strings, because Connect schemas
    // cannot be recursive.
    const json = protobufJson[resolvedType.fullName]
    if (json !== undefined) return { schema: { type: 'string' }, read: (message) => JSON.stringify(json.read(message)) }
    if (this.enclosing.includes(resolvedType))
      return {
        schema: { type: 'string' },
        read: (message) => JSON.stringify(resolvedType.toObject(message as never, AS_JSON)),
      }
    const wrapped = this.options['wrapper.for.nullables'] ? wrapperReader(resolvedType) : null
    return wrapped ?? this.message(resolvedType)
  }

  private enum(type: Enum): Reader {
    const name = this.schemaName(type)
    const symbols = Object.entries(type.values).map(([symbol, number]) => [`${ENUM}.${symbol}`, String(number)])
    const parameters = { [ENUM]: name, ...(Object.fromEntries(symbols) as Parameters) }
    if (this.options['int.for.enums']) return { schema: { type: 'int32', name, parameters }, read: (number) => number }
    // An unknown enum number comes from a newer schema. Return the number as a string.
    const read = (number: unknown): unknown => type.valuesById[number as number] ?? String(number)
    return { schema: { type: 'string', name, parameters }, read }
  }

  /** Reads a map that is encoded as a list of key-value messages, which is how converters write maps. */
  private entries(field: Field, { key, value }: Entry): Reader {
    const [keys, values] = [this.field(key), this.field(value)]
    return {
      schema: { type: 'map', name: this.mapName(field), keys: keys.schema, values: values.schema },
      read: (list) => new Map((list as readonly object[]).map((entry) => [keys.read(entry), values.read(entry)])),
    }
  }

  private map(field: Field): Reader {
    const { keyType } = field as Field & { readonly keyType: string }
    const one = this.element(field)
    const tagged = ({ schema }: Reader, tag: string): Schema =>
      Object.freeze({ ...schema, optional: true, parameters: { ...schema.parameters, [TAG]: tag } })
    const keys = scalarReader(keyType, {})
    return {
      schema: { type: 'map', name: this.mapName(field), keys: tagged(keys, '1'), values: tagged(one, '2') },
      read: (map) =>
        new Map(Object.entries(map as object).map(([name, value]) => [parseMapKey(keyType, name), one.read(value)])),
    }
  }

  /** Returns a map's schema name, derived from its entry message's name without the `Entry` suffix. */
  private mapName(field: Field): string {
    const entry =
      field.resolvedType !== null && !field.map ? field.resolvedType.name.replace(/Entry\d*$/, '') : field.name
    const name = entry.replaceAll(/(?<=[a-z\d])[A-Z]/g, '_$&').toLowerCase()
    return this.options['enhanced.protobuf.schema.support']
      ? `${(field.parent as Type).fullName.slice(1)}.${name}`
      : name
  }
}

/** Options for protobufjs's `toObject`. `json` turns NaN and the infinities into strings instead of null. */
const AS_JSON = { longs: String, enums: String, bytes: String, json: true }

interface FieldReader {
  readonly name: string
  readonly reader: Reader
}

interface Entry {
  readonly key: Field
  readonly value: Field
}

function isInOneof({ partOf }: Field): boolean {
  return partOf !== null && partOf !== undefined && !partOf.isProto3Optional
}

/** Returns the key and value fields if a repeated message field represents a map, and otherwise null. */
function mapEntryFields(field: Field): Entry | null {
  const message = messageType(field)
  if (!field.repeated || field.map || message === null) return null
  const { key, value } = message.fields
  // Strip the number that the converter appends when two maps in one scope have the same name.
  const name = message.name.replace(/\d+$/, '')
  const isEntry = name.endsWith('Entry') && message.lookup(name) !== null && message.fieldsArray.length === 2
  return isEntry && key?.id === 1 && value?.id === 2 ? { key, value } : null
}

interface FieldMeta {
  readonly params?: Param | readonly Param[]
}

interface Param {
  readonly key?: string
  readonly value?: string
}

/** The parameters in the option `confluent.field_meta`. */
function fieldParams(field: Field): Parameters {
  const options = (field.parsedOptions ?? []) as readonly Readonly<Record<string, FieldMeta>>[]
  const params = options.flatMap((option) => option['(confluent.field_meta)']?.params ?? [])
  return Object.fromEntries((params as readonly Param[]).map(({ key = '', value = '' }) => [key, value]))
}

function decimalParameters({ precision, scale = '0' }: Parameters): Parameters {
  return { scale, ...(precision !== undefined && { 'connect.decimal.precision': precision }) }
}

const SCALARS: Readonly<Record<string, Schema['type']>> = {
  int32: 'int32',
  sint32: 'int32',
  sfixed32: 'int32',
  uint32: 'int64',
  fixed32: 'int64',
  int64: 'int64',
  sint64: 'int64',
  sfixed64: 'int64',
  uint64: 'int64',
  fixed64: 'int64',
  float: 'float32',
  double: 'float64',
  bool: 'boolean',
  string: 'string',
  bytes: 'bytes',
}
/** The default Protobuf type that a converter writes for each Connect type. */
const USUAL = new Set(['int32', 'int64', 'float', 'double', 'bool', 'string', 'bytes'])

function scalarReader(type: string, params: Parameters): Reader {
  const own = params['connect.type']
  const schema: Schema = {
    type: own === 'int8' || own === 'int16' ? own : (SCALARS[type] as Schema['type']),
    ...(!USUAL.has(type) && { parameters: { [TYPE]: type } }),
  }
  if (type.endsWith('64')) return { schema, read: (value) => fromLong(value as Long | number) }
  if (type === 'bytes') return { schema, read: (value) => Buffer.from(value as Uint8Array) }
  return { schema, read: (value) => value }
}

interface Long {
  readonly low: number
  readonly high: number
}

/** Converts a `Long` to a number if that is exact, and otherwise to a bigint. */
function fromLong(value: Long | number): number | bigint {
  if (typeof value === 'number') return value
  const number = value.high * 2 ** 32 + (value.low >>> 0)
  if (Number.isSafeInteger(number)) return number
  return BigInt.asIntN(64, (BigInt(value.high) << 32n) | BigInt(value.low >>> 0))
}
