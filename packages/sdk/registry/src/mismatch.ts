import { argument } from '@millrace/base'
import { hidesContent, withoutMap } from './maps.ts'
import { Decimal } from './values/decimal.ts'

/** Thrown when part of a value does not match its schema. */
export class SchemaMismatch extends Error {
  /** The path to the mismatching part, outermost field first. */
  readonly path: (string | number)[] = []

  /** The path, formatted for error messages. */
  get location(): string {
    return this.path.join('.') || 'the value'
  }
}

export function mismatch(expected: string, value: unknown): SchemaMismatch {
  return new SchemaMismatch(
    `must be ${expected}, not ${value instanceof Decimal ? truncate(value.text) : argument.describeValue(value)}`,
  )
}

/**
 * Prepares a value for an encoder that reads its enumerable properties, converting a `Map` to an object. Throws
 * `SchemaMismatch` for a value whose data is not in enumerable properties, such as a `Date`.
 */
export function toEnumerable<T>(value: T): T {
  const object = withoutMap(value)
  if (hidesContent(object)) throw mismatch('a plain object or a Map with string keys', value)
  return object
}

function truncate(digits: string): string {
  return digits.length > 80 ? `${digits.slice(0, 80)}…` : digits
}

/** Converts a field or element, and adds its name or index to the path of any `SchemaMismatch`. */
export function writeAt(write: (value: unknown) => unknown, value: unknown, at: string | number): unknown {
  try {
    return write(value)
  } catch (error) {
    if (error instanceof SchemaMismatch) error.path.unshift(at)
    throw error
  }
}
