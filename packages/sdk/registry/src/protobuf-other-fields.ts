// See `Conversion.restore`.
import type { Field, Type } from 'protobufjs'
import { attempt } from './conversion.ts'
import { KEPT, type MessageMappings } from './protobuf-values.ts'
import { isPlain } from './stored-values.ts'

/** Returns the number of a message's field, if all versions that have the field's name agree on it. */
export type FieldNumbers = (message: Type, name: string) => number | undefined

interface RestoreOptions {
  readonly keepsRemoved: boolean
  readonly numberOf: FieldNumbers
  /** The mappings of the current schema. */
  readonly mappings: MessageMappings
}

type Typed = readonly [type: Type, value: unknown]

export function messageOf(field: Field): Type | null {
  const { resolvedType } = field.resolve()
  return resolvedType !== null && 'fieldsArray' in resolvedType ? resolvedType : null
}

export function fieldNumbers(versions: readonly Type[]): FieldNumbers {
  const numbers = new Map<string, number | undefined>()
  const types = new Set(versions)
  for (const type of types)
    for (const field of type.fieldsArray) {
      const id = `${type.name} ${field.name}`
      numbers.set(id, numbers.has(id) && numbers.get(id) !== field.id ? undefined : field.id)
      types.add(messageOf(field) ?? type)
    }
  return (message, name) => numbers.get(`${message.name} ${name}`)
}

/** Adds the properties of a stored value that its conversion has left out. */
export function restoreProtobuf([from, value]: Typed, [to, result]: Typed, options: RestoreOptions): void {
  if (!isMessage(from, value) || !isMessage(to, result)) return
  const { keepsRemoved, numberOf, mappings } = options
  for (const [name, part] of Object.entries(value)) {
    const old = fieldOf(from, name)
    const next = to.fieldsById[old?.id ?? numberOf(to, name) ?? 0]
    if (next === undefined) {
      if (fieldOf(to, name) === undefined && (old === undefined || keepsRemoved)) result[name] = part
    } else if (old !== undefined) {
      const [before, now, converted] = [messageOf(old), messageOf(next), itemsOf(next, result[next.name])]
      if (before === null || now === null) continue
      for (const [at, item] of itemsOf(old, part)) restoreProtobuf([before, item], [now, converted.get(at)], options)
    } else if (!Object.hasOwn(value, from.fieldsById[next.id]?.name ?? '')) {
      const mapping = mappings.of(to)
      const bytes = (): Uint8Array =>
        to.encode(mapping.write(marked(to, { ...result, [next.name]: part })) as object).finish()
      const read = attempt(() => mapping.read(to.decode(bytes())) as Record<string, unknown>)?.result
      if (read !== undefined && next.name in read) result[next.name] = read[next.name]
    }
  }
}

/** Marks the properties that are no fields as `KEPT`, at any depth. Returns the value, which it mutates. */
export function marked<T>(type: Type, value: T): T {
  if (!isMessage(type, value)) return value
  const others: string[] = []
  for (const [name, part] of Object.entries(value)) {
    const field = fieldOf(type, name)
    const inner = field && messageOf(field)
    if (field === undefined) others.push(name)
    else if (inner) for (const item of itemsOf(field, part).values()) marked(inner, item)
  }
  // A value without any of the fields is another message, which an encoder must still refuse.
  if (others.length > 0 && others.length < Object.keys(value).length) Reflect.set(value, KEPT, others)
  return value
}

function isMessage(type: Type, value: unknown): value is Record<string, unknown> {
  return isPlain(value) && !type.fullName.startsWith('.google.protobuf.') && type.getOption('map_entry') !== true
}

function fieldOf(type: Type, name: string): Field | undefined {
  return Object.hasOwn(type.fields, name) ? type.fields[name] : undefined
}

function itemsOf({ repeated, map }: Field, part: unknown): Map<string, unknown> {
  return new Map(repeated || map ? Object.entries(part ?? {}) : [['', part]])
}
