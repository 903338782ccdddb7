import { ByteReader } from './byte-reader.ts'
import { decimalReader } from './decimal.ts'
import { TYPE } from './table-map.ts'

/**
 * A parsed JSON value. Scalars are kept as text, so that numbers lose no digits. Objects keep their keys in MySQL's
 * order.
 */
export type JsonNode = string | JsonNode[] | Map<string, JsonNode>

const SMALL_OBJECT = 0
const LARGE_OBJECT = 1
const LARGE_ARRAY = 3
const LITERAL = 4
const LITERALS = ['null', 'true', 'false']

/** Reads a value in MySQL's binary format. Empty input means null. */
export function readJson(bytes: Buffer): JsonNode {
  return bytes.length === 0 ? 'null' : readNode(bytes.readUInt8(), bytes.subarray(1))
}

/** Serializes a JSON value without whitespace, as Debezium does. */
export function jsonText(node: JsonNode): string {
  if (typeof node === 'string') return node
  if (Array.isArray(node)) return `[${node.map(jsonText).join()}]`
  return `{${Array.from(node, ([key, value]) => `${JSON.stringify(key)}:${jsonText(value)}`).join()}}`
}

/** Normalizes JSON from a query to match `jsonText`: no whitespace, and the same notation for large numbers. */
export function compactJson(text: string): string {
  const parts: string[] = []
  for (let at = 0; ;) {
    const start = text.indexOf('"', at)
    parts.push(compactPart(text.slice(at, start < 0 ? text.length : start)))
    if (start < 0) return parts.join('')
    at = endOfString(text, start + 1) + 1
    parts.push(text.slice(start, at))
  }
}

const QUERIED_TIME = /"((?:\d{4}-\d\d-\d\d |-?\d?)\d\d:\d\d:\d\d)\.(\d{6})"/g
const QUERIED_BYTES = /"base64:type\d+:([^"]*)"/g

/**
 * Rewrites the temporal and binary values in queried JSON to the format that the binlog reader produces. Use the result
 * only for comparisons: a query returns these values as strings, so real strings that look like them are rewritten too.
 */
export function comparedJson(text: string): string {
  return text
    .replaceAll(QUERIED_TIME, (_all, time: string, micros: string) => `"${time}${`.${micros}`.replace(/\.?0*$/, '')}"`)
    .replaceAll(QUERIED_BYTES, (_all, base64: string) => `"${base64.replaceAll('\\n', '')}"`)
}

/** Returns the index of a string's closing quote. A regular expression could overflow the stack on a long string. */
function endOfString(text: string, from: number): number {
  for (let end = text.indexOf('"', from); ; end = text.indexOf('"', end + 1)) {
    let backslashes = 0
    while (text[end - 1 - backslashes] === '\\') backslashes++
    if (backslashes % 2 === 0) return end
  }
}

/** Compacts a piece of JSON text that lies outside string literals. */
function compactPart(text: string): string {
  return text.replaceAll(/\s+|-?\d[\d.eE+-]*/g, (token) =>
    /e|^-?0\.0{6}\d*[1-9]$/i.test(token) ? doubleText(Number(token)) : token.trim(),
  )
}

/** Reads a value from the start of the buffer, which may have trailing bytes. */
function readNode(type: number, value: Buffer): JsonNode {
  if (type <= LARGE_ARRAY) return readContainer(type, value)
  const from = new ByteReader(value)
  switch (type) {
    case LITERAL:
      return LITERALS[from.u8()] ?? 'null'
    case 5:
      return String(from.int(2))
    case 6:
      return String(from.u16())
    case 7:
      return String(from.int(4))
    case 8:
      return String(from.u32())
    case 9:
      return String(from.i64())
    case 10:
      return String(from.u64())
    case 11:
      return doubleText(from.f64())
    case 12:
      return JSON.stringify(from.text(readLength(from)))
    case 15: {
      const fieldType = from.u8()
      return readOpaque(fieldType, new ByteReader(from.slice(readLength(from))))
    }
    default:
      throw new Error(`JSON values of the type ${type} cannot be read.`)
  }
}

/** Formats a double so that it parses back as a floating-point number, never as an integer. */
function doubleText(value: number): string {
  if (!Number.isInteger(value)) return String(value)
  return Math.abs(value) < 1e16 ? `${Object.is(value, -0) ? '-0' : value}.0` : value.toExponential()
}

/** Reads a variable-length integer: seven bits per byte, with the high bit set if more bytes follow. */
function readLength(from: ByteReader): number {
  let length = 0
  for (let unit = 1; ; unit *= 128) {
    const byte = from.u8()
    length += (byte & 127) * unit
    if (byte < 128) return length
  }
}

/** Reads an object or array. Its header has the offsets of the keys and values, and stores short values inline. */
function readContainer(type: number, value: Buffer): JsonNode {
  const isLarge = type === LARGE_OBJECT || type === LARGE_ARRAY
  const isObject = type === SMALL_OBJECT || type === LARGE_OBJECT
  const size = isLarge ? 4 : 2
  const from = new ByteReader(value)
  const count = from.uint(size)
  from.skip(size)
  const keys = Array.from({ length: isObject ? count : 0 }, () => {
    const start = from.uint(size)
    return value.toString('utf8', start, start + from.u16())
  })
  const values = Array.from({ length: count }, () => {
    const own = from.u8()
    const isInline = (own >= LITERAL && own <= 6) || (isLarge && (own === 7 || own === 8))
    const start = isInline ? from.offset : value.readUIntLE(from.offset, size)
    from.skip(size)
    return readNode(own, value.subarray(start))
  })
  if (!isObject) return values
  return new Map(keys.map((key, at) => [key, values[at] ?? 'null']))
}

/** Reads an opaque value, which wraps a non-JSON MySQL type such as DECIMAL. */
function readOpaque(type: number, from: ByteReader): string {
  if (type === TYPE.decimal) return decimalReader(from.u8(), from.u8())(from)
  const isTime = type === TYPE.oldTime
  if (!isTime && type !== TYPE.date && type !== TYPE.oldDatetime && type !== TYPE.oldTimestamp)
    return JSON.stringify(from.slice(from.remaining).toString('base64'))
  const packed = BigInt(from.i64())
  const positive = packed < 0n ? -packed : packed
  const two = (value: number): string => String(value).padStart(2, '0')
  const low = Number((positive >> 24n) & 0x1ffffn)
  const high = Number(positive >> 41n)
  const micros = Number(positive & 0xffffffn)
  const hours = isTime ? Number((positive >> 36n) & 1023n) : low >> 12
  const fraction = micros === 0 ? '' : `.${String(micros).padStart(6, '0').replace(/0+$/, '')}`
  const time = `${two(hours)}:${two((low >> 6) & 63)}:${two(low & 63)}${fraction}`
  if (isTime) return JSON.stringify(`${packed < 0n ? '-' : ''}${time}`)
  const months = high >> 5
  const date = `${String(Math.trunc(months / 13)).padStart(4, '0')}-${two(months % 13)}-${two(high & 31)}`
  return JSON.stringify(type === TYPE.date ? date : `${date} ${time}`)
}
