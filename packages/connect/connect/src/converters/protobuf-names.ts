import type { Field, Type } from 'protobufjs'
import type { Schema } from '../schema.ts'
import { narrowInteger } from '../values/forms.ts'

const OWN = 'io.confluent.connect.protobuf.'

/** The schema parameters in which Confluent's converter stores Protobuf details that Connect types cannot express. */
export const TAG = `${OWN}Tag`
export const TYPE = `${OWN}Type`
export const ENUM = `${OWN}Enum`
/** The struct name for a `oneof`. The struct has one field per member, and only one field is set. */
const ONEOF = `${OWN}Union`

export const DECIMAL_MESSAGE = '.confluent.type.Decimal'
export const DATE_MESSAGE = '.google.type.Date'
export const TIME_MESSAGE = '.google.type.TimeOfDay'
export const TIMESTAMP_MESSAGE = '.google.protobuf.Timestamp'

/** Google's wrapper messages, keyed by the type that they wrap, in the order of wrappers.proto. */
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

/** Whether a full message name is one of Google's single-value wrappers. */
export function isWrapper(fullName: string): boolean {
  return WRAPPER_NAMES.has(fullName)
}

/** Returns a field's message type, or null for an enum or scalar field. */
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

/** Converts a map key to the property name that protobufjs expects. A 64-bit key is encoded as eight characters. */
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
  return narrowInteger(Buffer.from(text, 'latin1').readBigInt64LE())
}
