/** A `Map` as an object with its entries, which it does not have as properties. Anything else as it is. */
export function withoutMap<T>(value: T): T {
  return value instanceof Map ? (Object.fromEntries(value) as T) : value
}
