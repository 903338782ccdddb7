const OBJECT_TAG = '[object Object]'

/** Converts a `Map` to an object with its entries. Other values, and a `Map` that would lose keys, are unchanged. */
export function withoutMap<T>(value: T): T {
  if (!(value instanceof Map)) return value
  const object = Object.fromEntries(value) as object
  const keepsKeys = Object.keys(object).length === value.size && (!(OBJECT_TAG in object) || value.has(OBJECT_TAG))
  return keepsKeys ? (object as T) : value
}

/**
 * Whether a value has no enumerable properties, but is not known to be empty. Only an ordinary object without defined
 * getters is known to be: a `Date`, a `Set` or a `Promise` keeps its content elsewhere.
 */
export function isOpaque(value: unknown): boolean {
  if (typeof value !== 'object' || value === null || isPlain(value) || Array.isArray(value)) return false
  if (Object.keys(value).length > 0) return false
  if (Object.prototype.toString.call(value) !== OBJECT_TAG) return true
  return hiddenNames(value).some((name) => Reflect.get(value, name) !== undefined)
}

/** Whether the enumerable properties of a value lack its content. Those of an error can have only its `code`. */
export function hidesContent(value: unknown): boolean {
  return isOpaque(value) || (value instanceof Error && value.message !== '' && !Object.keys(value).includes('message'))
}

function isPlain(value: object): boolean {
  return Object.getPrototypeOf(value) === Object.prototype
}

/** The properties of an instance that `Object.keys` omits: its own that are not enumerable, and its class's getters. */
export function hiddenNames(value: object): readonly string[] {
  if (isPlain(value)) return []
  const [own, keys] = [Object.getOwnPropertyNames(value), Object.keys(value)]
  const names = own.length === keys.length ? [] : own.filter((name) => !keys.includes(name))
  // Inherited data properties are methods, or the defaults of generated classes.
  for (let parent = Reflect.getPrototypeOf(value); parent !== null; parent = Reflect.getPrototypeOf(parent))
    for (const name of getterNames(parent)) if (!Object.hasOwn(value, name) && !names.includes(name)) names.push(name)
  return names
}

const getters = new WeakMap<object, readonly string[]>()

function getterNames(prototype: object): readonly string[] {
  const known = getters.get(prototype)
  if (known !== undefined) return known
  const names = Object.getOwnPropertyNames(prototype).filter(
    (name) => name !== '__proto__' && Object.getOwnPropertyDescriptor(prototype, name)?.get !== undefined,
  )
  getters.set(prototype, names)
  return names
}
