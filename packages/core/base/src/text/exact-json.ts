/** The raw JSON functions, which TypeScript does not declare yet. */
const { rawJSON, isRawJSON } = JSON as unknown as { rawJSON(text: string): object; isRawJSON(value: unknown): boolean }

/** Returns a value that `JSON.stringify` writes as exactly these digits. */
export function rawNumber(digits: bigint | string): object {
  return rawJSON(String(digits))
}

/** Whether a value comes from `rawNumber`. */
export function isRawNumber(value: unknown): value is { readonly rawJSON: string } {
  return isRawJSON(value)
}

/** Returns what a JSON number is parsed as, given its text and the nearest double. */
export type NumberReader = (source: string, value: number) => unknown

/**
 * Patterns that find a kind of number in JSON. They can also match inside a string, which only costs time.
 *
 * - `long`: It has so many digits that a double may round it.
 * - `changed`: It may be written differently after parsing, such as `10.50`.
 */
const NUMBERS = {
  long: /[\d.]{16}/,
  changed: /(?:^|[:,[])\s*(?:-?(?:[\d.]{16,}|\d+\.\d*0|[\d.]+[eE][+-]?\d+|0\.0{6}\d*)|-0)\s*(?:[,}\]]|$)/,
  all: /\d/,
}

/**
 * Parses JSON, and lets `read` choose the value of each number. That is several times slower than `JSON.parse`, so it
 * is skipped for a text without a number of this `kind`. Throws like `JSON.parse`.
 */
export function parseJsonNumbers(text: string, kind: keyof typeof NUMBERS, read: NumberReader): unknown {
  return NUMBERS[kind].test(text) ? parseWith(text, read) : JSON.parse(text)
}

function parseWith(text: string, read: NumberReader): unknown {
  return JSON.parse(text, (_key, value: unknown, context?: { readonly source?: string }) =>
    typeof value === 'number' ? read(context?.source ?? String(value), value) : value,
  )
}

/** Whether a JSON number has neither a fraction nor an exponent. */
export function isIntegerText(source: string): boolean {
  return /^-?\d+$/.test(source)
}

/** Whether a JSON number is an integer that is too large for a JavaScript number. */
export function isUnsafeInteger(source: string, value: number): boolean {
  return !Number.isSafeInteger(value) && isIntegerText(source)
}

/** Returns only the significant digits of a JSON number: `-0.0120e5` gives `12`. */
export function significantDigits(source: string): string {
  return /[1-9](?:\d*[1-9])?/.exec(source.replace(/e.*/i, '').replace('.', ''))?.[0] ?? ''
}

/**
 * Parses JSON so that `JSON.stringify` reproduces every number exactly, even a 64-bit ID. Returns undefined for invalid
 * JSON.
 */
export function parseExactJson(text: string): unknown {
  try {
    return parseJsonNumbers(text, 'changed', (source, value) => (String(value) === source ? value : rawNumber(source)))
  } catch {
    return undefined
  }
}

/** Whether a value from `parseExactJson` is a JSON object. */
export function isJsonObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null && !Array.isArray(value) && !isRawNumber(value)
}
