// `JSON.parse` rounds an integer beyond 2⁵³, and a reviver makes it ten times slower. Such integers are therefore read
// from the bytes, and `JSON.parse` gets a short placeholder for each.
//
// The search for digits cannot always tell that they are inside a string. A placeholder is padded with tabs, which a
// string must not contain, so such a mistake fails the parse and never changes a value.
import { asBuffer } from '../memory/as-buffer.ts'

interface TextBuffer extends Uint8Array {
  toString(encoding?: 'utf8', start?: number, end?: number): string
}
declare const Buffer: { allocUnsafeSlow(size: number): TextBuffer }

/** Returns the value that `holder[key]` gets for a long integer. */
export type IntegerReader = (integer: bigint, holder: object, key: string | number) => unknown

const TAB = 0x09
const SPACE = 0x20
const QUOTE = 0x22
const COMMA = 0x2c
const MINUS = 0x2d
const POINT = 0x2e
const ZERO = 0x30
const COLON = 0x3a
const LEFT_BRACKET = 0x5b
const BACKSLASH = 0x5c
const RIGHT_BRACKET = 0x5d
const LETTER_E = 0x65
const RIGHT_BRACE = 0x7d

const MAX_SAFE = String(Number.MAX_SAFE_INTEGER)
/** The digits of the shortest integer beyond the safe range. */
const LONG_DIGITS = 16
/** The placeholder of integer number N is `-990NNNNNN`. */
const FIRST_PLACEHOLDER = -990_000_000
const MAX_PLACEHOLDERS = 1_000_000
/** Matches every way to write the value of a placeholder, and a few other numbers. */
const LIKE_PLACEHOLDER = /-9[89]\d{7}(?!\d)|-[0.]*9\.?[89][\d.]*[eE]/
const SHARED_BYTES = 64 * 1_024

/** Memory for a copy of the JSON. */
type Scratch = readonly [bytes: TextBuffer, view: DataView]
let shared: Scratch | undefined

/** JSON that has integers beyond the safe range. */
export class LongIntegerJson {
  /** The JSON with a placeholder for each long integer. */
  readonly text: string
  /** Null if the placeholders cannot be told from the other numbers. */
  readonly #integers: readonly bigint[] | null

  /** Returns null if the UTF-8 from `start` on has no long integer, so that `JSON.parse` rounds none. */
  static of(bytes: Uint8Array, start = 0): LongIntegerJson | null {
    const first = findLongInteger(bytes, start, start)
    return first < 0 ? null : new LongIntegerJson(bytes, start, first)
  }

  private constructor(bytes: Uint8Array, start: number, first: number) {
    const [copy, view] = bytes.length > SHARED_BYTES ? allocate(bytes.length) : (shared ??= allocate(SHARED_BYTES))
    const integers: bigint[] = []
    copy.set(bytes)
    for (let at = first, end = at; at >= 0; at = findLongInteger(bytes, start, end)) {
      end = endOfDigits(bytes, at + LONG_DIGITS)
      const isNegative = at > start && bytes[at - 1] === MINUS
      const magnitude = readDigits(copy, view, at, end)
      writePlaceholder(view, isNegative ? at - 1 : at, end, integers.length)
      integers.push(isNegative ? -magnitude : magnitude)
    }
    const isAmbiguous = bytes.includes(MINUS) && LIKE_PLACEHOLDER.test((asBuffer(bytes) as TextBuffer).toString())
    this.#integers = isAmbiguous || integers.length > MAX_PLACEHOLDERS ? null : integers
    this.text = copy.toString('utf8', start, bytes.length)
  }

  /** Returns the value as the only item of a list, or null if the JSON is invalid or needs a reviver after all. */
  parse(read: IntegerReader): [unknown] | null {
    if (this.#integers === null) return null
    try {
      const root: [unknown] = [JSON.parse(this.text)]
      replacePlaceholders(root, this.#integers, read)
      return root
    } catch {
      return null
    }
  }
}

function allocate(size: number): Scratch {
  const bytes = Buffer.allocUnsafeSlow(size)
  return [bytes, new DataView(bytes.buffer)]
}

/** Returns the position of the first digit of the next long integer, or -1. It must cover one of every 16 bytes. */
function findLongInteger(bytes: Uint8Array, start: number, from: number): number {
  for (let probe = from + LONG_DIGITS - 1; probe < bytes.length; probe += LONG_DIGITS) {
    if (!isDigit(bytes[probe] as number)) continue
    let first = probe
    while (first > from && isDigit(bytes[first - 1] as number)) first--
    probe = endOfDigits(bytes, probe)
    if (!isLongInteger(bytes, start, first, probe)) continue
    if (!isInString(bytes, from, first)) return first
    while (probe < bytes.length && bytes[probe] !== QUOTE) probe++
  }
  return -1
}

function isLongInteger(bytes: Uint8Array, start: number, first: number, end: number): boolean {
  if (end - first < LONG_DIGITS || bytes[first] === ZERO) return false
  const sign = first > start && bytes[first - 1] === MINUS ? first - 1 : first
  if (sign > start && !precedesValue(bytes[sign - 1] as number)) return false
  const after = end < bytes.length ? (bytes[end] as number) : SPACE
  if (after === POINT || (after | SPACE) === LETTER_E) return false
  if (end - first > LONG_DIGITS) return true
  let same = 0
  while (same < LONG_DIGITS - 1 && bytes[first + same] === MAX_SAFE.charCodeAt(same)) same++
  return (bytes[first + same] as number) > MAX_SAFE.charCodeAt(same)
}

/** Whether the nearest earlier quote is escaped, or is followed by something that cannot follow a string. */
function isInString(bytes: Uint8Array, from: number, at: number): boolean {
  let quote = at - 1
  while (quote >= from && bytes[quote] !== QUOTE) quote--
  if (quote < from) return false
  const after = bytes[quote + 1] as number
  if (after > SPACE && after !== COLON && after !== COMMA && after !== RIGHT_BRACKET && after !== RIGHT_BRACE)
    return true
  return bytes[quote - 1] === BACKSLASH && bytes[quote - 2] !== BACKSLASH
}

function precedesValue(byte: number): boolean {
  return byte === COLON || byte === COMMA || byte === LEFT_BRACKET || byte <= SPACE
}

function isDigit(byte: number): boolean {
  return (byte - ZERO) >>> 0 <= 9
}

function endOfDigits(bytes: Uint8Array, from: number): number {
  let end = from
  while (end < bytes.length && isDigit(bytes[end] as number)) end++
  return end
}

/** V8 computes an integer in registers if the result is limited to 64 bits. 2⁶⁴ is 1,844.67 × 10¹⁶. */
function readDigits(bytes: TextBuffer, view: DataView, start: number, end: number): bigint {
  let high = 0
  for (let at = start; at < end - 16 && high < 1_844; at++) high = high * 10 + (bytes[at] as number) - ZERO
  if (high >= 1_844) return BigInt(bytes.toString('utf8', start, end))
  const middle = (fourDigits(view, end - 16) * 10_000 + fourDigits(view, end - 12)) | 0
  const low = (fourDigits(view, end - 8) * 10_000 + fourDigits(view, end - 4)) | 0
  return BigInt.asUintN(64, (BigInt(high | 0) * 100_000_000n + BigInt(middle)) * 100_000_000n + BigInt(low))
}

/** Converts the digits to two pairs at once, and then joins the pairs. */
function fourDigits(view: DataView, at: number): number {
  const digits = view.getInt32(at, true) & 0x0f_0f_0f_0f
  const pairs = (Math.imul(digits, 10) + (digits >>> 8)) & 0x00_ff_00_ff
  return (pairs & 0xff) * 100 + (pairs >>> 16)
}

function writePlaceholder(view: DataView, start: number, end: number, index: number): void {
  // These are the bytes of `-990000000`, and six tabs.
  view.setInt32(start, 0x2d_39_39_30)
  view.setInt32(start + 4, 0x30_30_30_30)
  view.setInt32(start + 8, 0x30_30_09_09)
  view.setInt32(start + 12, 0x09_09_09_09)
  for (let at = start + 16; at < end; at++) view.setUint8(at, TAB)
  for (let at = start + 9, rest = index; rest > 0; at--, rest = (rest / 10) | 0) view.setUint8(at, ZERO + (rest % 10))
}

function replacePlaceholders(holder: object, integers: readonly bigint[], read: IntegerReader): void {
  if (Array.isArray(holder))
    for (let at = 0; at < holder.length; at++) {
      const item: unknown = holder[at]
      if (isPlaceholder(item)) holder[at] = read(integers[FIRST_PLACEHOLDER - item] as bigint, holder, at)
      else if (typeof item === 'object' && item !== null) replacePlaceholders(item, integers, read)
    }
  else {
    const fields = holder as Record<string, unknown>
    for (const name in fields) {
      const field = fields[name]
      if (isPlaceholder(field)) fields[name] = read(integers[FIRST_PLACEHOLDER - field] as bigint, holder, name)
      else if (typeof field === 'object' && field !== null) replacePlaceholders(field, integers, read)
    }
  }
}

function isPlaceholder(value: unknown): value is number {
  return typeof value === 'number' && value <= FIRST_PLACEHOLDER && value > FIRST_PLACEHOLDER - MAX_PLACEHOLDERS
}
