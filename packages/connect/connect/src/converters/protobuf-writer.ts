import type { Field, Type } from 'protobufjs'
import { type NullOptions, orDefault, type Schema } from '../schema.ts'
import { DataError, withFieldName, describeValue } from './data-error.ts'
import { isDecimal } from './decimal.ts'
import { isWrapper, mapKeyText, messageType } from './protobuf-names.ts'
import { type Member, messageMembers } from './protobuf-schema.ts'
import { LOGICAL_MESSAGES } from './protobuf-times.ts'

export interface WriteOptions extends NullOptions {
  /** Whether a null list element becomes its type's zero value, instead of failing the record. */
  readonly zeroForNullElements: boolean
  /** Whether a null becomes the zero value of a field that cannot be absent, instead of failing the record. */
  readonly zeroForNulls: boolean
}

/** Converts a Connect value to the form that protobufjs encodes. */
type Write = (value: unknown) => unknown

/**
 * Creates a writer that converts structs to a message type. The writer throws if a struct has a non-null value in a
 * field that the message type lacks.
 */
export function messageWriter(schema: Schema, type: Type, nullOptions: WriteOptions): (value: unknown) => object {
  const members = messageMembers(schema).map((member) => {
    // In a change event, only the nulls of the new row are values. Elsewhere they mean that nothing is known.
    const { name = '' } = schema
    const isUnknown = name.startsWith('io.debezium.') || (name.endsWith('.Envelope') && member.name !== 'after')
    const options = isUnknown ? { ...nullOptions, zeroForNulls: true } : nullOptions
    const problem = options.zeroForNulls ? null : nullProblem(type.fields[member.name], options)
    return { ...member, problem, write: memberWriter(member, type, options) }
  })
  return (value) => {
    if (typeof value !== 'object' || value === null || Array.isArray(value) || value instanceof Uint8Array)
      throw new DataError(`${describeValue(value)} is not a struct`)
    const message: Record<string, unknown> = {}
    for (const { name, schema: own, oneof, path, problem, write } of members) {
      const part = orDefault(own, valueAt(value, path), nullOptions)
      try {
        if (part !== null) message[name] = write(part)
        else if (own.optional !== true && oneof === null) throw new DataError('null, but its schema is not optional')
        else if (problem !== null) throw new DataError(problem)
      } catch (error) {
        throw withFieldName(path.join('.'), error)
      }
    }
    return message
  }
}

/** Returns why a field cannot hold a null, or null if it can. */
function nullProblem(field: Field | undefined, { zeroForNullElements }: WriteOptions): string | null {
  if (field?.repeated === true || field?.map === true)
    return zeroForNullElements
      ? null
      : 'Protobuf has no null list or map. Use another converter, or set zero.for.null.elements=true on this one to write an empty one.'
  if (field === undefined || field.hasPresence || messageType(field) !== null) return null
  return 'null, but the registered field is not optional. Set optional.for.nullables=true on the converter, or false to write 0, false or an empty value.'
}

function valueAt(struct: object, path: readonly string[]): unknown {
  let part: unknown = struct
  for (const name of path) part = (part as Record<string, unknown> | null | undefined)?.[name]
  return part
}

function memberWriter({ name, schema }: Member, type: Type, nullOptions: WriteOptions): Write {
  const field = type.fields[name]
  if (field !== undefined) return valueWriter(schema, field, nullOptions)
  return () => {
    throw new DataError(`the registered schema has no field "${name}" in ${type.fullName.slice(1)}`)
  }
}

function valueWriter(schema: Schema, field: Field, nullOptions: WriteOptions): Write {
  if (schema.type === 'map') return mapWriter(schema, field, nullOptions)
  if (schema.type !== 'array') return field.repeated ? refuse(schema, field) : elementWriter(schema, field, nullOptions)
  if (!field.repeated) return refuse(schema, field)
  const write = elementWriter(schema.values as Schema, field, nullOptions)
  const zero = isDecimal(schema.values as Schema) ? () => write('0') : zeroValue(field)
  const ofNull = nullOptions.zeroForNullElements ? zero : rejectNullElement
  return (value) => {
    if (!Array.isArray(value)) throw new DataError(`${describeValue(value)} is not a list`)
    return value.map((element: unknown) => (element === null || element === undefined ? ofNull() : write(element)))
  }
}

function refuse(schema: Schema, field: Field): never {
  const nullOptions = field.repeated ? 'repeated ' : ''
  throw new DataError(`a value of the type ${schema.type} does not fit "${nullOptions}${field.type} ${field.name}"`)
}

function rejectNullElement(): never {
  throw new DataError(
    'Protobuf has no null in a list. Use another converter, or set zero.for.null.elements=true on this one to write 0, false or an empty value.',
  )
}

function zeroValue(field: Field): () => unknown {
  const isMessage = messageType(field) !== null
  return () => (isMessage ? {} : (field.typeDefault as unknown))
}

function mapWriter({ keys, values }: Schema, field: Field, nullOptions: WriteOptions): Write {
  const entry = messageType(field)
  if (!field.repeated || entry === null) return plainMapWriter(values as Schema, field, nullOptions)
  const write = messageWriter(entrySchema(keys as Schema, values as Schema), entry, nullOptions)
  return (value) => toEntries(value).map(([key, one]) => write({ key, value: one }))
}

/**
 * Returns the struct for a map entry. Key and value are optional, because Protobuf gives missing fields their defaults.
 */
function entrySchema(keys: Schema, values: Schema): Schema {
  const fields = [
    { name: 'key', schema: { ...keys, optional: true } },
    { name: 'value', schema: { ...values, optional: true } },
  ]
  return { type: 'struct', fields }
}

/**
 * Writes a native `map<…>` field. Converters never generate such fields, so they occur only in externally registered
 * schemas.
 */
function plainMapWriter(values: Schema, field: Field, nullOptions: WriteOptions): Write {
  const { keyType } = field as Field & { readonly keyType?: string }
  if (!field.map || keyType === undefined) return refuse({ type: 'map' }, field)
  const write = elementWriter(values, field, nullOptions)
  const ofNull = zeroValue(field)
  return (value) =>
    Object.fromEntries(
      toEntries(value).map(([key, one]) => [
        mapKeyText(keyType, key),
        one === null || one === undefined ? ofNull() : write(one),
      ]),
    )
}

function toEntries(value: unknown): readonly (readonly [unknown, unknown])[] {
  if (value instanceof Map) return [...(value as Map<unknown, unknown>)]
  if (typeof value === 'object' && value !== null && !Array.isArray(value)) return Object.entries(value)
  throw new DataError(`${describeValue(value)} is not a map`)
}

function elementWriter(schema: Schema, field: Field, nullOptions: WriteOptions): Write {
  const { resolvedType } = field
  if (resolvedType === null) return scalarWriter(field.type)
  if ('valuesById' in resolvedType) return enumWriter(resolvedType.values, resolvedType.name)
  const logical = LOGICAL_MESSAGES[resolvedType.fullName]
  if (logical !== undefined && schema.name === logical.name) return (value) => logical.write(value, schema)
  if (schema.type === 'struct') return messageWriter(schema, resolvedType, nullOptions)
  const inner = resolvedType.fields['value']
  if (!isWrapper(resolvedType.fullName) || inner === undefined) return refuse(schema, field)
  const write = scalarWriter(inner.type)
  return (value) => ({ value: write(value) })
}

function enumWriter(values: Readonly<Record<string, number>>, name: string): Write {
  return (value) => {
    const number = typeof value === 'string' && Object.hasOwn(values, value) ? values[value] : value
    if (Number.isInteger(number)) return number
    throw new DataError(`${JSON.stringify(value)} is not a value of ${name} (${Object.keys(values).join(', ')})`)
  }
}

const EXPECTED: Readonly<Record<string, string>> = {
  string: 'string',
  bool: 'boolean',
  float: 'number',
  double: 'number',
}

function scalarWriter(type: string): Write {
  if (type === 'bytes') return (value) => (value instanceof Uint8Array ? value : mismatch(value, type))
  const expected = EXPECTED[type]
  // oxlint-disable-next-line valid-typeof
  if (expected !== undefined) return (value) => (typeof value === expected ? value : mismatch(value, type))
  return integerWriter(type)
}

function integerWriter(type: string): Write {
  const bits = type.endsWith('64') ? 64 : 32
  const isUnsigned = /^u|^fixed/.test(type)
  return (value) => {
    if (typeof value !== 'bigint' && !Number.isInteger(value)) return mismatch(value, type)
    const whole = BigInt(value as number)
    const fits = (isUnsigned ? BigInt.asUintN : BigInt.asIntN)(bits, whole) === whole
    // Accept negative values for unsigned 64-bit fields. Connect has only signed integers, so values of 2^63 and above
    // appear as negative.
    if (!fits && !(bits === 64 && isUnsigned && BigInt.asIntN(64, whole) === whole)) return mismatch(value, type)
    if (bits === 32 || (Number.isSafeInteger(Number(whole)) && fits)) return Number(whole)
    return {
      low: Number(BigInt.asIntN(32, whole)),
      high: Number(BigInt.asIntN(32, whole >> 32n)),
      unsigned: isUnsigned,
    }
  }
}

function mismatch(value: unknown, type: string): never {
  throw new DataError(`${describeValue(value)} does not fit Protobuf's type ${type}`)
}
