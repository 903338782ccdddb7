/** A key, value or header that does not fit its schema, or that a converter or transformation cannot handle. */
export class DataError extends Error {
  override readonly name = 'DataError'
}

/** Adds a field's name to a `DataError`. Other errors are returned unchanged. */
export function withFieldName(name: string, error: unknown): unknown {
  return error instanceof DataError ? new DataError(`field "${name}": ${error.message}`) : error
}

/** Returns a short preview of a value, for error messages. */
export function describeValue(value: unknown): string {
  if (value instanceof Uint8Array) return `${value.length} bytes`
  if (typeof value === 'object' && value !== null) return Array.isArray(value) ? 'a list' : 'an object'
  return `${JSON.stringify(String(value)).slice(0, 100)} (${typeof value})`
}
