import { getOrInsert } from '@millrace/base'

const OBJECT_TAG = '[object Object]'

/**
 * Converts a `Map` to a plain object. Returns the value unchanged if it is not a `Map`, or if converting its keys to
 * strings would lose information.
 */
export function withoutMap<T>(value: T): T {
  if (!(value instanceof Map)) return value
  const object = Object.fromEntries(value) as object
  const keepsKeys = Object.keys(object).length === value.size && (!(OBJECT_TAG in object) || value.has(OBJECT_TAG))
  return keepsKeys ? (object as T) : value
}

/**
 * Whether an object has no enumerable properties but may still hold data. This is true of built-in objects such as a
 * `Date`, a `Set` or a `Promise`, and of class instances with a value in a getter or a non-enumerable property.
 */
export function isOpaque(value: unknown): boolean {
  if (typeof value !== 'object' || value === null || isPlain(value) || Array.isArray(value)) return false
  if (Object.keys(value).length > 0) return false
  if (Object.prototype.toString.call(value) !== OBJECT_TAG) return true
  return hiddenNames(value).some((name) => Reflect.get(value, name) !== undefined)
}

/**
 * Whether copying a value's enumerable properties would lose data. For example, an `Error` may have an enumerable
 * `code`, but its `message` is not enumerable.
 */
export function hidesContent(value: unknown): boolean {
  return isOpaque(value) || (value instanceof Error && value.message !== '' && !Object.keys(value).includes('message'))
}

function isPlain(value: object): boolean {
  return Object.getPrototypeOf(value) === Object.prototype
}

/**
 * Returns the properties that `Object.keys` omits: non-enumerable own properties, and getters of the object's class.
 */
export function hiddenNames(value: object): readonly string[] {
  if (isPlain(value)) return []
  const [own, keys] = [Object.getOwnPropertyNames(value), Object.keys(value)]
  const names = own.length === keys.length ? [] : own.filter((name) => !keys.includes(name))
  // From the prototype chain, take only getters. Other inherited properties are methods, or default values that
  // generated classes keep on their prototype.
  for (let parent = Reflect.getPrototypeOf(value); parent !== null; parent = Reflect.getPrototypeOf(parent))
    for (const name of getterNames(parent)) if (!Object.hasOwn(value, name) && !names.includes(name)) names.push(name)
  return names
}

const getters = new WeakMap<object, readonly string[]>()

function getterNames(prototype: object): readonly string[] {
  const isGetter = (name: string): boolean =>
    name !== '__proto__' && Object.getOwnPropertyDescriptor(prototype, name)?.get !== undefined
  return getOrInsert(getters, prototype, () => Object.getOwnPropertyNames(prototype).filter(isGetter))
}
