const OBJECT_TAG = '[object Object]'

/** Converts a `Map` to an object with its entries. Other values, and a `Map` that would lose keys, are unchanged. */
export function withoutMap<T>(value: T): T {
  if (!(value instanceof Map)) return value
  const object = Object.fromEntries(value) as object
  const keepsKeys = Object.keys(object).length === value.size && (!(OBJECT_TAG in object) || value.has(OBJECT_TAG))
  return keepsKeys ? (object as T) : value
}

/**
 * Whether an object has no enumerable properties but may still hold data, like a `Date`, a `Set` or a `Promise`. Only
 * an ordinary object without defined getters is known to be empty.
 */
export function isOpaque(value: unknown): boolean {
  if (typeof value !== 'object' || value === null || isPlain(value) || Array.isArray(value)) return false
  if (Object.keys(value).length > 0) return false
  if (Object.prototype.toString.call(value) !== OBJECT_TAG) return true
  return hiddenNames(value).some((name) => Reflect.get(value, name) !== undefined)
}

/**
 * Whether enumerating a value's properties would miss its content. For example, an error may expose only its `code`.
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
  // Include only inherited getters. Inherited data properties are methods, or the defaults of generated classes.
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
