import {
  isIntegerText,
  isRawNumber,
  isUnsafeInteger,
  type NumberReader,
  parseJsonNumbers,
  rawNumber,
  significantDigits,
} from '@millrace/base'
import { checkLength, checkNesting, InvalidSchema } from './limits.ts'

/** Matches a string or a bracket. An unterminated string matches too, which keeps the running time linear. */
const TOKEN = /"[^"\\]*(?:\\[^][^"\\]*)*"?|[[\]{}]/g

/** Parses a schema. Large integers keep their digits, unless `numbers` chooses the value of each number. */
export function parseJson(text: string, numbers?: NumberReader): unknown {
  checkLength(text)
  try {
    // A syntax error is reported first, and the reviver must not meet a nesting that overflows the stack.
    JSON.parse(text)
    checkNesting(nestingDepth(text))
    return numbers === undefined ? parseToWrite(text) : parseJsonNumbers(text, 'all', numbers)
  } catch (error) {
    if (error instanceof InvalidSchema) throw error
    throw new InvalidSchema(`the schema is not JSON: ${(error as Error).message}`)
  }
}

/** Parses JSON that will be serialized again, so that large integers keep their digits. No schema limits apply. */
export function parseToWrite(text: string): unknown {
  return parseJsonNumbers(text, 'long', exactInteger)
}

/** Matches a string or a comment. Unterminated ones match too, which keeps the running time linear. */
const TEXT_OR_COMMENT = /"[^"\\]*(?:\\[^][^"\\]*)*"?|\/\*(?:[^]*?\*\/|[^]*)|\/\/[^\r\n]*/g

/** Strips comments, which Avro for Java allows in schemas. Many files start with a licence comment. */
export function withoutComments(text: string): string {
  return text.replaceAll(TEXT_OR_COMMENT, (token) => (token.startsWith('"') ? token : ' '))
}

/** Returns how deeply the arrays and objects of a text are nested. The text need not be valid JSON. */
export function nestingDepth(json: string): number {
  let depth = 0
  let max = 0
  for (const [token] of json.matchAll(TOKEN))
    if (token === '{' || token === '[') max = Math.max(max, ++depth)
    else if (token === '}' || token === ']') depth--
  return max
}

/**
 * Strips the whitespace from valid JSON. It works on the text, because parsing could reorder members and change digits.
 */
export function compactJson(text: string): string {
  return text.replaceAll(/"[^"\\]*(?:\\.[^"\\]*)*"|\s+/g, (token) =>
    token.startsWith('"') ? (token.includes('\\') ? JSON.stringify(JSON.parse(token)) : token) : '',
  )
}

/** JSON whose members are sorted by name. */
export function sortedJson(value: unknown): string {
  return JSON.stringify(sortKeys(value))
}

/**
 * Normalizes JSON: sorts the members of objects, and writes each number in its shortest form unless that would lose
 * precision.
 */
export function normalizedJson(text: string): string {
  const exact = (source: string, value: number): unknown =>
    significantDigits(source) === significantDigits(String(value)) ? exactInteger(source, value) : rawNumber(source)
  return sortedJson(parseJson(text, exact))
}

export function sortKeys(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(sortKeys)
  if (typeof value !== 'object' || value === null || isRawNumber(value)) return value
  const names = Object.keys(value).sort()
  return Object.fromEntries(names.map((name) => [name, sortKeys((value as Record<string, unknown>)[name])]))
}

/** Converts a raw JSON number to a bigint if it is an integer, or else to a number. Other values are unchanged. */
export function unwrapNumber(value: unknown): unknown {
  if (!isRawNumber(value)) return value
  return isIntegerText(value.rawJSON) ? BigInt(value.rawJSON) : Number(value.rawJSON)
}

/** Keeps an integer as raw JSON if a JavaScript number would round it. */
function exactInteger(source: string, value: number): unknown {
  return isUnsafeInteger(source, value) ? rawNumber(source) : value
}

/** Writes numbers as Java does: `1.0` keeps its fraction and differs from `1`. */
export function numberOfJava(source: string, value: number): unknown {
  if (isIntegerText(source)) return exactInteger(source, value)
  const java = doubleJson(value)
  return Number.isFinite(value) && java !== String(value) ? rawNumber(java) : value
}

// oxlint-disable-next-line no-control-regex
const ESCAPED = /[\u0000-\u001f\ud800-\udfff]/

/** Serializes a string as Jackson does: characters beyond 16 bits become two escapes, and hex digits are uppercase. */
export function textJson(text: string): string {
  const json = JSON.stringify(text)
  if (!ESCAPED.test(text)) return json
  return json
    .replaceAll(/\\\\|\\u00[01][0-9a-f]/g, (escape) => escape.slice(0, 2) + escape.slice(2).toUpperCase())
    .replaceAll(/[\ud800-\udfff]/g, (half) => `\\u${half.charCodeAt(0).toString(16).toUpperCase()}`)
}

/** Formats a 64-bit float as JSON in Java's notation, such as `1.0E10`. */
export function doubleJson(value: number): string {
  if (!Number.isFinite(value)) return `"${value}"`
  return javaNumber(value, Math.abs(value).toExponential())
}

/** Formats a 32-bit float as JSON, with the fewest digits that identify it. */
export function floatJson(value: number): string {
  const rounded = Math.fround(value)
  if (!Number.isFinite(rounded)) return `"${rounded}"`
  let digits = 0
  while (digits < 8 && Math.fround(Number(rounded.toExponential(digits))) !== rounded) digits++
  return javaNumber(rounded, Math.abs(rounded).toExponential(digits))
}

/** Formats a schemaless number as JSON. */
export function numberJson(value: number): string {
  return Number.isSafeInteger(value) && !Object.is(value, -0) ? String(value) : doubleJson(value)
}

/**
 * Reformats `d.ddde±n` like Java's `Double.toString`: always with a decimal point, and with an exponent only outside
 * the range 0.001 to 10,000,000.
 */
function javaNumber(value: number, exponential: string): string {
  const sign = value < 0 || Object.is(value, -0) ? '-' : ''
  const [mantissa = '', power = '0'] = exponential.split('e')
  const digits = mantissa.replace('.', '').replace(/0+$/, '') || '0'
  const exponent = Number(power)
  if (exponent < -3 || exponent >= 7) return `${sign}${digits[0]}.${digits.slice(1) || '0'}E${exponent}`
  if (exponent < 0) return `${sign}0.${'0'.repeat(-exponent - 1)}${digits}`
  const whole = digits.slice(0, exponent + 1).padEnd(exponent + 1, '0')
  return `${sign}${whole}.${digits.slice(exponent + 1) || '0'}`
}
