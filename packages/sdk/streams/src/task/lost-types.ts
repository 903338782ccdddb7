import { type Format, json, text } from '@millrace/client'
import { bytes } from './as-read.ts'

const TYPES = [Date, Map, Set, Uint8Array]

const MAX_DEPTH = 32

/** Whether the values of a format need no check: it keeps their types, or the application accepts their loss. */
export function keepsTypes(format: Format<unknown>): boolean {
  return 'keepsTypes' in format
    ? format.keepsTypes === true
    : [text, bytes, json({ lossy: true })].includes(format as never)
}

/** Whether a value has a part that `findLostType` could report. This is much faster than reading the value back. */
export function mayLoseType(value: unknown, depth: number = 0): boolean {
  if (typeof value === 'number') return !Number.isFinite(value)
  if (typeof value !== 'object' || value === null) return false
  if (depth > MAX_DEPTH || TYPES.some((type) => value instanceof type)) return true
  return Object.values(value).some((part) => mayLoseType(part, depth + 1))
}

/**
 * Describes a type that a value has before it is stored, but not after it is read back, or null. A format that
 * calls `JSON.stringify`, for example, turns a `Date` into a string and a `Set` into an empty object. The cache hides
 * that until a restart.
 */
export function findLostType(value: unknown, restored: unknown, seen: Set<object> = new Set()): string | null {
  if (typeof value === 'number') return restored === null ? String(value) : null
  if (typeof value !== 'object' || value === null || restored === undefined || seen.has(value)) return null
  const type = TYPES.find((candidate) => value instanceof candidate)
  if (type !== undefined) return restored instanceof type ? null : type.name
  seen.add(value)
  for (const [name, part] of Object.entries(value)) {
    const lost = findLostType(part, Reflect.get(Object(restored) as object, name), seen)
    if (lost !== null) return Array.isArray(value) || lost.includes(' ') ? lost : `${lost} in the field ${name}`
  }
  return null
}
