// The form of `json()` values in state stores and repartition topics. A value must come back with its types, or results
// would depend on when a cache was last emptied. It is plain JSON if that does so, and otherwise marked `extendedJson`.
import { json, type PlainFormat } from '@millrace/client'
import { extendedJson } from './extended-json.ts'

const MARK = Buffer.from('millrace-typed ')
/** Deeper values are left to `json()`, which reports cycles. */
const MAX_DEPTH = 200
const EXACT = json()

/** Throws `TypeError` for a value whose type would be lost. */
export function encodeTyped(value: unknown): Uint8Array {
  return isPlain(value, 0) ? EXACT.encode(value) : Buffer.concat([MARK, extendedJson.encode(value)])
}

/** `plain` decodes the values without a mark. */
export function decodeTyped(bytes: Uint8Array, plain: PlainFormat<unknown> = EXACT): unknown {
  return isTyped(bytes) ? extendedJson.decode(bytes.subarray(MARK.length)) : plain.decode(bytes)
}

export function isTyped(bytes: Uint8Array): boolean {
  return bytes[0] === MARK[0] && MARK.equals(bytes.subarray(0, MARK.length))
}

/** Whether `json()` reads a value back as it is. It looks at all parts, so that it throws for any that is unknown. */
function isPlain(value: unknown, depth: number): boolean {
  if (typeof value === 'number' && Math.abs(value) <= Number.MAX_SAFE_INTEGER) return true
  if (typeof value === 'bigint') return false
  if (typeof value === 'number') return Number.isFinite(value) && EXACT.decode(EXACT.encode(value)) === value
  if (typeof value !== 'object' || value === null || depth > MAX_DEPTH) return true
  if (value instanceof Date || value instanceof Uint8Array) return false
  let areAllPlain = !(value instanceof Map || value instanceof Set)
  if (Array.isArray(value) || !areAllPlain) {
    // JSON has null in place of undefined, which `extendedJson` accepts and `json()` does not.
    for (const item of value as Iterable<unknown>)
      if (item === undefined || !isPlain(item, depth + 1)) areAllPlain = false
    return areAllPlain
  }
  if (value.constructor !== Object) refuseOpaque(value)
  for (const name in value) if (!isPlain((value as Record<string, unknown>)[name], depth + 1)) areAllPlain = false
  return areAllPlain
}

/** An instance of an ordinary class keeps its fields. Other objects would come back as something else. */
function refuseOpaque(value: object): void {
  if (!('toJSON' in value) && Object.prototype.toString.call(value) === '[object Object]') return
  throw new TypeError(
    `a value of the class ${value.constructor?.name} would lose its type in a state store or repartition topic. Convert it to plain data first.`,
  )
}
