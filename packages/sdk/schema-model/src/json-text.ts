import { checkLength, checkNesting, InvalidSchema } from './limits.ts'

/** TypeScript has no types yet for `JSON.rawJSON`, nor for a reviver's access to the source text. */
const { rawJSON } = JSON as unknown as { readonly rawJSON: (text: string) => object }

/**
 * Matches a string or a bracket. Use it only on valid JSON, because an unterminated string makes matching very slow.
 */
const TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|[[\]{}]/g

/** Parses JSON. The `numbers` callback receives each number's source text, so that it can preserve precision. */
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

/** Matches a string or a comment. Unterminated ones match too, which keeps the running time linear. */
const TEXT_OR_COMMENT = /"[^"\\]*(?:\\[^][^"\\]*)*"?|\/\*(?:[^]*?\*\/|[^]*)|\/\/[^\n]*/g

/** Strips comments, which Avro for Java allows in schemas. Many files start with a licence comment. */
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
    significantDigits(source) === significantDigits(String(value)) ? exactInteger(source, value) : rawJSON(source)
  return sortedJson(parseJson(text, exact))
}

/** Returns only the significant digits: `-0.0120e5` gives `12`. */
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

/** Parses JSON without rounding large integers. */
export function parseExactJson(text: string): unknown {
  // Most schemas have no large integers, so skip the slower exact parsing for them.
  return /\d{16}/.test(text) ? parseJson(text, exactInteger) : parseJson(text)
}

/** Converts a raw JSON number to a bigint if it is an integer, or else to a number. Other values are unchanged. */
export function unwrapNumber(value: unknown): unknown {
  if (typeof value !== 'object' || value === null || !isExact(value)) return value
  const { rawJSON: digits } = value as { readonly rawJSON: string }
  return /^-?\d+$/.test(digits) ? BigInt(digits) : Number(digits)
}

/** Keeps an integer as raw JSON if a JavaScript number would round it. */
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
