// A fast JSON parser for simple values: scalars, and flat objects with known fields, in ASCII without whitespace. Each
// function returns undefined for any other input, such as escapes, exponents or invalid JSON.
import { asciiText } from '@millrace/client/internal'

export type Read = (bytes: Uint8Array) => unknown

/** A double holds integers of this many digits exactly, so dividing one by a power of ten rounds correctly. */
const MAX_DIGITS = 15
/** The longest string that is built by concatenation. V8 would represent a longer one as a rope. */
const MAX_JOINED = 12
const MAX_READERS = 256
const TEXT_SLOTS = 256

const QUOTE = 0x22
const MINUS = 0x2d
const POINT = 0x2e
const ZERO = 0x30
const NINE = 0x39
const BACKSLASH = 0x5c
const WORDS = [true, false, null].map((value) => ({ value, word: [...Buffer.from(String(value))] }))
const UTF8 = new TextDecoder()

/** The position after the last scalar that was read. */
const cursor = { at: 0 }
/**
 * The most recently parsed object, which `isUnchanged` compares against. Remembering one object is enough, because a
 * record usually reaches its sinks before the next record is parsed.
 */
const last: { bytes: Uint8Array | null; names: readonly string[]; values: readonly unknown[] } = {
  bytes: null,
  names: [],
  values: [],
}
/** The short string that was read last with each hash. Comparing it is faster than building it again. */
const recentTexts = Array.from({ length: TEXT_SLOTS }, () => '')
/** The generated object readers. All tasks share this cache, so that V8 has to optimize each reader only once. */
const readers = new Map<string, Read>()

/**
 * Whether `object` still has exactly the fields and values that were parsed from `bytes`. Always false unless `bytes`
 * is the most recently parsed object.
 */
export function isUnchanged(object: unknown, bytes: Uint8Array): boolean {
  if (bytes !== last.bytes) return false
  const fields = object as Readonly<Record<string, unknown>>
  const { names, values } = last
  let at = 0
  for (const name in fields) if (name !== names[at] || fields[name] !== values[at++]) return false
  return at === names.length
}

export function readScalar(bytes: Uint8Array): unknown {
  const value = scalar(bytes, 0)
  return cursor.at === bytes.length ? value : undefined
}

/**
 * Returns a function that parses JSON objects with exactly these fields. The function is generated code, because a
 * generic parser would be no faster than `JSON.parse`.
 */
export function objectReader(names: readonly string[]): Read | undefined {
  const id = JSON.stringify(names)
  if (readers.has(id) || readers.size >= MAX_READERS || names.length === 0 || names.includes('__proto__'))
    return readers.get(id)
  const steps = names.map((name, index) => {
    const label = [...Buffer.from(`${index === 0 ? '{' : ','}${JSON.stringify(name)}:`)]
    const differs = label.map((byte, offset) => `bytes[at + ${offset}] !== ${byte}`).join(' || ')
    return `if (at + ${label.length} >= length || ${differs}) return
      const v${index} = scalar(bytes, at + ${label.length})
      if (v${index} === undefined) return
      at = cursor.at`
  })
  const fields = names.map((name, index) => `${JSON.stringify(name)}: v${index}`)
  const code = `const values = [${names.map(() => 'null').join()}]
  return (bytes) => {
    const { length } = bytes
    let at = 0
    ${steps.join('\n')}
    if (at + 1 !== length || bytes[at] !== 0x7d) return
    last.bytes = bytes
    last.names = names
    last.values = values
    ${names.map((_, index) => `values[${index}] = v${index}`).join('\n')}
    return { ${fields.join()} }
  }`
  try {
    // oxlint-disable-next-line typescript/no-implied-eval -- Names get into the code only as JSON strings and numbers.
    const create = new Function('scalar', 'cursor', 'last', 'names', code) as (...parts: unknown[]) => Read
    readers.set(id, create(scalar, cursor, last, names))
  } catch (error) {
    // Tolerate EvalError, which Node throws if it runs with --disallow-code-generation-from-strings.
    if (!(error instanceof EvalError)) throw error
  }
  return readers.get(id)
}

function scalar(bytes: Uint8Array, start: number): unknown {
  const first = bytes[start] ?? 0
  if (first === QUOTE) return string(bytes, start + 1)
  if (first > NINE) return literal(bytes, start)
  if (first !== MINUS) return number(bytes, start)
  const value = number(bytes, start + 1)
  return value === undefined ? undefined : -value
}

function literal(bytes: Uint8Array, start: number): boolean | null | undefined {
  const found = WORDS.find(({ word }) => word.every((byte, offset) => bytes[start + offset] === byte))
  cursor.at = start + (found?.word.length ?? 0)
  return found?.value
}

function number(bytes: Uint8Array, start: number): number | undefined {
  const { length } = bytes
  let at = start
  let digits = 0
  let point = -1
  // The first nine digits fit into 32 bits, which multiply much faster than a double.
  let small = 0
  for (const end = Math.min(length, start + 9); at < end; at++) {
    const digit = (bytes[at] as number) - ZERO
    if (digit < 0 || digit > 9) break
    small = (10 * small + digit) | 0
  }
  digits = small
  for (; at < length; at++) {
    const byte = bytes[at] as number
    if (byte >= ZERO && byte <= NINE) digits = 10 * digits + (byte - ZERO)
    else if (byte === POINT && point < 0) point = at
    else break
  }
  cursor.at = at
  const whole = (point < 0 ? at : point) - start
  if (whole === 0 || point === at - 1 || whole > MAX_DIGITS) return undefined
  if (whole > 1 && bytes[start] === ZERO) return undefined
  // `| 0` lets V8 store a small integer without an allocation.
  if (point < 0) return whole < 10 ? digits | 0 : digits
  // A sum of fractions often has 16 or 17 digits.
  if (at - start > MAX_DIGITS) return Number(asciiText(bytes, start, at))
  let scale = 1
  for (let index = point + 1; index < at; index++) scale *= 10
  return digits / scale
}

function string(bytes: Uint8Array, start: number): string | undefined {
  let hash = 0
  for (let end = start; end < bytes.length; end++) {
    const byte = bytes[end] as number
    if (byte < 0x20 || byte >= 0x80 || byte === BACKSLASH) break
    if (byte === QUOTE) {
      cursor.at = end + 1
      return end - start > MAX_JOINED ? UTF8.decode(bytes.subarray(start, end)) : interned(bytes, start, end, hash)
    }
    hash = (31 * hash + byte) & (TEXT_SLOTS - 1)
  }
  return undefined
}

// oxlint-disable-next-line max-params -- an options object would be one more allocation per string.
function interned(bytes: Uint8Array, start: number, end: number, hash: number): string {
  const known = recentTexts[hash] as string
  let at = start
  if (known.length === end - start) while (at < end && known.charCodeAt(at - start) === bytes[at]) at++
  return at === end && at > start ? known : (recentTexts[hash] = asciiText(bytes, start, end))
}
