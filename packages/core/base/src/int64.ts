import { assert } from './errors/assert.ts'

/**
 * The value that Java's Long.MAX_VALUE decodes to: the nearest double. It means "unlimited" or "unknown", and is never
 * an offset.
 */
export const LONG_MAX = 2 ** 63
/** Java's Long.MIN_VALUE. */
export const LONG_MIN = -(2 ** 63)

/** Checks that an offset, a time or a count is an exact integer. Throws `BrokenInvariant` otherwise. */
export function checkSafeInteger(value: number): number {
  assert(Number.isSafeInteger(value), `${value} is not an exact integer`)
  return value
}
