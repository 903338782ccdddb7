// A value may be serialized long after `send`, and the application may mutate it in between. A snapshot preserves the
// value as it was at `send`. It rebuilds the mutated parts and reuses the rest, because a full deep copy would lose
// private fields and object identity.
import { isDeepStrictEqual } from 'node:util'

/** Returns the value as it was when the snapshot was taken. Call it once, and use the result synchronously. */
export type Snapshot<T> = () => T

/** The depth limit for getters, because a getter can return a new object with the same getter endlessly. */
const MAX_GETTER_DEPTH = 3
/**
 * The maximum nesting depth that a snapshot captures. Without a limit, a long chain of references would overflow the
 * stack.
 */
const MAX_DEPTH = 200

interface Walk {
  readonly seen: Map<object, Snapshot<unknown>>
  readonly depth: number
  readonly getterDepth: number
}

/**
 * Captures a value's bytes, dates, collections and enumerable properties, and any private state that getters or
 * `toJSON` expose.
 */
export function snapshot<T>(value: T): Snapshot<T> {
  return capture(value, { seen: new Map(), depth: 0, getterDepth: 0 }) as Snapshot<T>
}

function capture(value: unknown, walk: Walk): Snapshot<unknown> {
  if (typeof value !== 'object' || value === null || walk.depth > MAX_DEPTH) return () => value
  const known = walk.seen.get(value)
  if (known !== undefined) return known
  // A circular reference keeps pointing to the original.
  walk.seen.set(value, () => value)
  const restore = captureObject(value, { ...walk, depth: walk.depth + 1 })
  let restored: unknown
  const once = (): unknown => (restored ??= restore())
  walk.seen.set(value, once)
  return once
}

function captureObject(value: object, walk: Walk): Snapshot<unknown> {
  const ofParts = (read: () => unknown[], rebuild: (parts: unknown[]) => unknown): Snapshot<unknown> => {
    const captured = read().map((part) => capture(part, walk))
    return () => {
      const parts = captured.map((restore) => restore())
      return areIdentical(parts, read()) ? value : rebuild(parts)
    }
  }
  if (ArrayBuffer.isView(value) || value instanceof ArrayBuffer) return captureBytes(value)
  if (Array.isArray(value))
    return ofParts(
      () => value,
      (items) => items,
    )
  if (value instanceof Date)
    return ofParts(
      () => [value.getTime()],
      ([ms]) => new Date(ms as number),
    )
  if (value instanceof Set)
    return ofParts(
      () => [...value],
      (items) => new Set(items),
    )
  if (value instanceof Map)
    return ofParts(
      () => [...value].flat(),
      (parts) => new Map(toPairs(parts)),
    )
  return captureProperties(value, walk)
}

function captureBytes(value: ArrayBufferView | ArrayBuffer): Snapshot<unknown> {
  // Copy explicitly: `Buffer.slice` does not copy, and `structuredClone` copies a view's whole backing buffer.
  const copy = Buffer.isBuffer(value)
    ? Buffer.from(value)
    : value instanceof DataView
      ? structuredClone(value)
      : (value as Uint8Array).slice()
  return () => (isDeepStrictEqual(value, copy) ? value : copy)
}

function captureProperties(value: object, walk: Walk): Snapshot<unknown> {
  const prototype = Object.getPrototypeOf(value) as object | null
  const members = privateMembers(prototype)
  const getters = members.flatMap(([name, member]) =>
    walk.getterDepth < MAX_GETTER_DEPTH && ('get' in member || name === 'toJSON') ? [name] : [],
  )
  const deeper = { ...walk, getterDepth: walk.getterDepth + 1 }
  const own = readProperties(value).map((part) => capture(part, walk))
  const shown = getters.map((name) => capture(readGetter(value, name), deeper))
  return () => {
    const parts = own.map((restore) => restore())
    const results = shown.map((restore) => restore())
    const showsSame = getters.every((name, at) => isDeepStrictEqual(results[at], readGetter(value, name)))
    if (showsSame && areIdentical(parts, readProperties(value))) return value
    const properties: PropertyDescriptorMap = Object.getOwnPropertyDescriptors(value)
    for (const name of Object.keys(value)) Reflect.deleteProperty(properties, name)
    // Private fields cannot be copied, so bind the methods that use them to the original object.
    for (const [name, { value: method }] of members)
      if (name !== 'constructor' && usesPrivateFields(method))
        properties[name] = { value: (Reflect.get(value, name) as () => unknown).bind(value) }
    for (const [at, name] of getters.entries())
      properties[name] = { value: name === 'toJSON' ? () => results[at] : results[at] }
    return Object.create(prototype, {
      ...properties,
      ...Object.getOwnPropertyDescriptors(Object.fromEntries(toPairs(parts))),
    })
  }
}

/** Walks a prototype chain, and returns all members of each class that uses private fields. */
function privateMembers(prototype: object | null): readonly (readonly [string, PropertyDescriptor])[] {
  if (prototype === null || prototype === Object.prototype) return []
  const inherited = privateMembers(Object.getPrototypeOf(prototype) as object | null)
  if (!usesPrivateFields(prototype.constructor)) return inherited
  return [...inherited, ...Object.entries(Object.getOwnPropertyDescriptors(prototype))]
}

/** Searches the source text of a class or method, because JavaScript has no reflection for private fields. */
function usesPrivateFields(code: unknown): boolean {
  return typeof code === 'function' && String(code).includes('.#')
}

/** Returns the enumerable properties as a flat list: name, value, name, value, and so on. */
function readProperties(value: object): unknown[] {
  return Object.keys(value).flatMap((name) => [name, readSafely(() => Reflect.get(value, name))])
}

function readGetter(value: object, name: string): unknown {
  return readSafely(() => (name === 'toJSON' ? (value as { toJSON(): unknown }).toJSON() : Reflect.get(value, name)))
}

/**
 * Reads a property and ignores errors. A throwing getter must not fail the record, because the format may never call
 * it.
 */
function readSafely(read: () => unknown): unknown {
  try {
    return read()
  } catch {
    return undefined
  }
}

function areIdentical(one: readonly unknown[], other: readonly unknown[]): boolean {
  return one.length === other.length && one.every((part, at) => Object.is(part, other[at]))
}

function toPairs(parts: readonly unknown[]): [unknown, unknown][] {
  return Array.from({ length: parts.length / 2 }, (_, at) => [parts[2 * at], parts[2 * at + 1]])
}
