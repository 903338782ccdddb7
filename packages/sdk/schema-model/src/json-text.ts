import { checkLength, checkNesting, InvalidSchema } from './limits.ts'

/** `JSON.rawJSON` and the source of a number, which TypeScript does not know yet. */
const { rawJSON } = JSON as unknown as { readonly rawJSON: (text: string) => object }

/** A string or a structural character. Only for JSON that is known to be valid: with a missing quote, matching would take very long. */
const TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|[[\]{}]/g

/** Parses JSON. `numbers` may keep what a number would lose. */
export function parseJson(text: string, numbers?: (source: string, value: number) => unknown): unknown {
  checkLength(text)
  try {
    const value: unknown = JSON.parse(text)
    checkNesting(nestingDepth(text))
    if (numbers === undefined) return value
    return JSON.parse(text, (_key, part: unknown, context?: { readonly source?: string }) =>
      typeof part === 'number' ? numbers(context?.source ?? String(part), part) : part,
    )
  } catch (error) {
    if (error instanceof InvalidSchema) throw error
    throw new InvalidSchema(`the schema is not JSON: ${(error as Error).message}`)
  }
}

/** A string or a comment. Each may be unterminated, so that matching stays linear. */
const TEXT_OR_COMMENT = /"[^"\\]*(?:\\[^][^"\\]*)*"?|\/\*(?:[^]*?\*\/|[^]*)|\/\/[^\n]*/g

/** Avro for Java allows comments in its schemas, and many files begin with one about the licence. */
export function withoutComments(text: string): string {
  return text.replaceAll(TEXT_OR_COMMENT, (token) => (token.startsWith('"') ? token : ' '))
}

function nestingDepth(json: string): number {
  let depth = 0
  let max = 0
  for (const [token] of json.matchAll(TOKEN))
    if (token === '{' || token === '[') max = Math.max(max, ++depth)
    else if (token === '}' || token === ']') depth--
  return max
}

/** Strips the white space from valid JSON. Members keep their order, and numbers their digits, which objects of JavaScript would change. */
export function compactJson(text: string): string {
  return text.replaceAll(/"[^"\\]*(?:\\.[^"\\]*)*"|\s+/g, (token) =>
    token.startsWith('"') ? (token.includes('\\') ? JSON.stringify(JSON.parse(token)) : token) : '',
  )
}

/** JSON whose members are sorted by name. */
export function sortedJson(value: unknown): string {
  return JSON.stringify(sortKeys(value))
}

/** The text with sorted members, and with numbers in their shortest form unless that has another value. */
export function normalizedJson(text: string): string {
  const exact = (source: string, value: number): unknown =>
    significantDigits(source) === significantDigits(String(value)) ? exactInteger(source, value) : rawJSON(source)
  return sortedJson(parseJson(text, exact))
}

/** Without sign, point and exponent, and without leading and trailing zeros. */
function significantDigits(number: string): string {
  return /[1-9](?:\d*[1-9])?/.exec(number.replace(/e.*/i, '').replace('.', ''))?.[0] ?? ''
}

export function sortKeys(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(sortKeys)
  if (typeof value !== 'object' || value === null || isExact(value)) return value
  const names = Object.keys(value).sort()
  return Object.fromEntries(names.map((name) => [name, sortKeys((value as Record<string, unknown>)[name])]))
}

function isExact(value: object): boolean {
  return 'rawJSON' in value && Object.getPrototypeOf(value) === null
}

/** Parses JSON whose large integers keep all digits. */
export function parseExactJson(text: string): unknown {
  // Most schemas have none, and are read faster without this.
  return /\d{16}/.test(text) ? parseJson(text, exactInteger) : parseJson(text)
}

/** The value of a number that kept its digits, a bigint for an integer; other values are unchanged. */
export function unwrapNumber(value: unknown): unknown {
  if (typeof value !== 'object' || value === null || !isExact(value)) return value
  const { rawJSON: digits } = value as { readonly rawJSON: string }
  return /^-?\d+$/.test(digits) ? BigInt(digits) : Number(digits)
}

/** Integers that a number would round keep all digits. */
function exactInteger(source: string, value: number): unknown {
  return Number.isSafeInteger(value) || !/^-?\d+$/.test(source) ? value : rawJSON(source)
}

/** Writes numbers as Java does: `1.0` keeps its fraction and differs from `1`. */
export function numberOfJava(source: string, value: number): unknown {
  if (/^-?\d+$/.test(source)) return exactInteger(source, value)
  const size = Math.abs(value)
  if (size === 0 || (size >= 1e-3 && size < 1e7))
    return Number.isInteger(value) ? rawJSON(`${source.startsWith('-') ? '-' : ''}${size}.0`) : value
  const [digits = '', exponent = ''] = value.toExponential().split('e')
  return Number.isFinite(value)
    ? rawJSON(`${digits.includes('.') ? digits : `${digits}.0`}E${Number(exponent)}`)
    : value
}
