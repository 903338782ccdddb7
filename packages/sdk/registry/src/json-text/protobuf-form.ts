import type { Field, NamespaceBase, Type } from 'protobufjs'
import { SchemaMismatch, mismatch } from '../mismatch.ts'
import { type Mapping, scalar } from '../protobuf-mappings.ts'
import { holdsNull, type MessageMappings, type ProtobufForm } from '../protobuf-values.ts'
import { JSON_MESSAGES } from '../protobuf-well-known.ts'
import { Decimal } from '../values/decimal.ts'
import { Instant } from '../values/instant.ts'
import { toFloat, shortestFloat, toInteger } from '../values/numbers.ts'
import { hasFields, type RecordFields } from '../values/record-value.ts'
import { shownNamesOf, withShownNames } from '../values/shown-names.ts'
import { instantText, instantUnits } from '../values/times.ts'
import { parseBytes } from './bytes.ts'

/**
 * Represents messages as `RecordValue`, with ProtoJSON field names. Input may also use ProtoJSON's other forms:
 * declared names, numbers as strings, and Base64.
 */
export const exactProtobuf: ProtobufForm = {
  exact: true,
  scalar: exactScalar,
  fieldNames,
  message: (type, plain, mappings) => {
    const json = JSON_MESSAGES[type.fullName]
    if (json !== undefined) return { read: (value) => json.read(value), write: (value) => json.write(toDoubles(value)) }
    if (type.fullName === '.google.protobuf.Timestamp') return timestamp(plain)
    if (type.fullName === '.google.protobuf.Duration') return duration(plain)
    return type.fullName === '.google.protobuf.Any' ? any(type, plain, mappings) : wholeMessage(type, plain)
  },
}

function exactScalar(type: string): Mapping {
  const plain = scalar(type)
  if (type === 'string' || type === 'bool') return plain
  const { read, write } = plain
  if (type === 'bytes') return { read, write: (json) => write(parseBytes(json, 'base64')) }
  const number = (json: unknown): unknown => (typeof json === 'string' ? (Decimal.parse(json) ?? json) : json)
  if (type !== 'float' && type !== 'double') return { read, write: (json) => write(toInteger(number(json))) }
  return {
    read: type === 'float' ? (value) => shortestFloat(value as number) : read,
    write: (json) => write(toFloat(number(json), type)),
  }
}

/**
 * Returns the names that are accepted for a field, starting with the name that is displayed. If several fields have the
 * same JSON name, as `line_1` and `line1` do, each is known only by its name in the .proto file.
 */
function fieldNames(field: Field): readonly [string, ...string[]] {
  const { name, protoName, jsonName } = field
  const isShared = (field.parent as Type).fieldsArray.some((other) => other !== field && other.jsonName === jsonName)
  return isShared ? [protoName] : [jsonName, protoName, name]
}

/**
 * Wraps a message mapping so that it rejects a value that sets several fields of a `oneof`, since only one would
 * survive. A null field counts as unset, unless its type is `google.protobuf.Value`.
 */
function wholeMessage(type: Type, plain: Mapping): Mapping {
  const pairs = type.fieldsArray.map((field) => [field.protoName, fieldNames(field)[0]] as const)
  const names = new Map(pairs.filter(([declared, shown]) => declared !== shown))
  return {
    read: (message) => withShownNames(plain.read(message) as RecordFields, names),
    write: (value) => {
      const message = plain.write(value) as Record<string, unknown>
      for (const field of type.fieldsArray) {
        if (!holdsNull(field)) continue
        if (fieldNames(field).some((name) => (value as RecordFields)[name] === null))
          message[field.name] = { nullValue: 0 }
      }
      for (const { name, fieldsArray } of type.oneofsArray) {
        const given = fieldsArray
          .filter((field) => Object.hasOwn(message, field.name))
          .map((member) => fieldNames(member)[0])
        if (given.length > 1)
          throw new SchemaMismatch(`has ${given.join(' and ')}, but the oneof ${name} holds only one`)
      }
      return message
    },
  }
}

/** Converts all numbers in a JSON value to doubles, the only number type of a `Struct`. */
function toDoubles(json: unknown): unknown {
  if (Array.isArray(json)) return json.map(toDoubles)
  if (hasFields(json)) return Object.fromEntries(Object.entries(json).map(([name, part]) => [name, toDoubles(part)]))
  return typeof json === 'string' ? json : toFloat(json, 'double')
}

const SECOND_NANOS = 10n ** 9n

/**
 * Maps a timestamp to an `Instant`, shown with three fractional digits, or nine if necessary. An invalid timestamp
 * stays `{ seconds, nanos }`.
 */
function timestamp(plain: Mapping): Mapping {
  return {
    read: (message) => {
      const parts = plain.read(message) as { readonly seconds: number | bigint; readonly nanos: number }
      const nanos = BigInt(parts.seconds) * SECOND_NANOS + BigInt(parts.nanos)
      const text = instantText(nanos, 9)
      return text === null ? parts : new Instant(nanos, text.replace(/(\.\d{3})0{6}Z$/, '$1Z'))
    },
    write: (value) => {
      if (hasFields(value)) return plain.write(value)
      const units = typeof value === 'string' ? instantUnits(value, 9) : null
      if (units === null) throw mismatch('a timestamp such as 2026-01-31T12:00:00Z', value)
      const nanos = ((units % SECOND_NANOS) + SECOND_NANOS) % SECOND_NANOS
      return plain.write({ seconds: (units - nanos) / SECOND_NANOS, nanos: Number(nanos) })
    },
  }
}

/** Maps a duration to `seconds` and `nanos`. Input may also be a string such as `1.5s`. */
function duration(plain: Mapping): Mapping {
  return {
    read: (message) => plain.read(message),
    write: (value) => {
      if (typeof value !== 'string') return plain.write(value)
      const [, sign, seconds, fraction = ''] = /^(-?)(\d+)(?:\.(\d{1,9}))?s$/.exec(value) ?? []
      if (seconds === undefined) throw mismatch('a duration such as 1.5s', value)
      return plain.write({ seconds: `${sign}${seconds}`, nanos: `${sign}${fraction.padEnd(9, '0')}` })
    },
  }
}

/**
 * Maps a `google.protobuf.Any` to an object with `@type` and the fields of the packed message. If the packed message is
 * one of Google's well-known types, it goes into a `value` property instead. If it is unknown or cannot be decoded, the
 * object has `type_url` and the raw bytes in `value`.
 */
function any(type: Type, plain: Mapping, mappings: MessageMappings): Mapping {
  const known = new Map(listMessages(type.root).map((candidate) => [candidate.fullName.slice(1), candidate]))
  const typeAt = (url: string): Type | undefined => known.get(url.slice(url.lastIndexOf('/') + 1))
  const isWellKnown = ({ fullName }: Type): boolean => fullName.startsWith('.google.protobuf.')
  return {
    read: (message) => {
      const { typeUrl, value } = plain.read(message) as { readonly typeUrl: string; readonly value: Uint8Array }
      const inner = typeAt(typeUrl)
      try {
        if (inner !== undefined) {
          const content = mappings.of(inner).read(inner.decode(value)) as RecordFields
          if (isWellKnown(inner)) return { '@type': typeUrl, value: content }
          return withShownNames({ '@type': typeUrl, ...content }, shownNamesOf(content))
        }
      } catch {
        // If the inner message cannot be decoded, show its raw bytes.
      }
      return { type_url: typeUrl, value }
    },
    write: (json) => {
      if (!hasFields(json) || !Object.hasOwn(json, '@type')) return plain.write(json)
      const { '@type': typeUrl, ...fields } = json
      const inner = typeof typeUrl === 'string' ? typeAt(typeUrl) : undefined
      if (inner === undefined) throw mismatch('an Any whose @type is a message of the schema', typeUrl)
      const content = isWellKnown(inner) && Object.keys(fields).join() === 'value' ? fields['value'] : fields
      return plain.write({ typeUrl, value: inner.encode(mappings.of(inner).write(content) as object).finish() })
    },
  }
}

function listMessages({ nestedArray }: NamespaceBase): readonly Type[] {
  return nestedArray.flatMap((nested) => [
    ...('fieldsById' in nested ? [nested as Type] : []),
    ...('nestedArray' in nested ? listMessages(nested as NamespaceBase) : []),
  ])
}
