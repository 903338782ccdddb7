import { argument } from '@millrace/base'
import { hidesContent, withoutMap } from './maps.ts'
import { Decimal } from './values/decimal.ts'

/** A part of a value that its schema does not allow. */
export class SchemaMismatch extends Error {
  /** From the outermost field to the innermost. */
  readonly path: (string | number)[] = []

  /** The path of the part, for error messages. */
  get location(): string {
    return this.path.join('.') || 'the value'
  }
}

export function mismatch(expected: string, value: unknown): SchemaMismatch {
  return new SchemaMismatch(
    `must be ${expected}, not ${value instanceof Decimal ? truncate(value.text) : argument.describeValue(value)}`,
  )
}

/** Like `withoutMap`, for a writer that enumerates properties. Throws a `SchemaMismatch` if that would lose the content. */
export function toEnumerable<T>(value: T): T {
  const object = withoutMap(value)
  if (hidesContent(object)) throw mismatch('a plain object or a Map with string keys', value)
  return object
}

function truncate(digits: string): string {
  return digits.length > 80 ? `${digits.slice(0, 80)}…` : digits
}

/** Converts the part of a value that is at a field or index. A `SchemaMismatch` in it gets this path. */
export function writeAt(write: (value: unknown) => unknown, value: unknown, at: string | number): unknown {
  try {
    return write(value)
  } catch (error) {
    if (error instanceof SchemaMismatch) error.path.unshift(at)
    throw error
  }
}
