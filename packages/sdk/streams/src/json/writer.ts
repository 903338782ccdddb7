// Writes small, plain ASCII values as JSON directly into a shared buffer (the slab), without building a string. Each
// function takes the position at which to write, and returns the position after its output, or `FAILED` if the value is
// too large or unsupported.

/** The size limit of the fast path. For larger documents, Node's own functions are just as fast. */
export const SMALL_BYTES = 256

const SLAB_BYTES = 16_384
/**
 * Spare bytes at the end of the output buffer. The size limit is checked only before each value, so a final number and
 * closing brackets can be written past the limit.
 */
const SLACK_BYTES = SMALL_BYTES + 64
/** The position that signals failure. It is so large that every later limit check fails too. */
const FAILED = 2 * SLAB_BYTES
const BILLION = 1e9

const slab = { memory: new ArrayBuffer(0), bytes: new Uint8Array(), start: 0, limit: 0, isWriting: false }

/** Returns the same bytes as `JSON.stringify`, or undefined if the value is too large or unsupported. */
export function writeSmall(value: unknown): Uint8Array | undefined {
  // A getter on the value could call this function reentrantly.
  if (slab.isWriting) return undefined
  if (slab.start + SMALL_BYTES + SLACK_BYTES > slab.bytes.length) {
    slab.memory = new ArrayBuffer(SLAB_BYTES)
    slab.bytes = new Uint8Array(slab.memory)
    slab.start = 0
  }
  const { bytes, start } = slab
  slab.limit = start + SMALL_BYTES
  slab.isWriting = true
  try {
    const end = write(bytes, start, value)
    if (end > slab.limit) return undefined
    slab.start = end
    return new Uint8Array(slab.memory, start, end - start)
  } finally {
    slab.isWriting = false
  }
}

function write(bytes: Uint8Array, at: number, value: unknown): number {
  if (at > slab.limit) return FAILED
  if (typeof value === 'number') return number(bytes, at, value)
  if (typeof value === 'string') return string(bytes, at, value)
  if (typeof value === 'boolean' || value === null) return ascii(bytes, at, String(value))
  if (typeof value !== 'object' || (value as { readonly toJSON?: unknown }).toJSON !== undefined) return FAILED
  if (Array.isArray(value)) return array(bytes, at, value)
  return value.constructor === Object ? object(bytes, at, value as Record<string, unknown>) : FAILED
}

function object(bytes: Uint8Array, start: number, fields: Record<string, unknown>): number {
  let at = start
  bytes[at++] = 0x7b
  for (const name in fields) {
    // V8 optimizes `hasOwnProperty` away in this loop, but not `Object.hasOwn`.
    if (!Object.prototype.hasOwnProperty.call(fields, name)) continue
    if (at > start + 1) bytes[at++] = 0x2c
    at = string(bytes, at, name)
    if (at === FAILED) return FAILED
    bytes[at] = 0x3a
    at = write(bytes, at + 1, fields[name])
    if (at === FAILED) return FAILED
  }
  bytes[at] = 0x7d
  return at + 1
}

function array(bytes: Uint8Array, start: number, items: readonly unknown[]): number {
  let at = start
  bytes[at++] = 0x5b
  for (const item of items) {
    if (at > start + 1) bytes[at++] = 0x2c
    at = write(bytes, at, item)
    if (at === FAILED) return FAILED
  }
  bytes[at] = 0x5d
  return at + 1
}

function string(bytes: Uint8Array, start: number, text: string): number {
  const end = ascii(bytes, start + 1, text)
  if (end === FAILED) return FAILED
  bytes[start] = bytes[end] = 0x22
  return end + 1
}

function ascii(bytes: Uint8Array, start: number, text: string): number {
  const { length } = text
  if (start + length > slab.limit) return FAILED
  for (let index = 0; index < length; index++) {
    const code = text.charCodeAt(index)
    if (code < 0x20 || code >= 0x80 || code === 0x22 || code === 0x5c) return FAILED
    bytes[start + index] = code
  }
  return start + length
}

function number(bytes: Uint8Array, start: number, value: number): number {
  // Larger numbers may be read back as bigints, and JSON has none that are not finite.
  if (!(value >= 0 && value < 1e15 && Math.floor(value) === value))
    return Math.abs(value) <= Number.MAX_SAFE_INTEGER ? ascii(bytes, start, `${value}`) : FAILED
  let end = start + 1
  for (let bound = 10; bound <= value; bound *= 10) end++
  // The digits are computed in two halves, because integers of 32 bits divide much faster.
  const high = value < BILLION ? 0 : Math.floor(value / BILLION) | 0
  let rest = (value - high * BILLION) | 0
  for (let at = end - 1; at >= start; at--) {
    if (at === end - 10) rest = high
    const next = (rest / 10) | 0
    bytes[at] = 0x30 + rest - 10 * next
    rest = next
  }
  return end
}
