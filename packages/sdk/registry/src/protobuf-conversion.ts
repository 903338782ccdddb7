import { isDeepStrictEqual } from 'node:util'
import type { Field, Type } from 'protobufjs'
import { type Conversion, refuseConversion } from './conversion.ts'
import { SchemaError } from './errors.ts'
import { fieldVersions, marked, messageOf, restoreProtobuf } from './protobuf-other-fields.ts'
import type { MessageMappings } from './protobuf-values.ts'
import { isPlain, mapValues, resolveProtobuf } from './stored-values.ts'

/** The message types that the values of one schema can have, in the order of their file. */
export interface Messages {
  readonly types: readonly Type[]
  readonly mappings: MessageMappings
}

/** Converts stored values by the numbers of their fields and enum values. */
export function protobufConversion(writer: Messages, reader: Messages, history: readonly Type[]): Conversion {
  const versionsOf = fieldVersions([...history, ...writer.types, ...reader.types])
  const pairs = writer.types.map((from) => {
    const to = reader.types.find(({ name }) => name === from.name) ?? reader.types[0]!
    const changes = changedFields(from, to, new Set())
    return { from, to, changes, broken: changes.find(([old, next]) => old && wireType(old) !== wireType(next)) }
  })
  const names = writer.types.flatMap(({ fields }) => Object.keys(fields))
  const emptyOf = (type: Type): unknown => reader.mappings.of(type).read(type.decode(Buffer.alloc(0)))
  return {
    isTotal: pairs.every(({ changes }) => changes.length === 0) && new Set(names).size === names.length,
    write(value) {
      const { from, to, broken } = pairOf(pairs, value) ?? refuseConversion('no message has its fields')
      const bytes = from.encode(writer.mappings.of(from).write(marked(from, value)) as object).finish()
      // A decoder would skip such a field, or misread it. A registry refuses the change, but state has no subject.
      if (broken) return () => refuseConversion(`the field ${broken[1].name} has changed its type`)
      return () => reader.mappings.of(to).read(to.decode(bytes))
    },
    adapt(value) {
      const pair = pairOf(pairs, value)
      return pair === undefined ? value : resolveProtobuf(pair.to, renamed(pair.from, pair.to, value), emptyOf)
    },
    restore(value, converted, keepsRemoved) {
      const { from, to } = pairOf(pairs, value) ?? {}
      if (from === undefined || to === undefined) return
      const options = { keepsRemoved, versionsOf, rename: renamedField, mappings: reader.mappings }
      restoreProtobuf([from, value], [to, converted], options)
      if (keepsRemoved) marked(to, converted)
    },
  }
}

/**
 * A stored value does not name its message, so it belongs to the one that has the most of its fields. Throws if that
 * leaves several messages, and the choice would matter.
 */
function pairOf<T extends Record<'from' | 'to', Type>>(pairs: readonly T[], value: unknown): T | undefined {
  const counts = pairs.map(({ from }) => Object.keys(value ?? {}).filter((name) => name in from.fields).length)
  const best = pairs.filter((_, at) => counts[at] === Math.max(...counts))
  const [first = best[0], ...others] = best.filter(({ from, to }) => from.name === to.name)
  if (first === undefined) return undefined
  const result = ({ from, to }: T): unknown => renamed(from, to, value)
  const other = others.find((pair) => !isDeepStrictEqual(result(pair), result(first)))
  if (other === undefined) return first
  throw new SchemaError(
    `the value fits the messages ${first.from.name} and ${other.from.name}, whose fields have changed differently`,
    'Name its message with the option `message`, or change both messages alike.',
  )
}

/** Returns the fields, at any depth, that have another type than before or have become required. */
function changedFields(from: Type, to: Type, seen: Set<string>): (readonly [old: Field | undefined, next: Field])[] {
  const pair = `${from.fullName} ${to.fullName}`
  if (seen.has(pair)) return []
  seen.add(pair)
  return to.fieldsArray.flatMap((next) => {
    const old = from.fieldsById[next.id]
    const [before, now] = [old && messageOf(old), messageOf(next)]
    const isSame = old === undefined || (wireType(old) === wireType(next) && (now !== null || old.type === next.type))
    const own = isSame && (!next.required || old?.required === true) ? [] : [[old, next] as const]
    return [...own, ...(before && now ? changedFields(before, now, seen) : [])]
  })
}

/** Returns a name that two fields share if each can read the bytes of the other. */
function wireType(field: Field): string {
  const type = field.resolve().resolvedType === null ? field.type : 'int32'
  const encoding = messageOf(field) === null ? encodingOf(type) : 'message'
  if ('keyType' in field) return `map of ${encoding} by ${encodingOf(String(field.keyType))}`
  return field.repeated && encoding !== 'message' && encoding !== 'bytes' ? `list of ${encoding}` : encoding
}

function encodingOf(scalar: string): string {
  return scalar
    .replace(/^(u?int\d+|bool)$/, 'varint')
    .replace(/^sint\d+/, 'zigzag')
    .replace('sfixed', 'fixed')
    .replace('string', 'bytes')
}

/** Gives fields and enum values the names that their numbers have now. A property that is no field is kept. */
function renamed(from: Type, to: Type, value: unknown): unknown {
  if (!isPlain(value) || from.fullName.startsWith('.google.protobuf.')) return value
  const isTaken = (name: string): boolean => Object.hasOwn(value, from.fieldsById[to.fields[name]?.id ?? 0]?.name ?? '')
  const fields = Object.entries(value).flatMap(([name, part]) => {
    const old = from.fieldsArray.find((field) => field.name === name)
    if (old === undefined) return isTaken(name) ? [] : [[name, part] as const]
    const next = to.fieldsById[old.id]
    return next === undefined ? [] : [[next.name, renamedField(old, next, part)] as const]
  })
  return Object.fromEntries(fields)
}

function renamedField(old: Field, next: Field, part: unknown): unknown {
  const one = (item: unknown): unknown => renamedItem(old, next, item)
  return Array.isArray(part) ? part.map(one) : old.map && isPlain(part) ? mapValues(part, one) : one(part)
}

function renamedItem(old: Field, next: Field, item: unknown): unknown {
  const [before, now] = [messageOf(old), messageOf(next)]
  if (before !== null && now !== null) return renamed(before, now, item)
  const [from, to] = [old.resolvedType, next.resolvedType]
  const number = from !== null && 'values' in from && typeof item === 'string' ? from.values[item] : undefined
  if (number === undefined) return item
  return (to !== null && 'valuesById' in to ? to.valuesById[number] : undefined) ?? number
}
