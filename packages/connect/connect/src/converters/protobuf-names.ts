import type { Field, Type } from 'protobufjs'
import type { Schema } from '../schema.ts'

const OWN = 'io.confluent.connect.protobuf.'

/** Parameters in which Confluent's converter preserves what a Connect schema cannot represent. */
export const TAG = `${OWN}Tag`
export const TYPE = `${OWN}Type`
export const ENUM = `${OWN}Enum`
/** The name of the struct that a `oneof` becomes: it has a field for each member, of which one has a value. */
const ONEOF = `${OWN}Union`

export const DECIMAL_MESSAGE = '.confluent.type.Decimal'
export const DATE_MESSAGE = '.google.type.Date'
export const TIME_MESSAGE = '.google.type.TimeOfDay'
export const TIMESTAMP_MESSAGE = '.google.protobuf.Timestamp'

/** The wrapper messages, by the type of their field `value`, in the order of Google's file. */
export const WRAPPERS: Readonly<Record<string, string>> = {
  double: 'DoubleValue',
  float: 'FloatValue',
  int64: 'Int64Value',
  uint64: 'UInt64Value',
  int32: 'Int32Value',
  uint32: 'UInt32Value',
  bool: 'BoolValue',
  string: 'StringValue',
  bytes: 'BytesValue',
}
const WRAPPER_NAMES = new Set(Object.values(WRAPPERS).map((name) => `.google.protobuf.${name}`))

/** Whether a message, by its full name, holds a single value. */
export function isWrapper(fullName: string): boolean {
  return WRAPPER_NAMES.has(fullName)
}

/** The message that is the type of a field; null if that is an enum or a simple type. */
export function messageType({ resolvedType }: Field): Type | null {
  return resolvedType !== null && 'fieldsArray' in resolvedType ? resolvedType : null
}

export function oneofName(name: string): string {
  return `${ONEOF}.${name}`
}

/** The name of the `oneof` that a struct stands for; null for any other schema. */
export function findOneofName({ type, name }: Schema): string | null {
  if (type !== 'struct' || name?.startsWith(`${ONEOF}.`) !== true) return null
  return name.slice(name.lastIndexOf('.') + 1)
}

/** protobufjs has the keys of a `map<…>` as the names of an object, and those of 64 bits as eight characters. */
export function mapKeyText(type: string, key: unknown): string {
  if (!type.endsWith('64')) return String(key)
  const bytes = Buffer.alloc(8)
  bytes.writeBigInt64LE(BigInt.asIntN(64, BigInt(key as number)))
  return bytes.toString('latin1')
}

export function parseMapKey(type: string, text: string): unknown {
  if (type === 'string') return text
  if (type === 'bool') return text === 'true'
  if (!type.endsWith('64')) return Number(text)
  const key = Buffer.from(text, 'latin1').readBigInt64LE()
  return Number.isSafeInteger(Number(key)) ? Number(key) : key
}
