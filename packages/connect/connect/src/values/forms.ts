// The JavaScript forms of record values.
import { asBuffer } from '@millrace/base'

/** Whether a value can be a struct or a map, as opposed to a scalar, a list or bytes. */
export function isFields(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null && !Array.isArray(value) && !(value instanceof Uint8Array)
}

/** Returns the entries of a map, which can be a `Map` or a plain object. */
export function mapEntries(value: object): readonly (readonly [unknown, unknown])[] {
  return value instanceof Map ? [...value] : Object.entries(value)
}

/** Returns a `number` if it can hold the integer exactly. */
export function narrowInteger(value: number | bigint): number | bigint {
  const number = Number(value)
  return Number.isSafeInteger(number) ? number : value
}

export function base64(bytes: Uint8Array): string {
  return asBuffer(bytes).toString('base64')
}
