import { isIntegerText, LongIntegerJson, parseJsonNumbers, significantDigits } from '@millrace/base'

// Each connector has its own copy of this module, so these symbols are registered globally.
const IS_LONG = Symbol.for('millrace.connect.longNumber')
const EXACT = Symbol.for('millrace.connect.exactValue')

/** A number that a JavaScript number cannot hold exactly. */
export class LongNumber {
  readonly text: string

  constructor(text: string) {
    this.text = text
  }

  get [IS_LONG](): boolean {
    return true
  }

  get isWhole(): boolean {
    return isIntegerText(this.text)
  }

  toString(): string {
    return this.text
  }
}

/** Unlike `instanceof`, this also recognizes the numbers from the worker's copy of this module. */
export function isLongNumber(value: unknown): value is LongNumber {
  return typeof value === 'object' && value !== null && IS_LONG in value
}

/** Parses JSON without rounding: numbers with many digits become a {@link LongNumber}. */
export function parseExactly(text: string): unknown {
  return parseJsonNumbers(text, 'long', (source, value) => (source.length > 15 ? new LongNumber(source) : value))
}

/** Finds a number that has many digits, and a fraction or an exponent. A match inside a string only costs time. */
const LONG_FRACTION = /(?<![\d.])(?=[\d.]{16})\d+[.eE]/

/**
 * Like `parseExactly`, but every safe integer may stay a number. That avoids a slow reviver for change events, whose
 * timestamps are long integers.
 */
export function parseBytesExactly(bytes: Buffer): unknown {
  const long = LongIntegerJson.of(bytes)
  const text = long?.text ?? bytes.toString()
  if (LONG_FRACTION.test(text)) return parseExactly(bytes.toString())
  if (long === null) return JSON.parse(text)
  return (long.parse((integer) => new LongNumber(String(integer))) ?? [parseExactly(bytes.toString())])[0]
}

/** Whether a decimal has the same digits after it was converted to a double and back. */
export function fitsDouble(text: string): boolean {
  if (text.length <= 15) return true
  const written = String(Number(text))
  return written === text || significantDigits(written) === significantDigits(text)
}

/**
 * Attaches its exact form to a schemaless value that has rounded numbers. Connectors and transformations expect a
 * `number` for every JSON fraction, so the digits are kept in a hidden property.
 */
function attachExact(value: object, exact: unknown): void {
  Object.defineProperty(value, EXACT, { value: exact, configurable: true })
}

/** Returns a schemaless key or value with a {@link LongNumber} in place of each number that was rounded. */
export function withAllDigits(value: unknown): unknown {
  return (value as { readonly [EXACT]?: unknown } | null | undefined)?.[EXACT] ?? value
}

/** Rounds each {@link LongNumber} in a value. `withAllDigits` returns the original for the result. */
export function roundNumbers(exact: unknown): unknown {
  const value = mapLeaves(exact, null, (leaf) => (isLongNumber(leaf) ? Number(leaf.text) : leaf))
  if (isContainer(value)) attachExact(value, exact)
  return value
}

/** Returns a copy of a value with the text of each rounded number in its place. */
export function withDigitsAsText(value: unknown): unknown {
  return mapLeaves(withAllDigits(value), null, (leaf) => (isLongNumber(leaf) ? leaf.text : leaf))
}

/** Remembers the digits of a value's rounded numbers, which `texts` has at the same paths. */
export function restoreDigits(value: unknown, texts: unknown): void {
  if (!isContainer(value)) return
  const restore = (leaf: unknown, text: unknown): unknown =>
    typeof text === 'string' && Number(text) === leaf && !fitsDouble(text) ? new LongNumber(text) : leaf
  attachExact(value, mapLeaves(value, texts, restore))
}

/** Copies a JSON value. `change` gets each leaf, and what `other` has at the same path. */
function mapLeaves(value: unknown, other: unknown, change: (leaf: unknown, other: unknown) => unknown): unknown {
  if (!isContainer(value)) return change(value, other)
  const child = (part: unknown, key: string | number): unknown =>
    mapLeaves(part, (other as Readonly<Record<string, unknown>> | null)?.[key], change)
  if (Array.isArray(value)) return value.map(child)
  return Object.fromEntries(Object.entries(value).map(([name, part]) => [name, child(part, name)]))
}

function isContainer(value: unknown): value is object {
  if (typeof value !== 'object' || value === null) return false
  return Array.isArray(value) || Object.getPrototypeOf(value) === Object.prototype
}
