/** Converts a `Map` to an object with its entries. Other values are unchanged. */
export function withoutMap<T>(value: T): T {
  return value instanceof Map ? (Object.fromEntries(value) as T) : value
}
