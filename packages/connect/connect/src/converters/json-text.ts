/** Formats strings and numbers exactly as Jackson, Kafka Connect's JSON library, does. */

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

/** A number that a JavaScript number cannot hold exactly. */
export class LongNumber {
  readonly text: string

  constructor(text: string) {
    this.text = text
  }

  get isWhole(): boolean {
    return WHOLE.test(this.text)
  }
}

const WHOLE = /^-?\d+$/

const MANY_DIGITS = /[\d.]{16}/

/** Parses JSON without rounding: numbers with many digits become a {@link LongNumber}. */
export function parseExactly(text: string): unknown {
  if (!MANY_DIGITS.test(text)) return JSON.parse(text)
  return JSON.parse(text, (_key, value: unknown, context?: { readonly source?: string }) => {
    const source = context?.source
    return typeof value === 'number' && source !== undefined && source.length > 15 ? new LongNumber(source) : value
  })
}

/** Parses JSON that will be serialized again, so that large integers keep their exact digits. */
export function parseToWrite(text: string): unknown {
  return JSON.parse(text, (_key, value: unknown, context?: { readonly source?: string }) => {
    const source = context?.source ?? ''
    return typeof value === 'number' && !Number.isSafeInteger(value) && WHOLE.test(source) ? rawJson(source) : value
  })
}

/** `JSON.rawJSON`, which TypeScript does not know yet. */
const rawJson = (JSON as unknown as { readonly rawJSON: (text: string) => object }).rawJSON
