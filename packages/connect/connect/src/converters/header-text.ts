import { significantDigits } from '@millrace/base'
import { floatJson, textJson } from '@millrace/schema-model'
import { type Data, NOTHING } from '../record.ts'
import { DATE, DECIMAL, fieldSchema, type Schema, type SchemaType, STRING, TIME, TIMESTAMP } from '../schema.ts'
import { toText } from '../transforms/cast.ts'
import { narrowInteger } from '../values/forms.ts'
import type { Converter } from './converter.ts'
import { isDecimal } from './decimal.ts'

const NUMBER = /^[+-]?(?:\d+(?:\.\d*)?|\.\d+)(?:[eE][+-]?\d+)?$/
/** Numbers with more digits stay strings. They would be slow to convert, and no database supports them. */
const MAX_DIGITS = 131_072
const DAY_MS = 86_400_000

/** The date and time patterns, each with its logical type and parser. */
const TIMES: readonly (readonly [RegExp, Schema, (text: string) => number])[] = [
  [/^\d{4}-\d\d-\d\d$/, { type: 'int32', name: DATE, version: 1 }, (text) => Date.parse(text) / DAY_MS],
  [/^\d\d:\d\d:\d\d\.\d{3}Z$/, { type: 'int32', name: TIME, version: 1 }, (text) => Date.parse(`1970-01-01T${text}`)],
  [
    /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z$/,
    { type: 'int64', name: TIMESTAMP, version: 1 },
    (text) => Date.parse(text),
  ],
]

/**
 * Infers a header's type from its text, as Kafka Connect does. But where Kafka Connect would truncate or round the
 * value, this function keeps it as a string or uses a wider number type.
 */
export function parseHeader(text: string): Data {
  if (text === 'null') return NOTHING
  if (text === 'true' || text === 'false') return { schema: { type: 'boolean' }, value: text === 'true' }
  if (text.length <= MAX_DIGITS && NUMBER.test(text)) return parseNumber(text)
  for (const [pattern, schema, read] of TIMES) {
    const value = pattern.test(text) ? read(text) : Number.NaN
    // Check the round trip, because JavaScript reads February 30 as a day in March.
    if (!Number.isNaN(value) && toText(value, schema) === text) return { schema, value }
  }
  if (!/^[[{]/.test(text) || hasRoundedNumber(text)) return { schema: STRING, value: text }
  try {
    return jsonToData(JSON.parse(text))
  } catch {
    return { schema: STRING, value: text }
  }
}

const INTEGERS: readonly (readonly [SchemaType, number])[] = [
  ['int8', 8],
  ['int16', 16],
  ['int32', 32],
  ['int64', 64],
]

/** Whether converting to a double would change the number, as for 1e400 and 0.12345678901234567890. */
function isRounded(text: string): boolean {
  const number = Number(text)
  return significantDigits(text) !== significantDigits(String(Number.isInteger(number) ? BigInt(number) : number))
}

function hasRoundedNumber(json: string): boolean {
  return (json.match(/(?<=[[:,\s])-?\d[\d.eE+-]*/g) ?? []).some((text) => NUMBER.test(text) && isRounded(text))
}

function parseNumber(text: string): Data {
  const number = Number(text)
  const isWhole = /^[+-]?\d+$/.test(text)
  if (!isWhole && isRounded(text)) return { schema: STRING, value: text }
  if (!isWhole && !Number.isInteger(number)) {
    const isShort = Number(floatJson(number).replaceAll('"', '')) === number
    return { schema: { type: isShort ? 'float32' : 'float64' }, value: number }
  }
  const whole = isWhole ? BigInt(text.replace('+', '')) : BigInt(number)
  const type = INTEGERS.find(([, bits]) => BigInt.asIntN(bits, whole) === whole)?.[0]
  if (type === undefined)
    return { schema: { type: 'bytes', name: DECIMAL, version: 1, parameters: { scale: '0' } }, value: String(whole) }
  return { schema: { type }, value: narrowInteger(whole) }
}

/** Converts parsed JSON to Connect data. A list or map gets a schema only if all its elements have the same type. */
function jsonToData(json: unknown): Data {
  if (typeof json === 'string') return { schema: STRING, value: json }
  if (typeof json !== 'object' || json === null) return parseHeader(String(json))
  const parts = Object.values(json).map(jsonToData)
  const values = commonSchema(parts.map(({ schema }) => schema))
  if (values === null) return { schema: null, value: json }
  if (Array.isArray(json)) return { schema: { type: 'array', values }, value: parts.map(({ value }) => value) }
  const entries = Object.keys(json).map((key, at) => [key, parts[at]?.value] as const)
  return { schema: { type: 'map', keys: STRING, values }, value: new Map(entries) }
}

const NUMBERS: readonly SchemaType[] = ['int8', 'int16', 'int32', 'int64', 'float32', 'float64']

/** Returns a schema that fits all the given schemas, or null if there is none. */
function commonSchema(schemas: readonly (Schema | null)[]): Schema | null {
  const types = new Set(schemas.map((schema) => (schema?.name === undefined ? schema?.type : undefined)))
  const [first = null] = schemas
  if (types.size === 1 && first !== null && !types.has(undefined) && first.values === undefined) return first
  const ranks = [...types].map((type) => (type === undefined ? -1 : NUMBERS.indexOf(type)))
  if (ranks.length === 0 || ranks.includes(-1)) return null
  return { type: NUMBERS[Math.max(...ranks)] as SchemaType }
}

/** The text of a header, as `SimpleHeaderConverter` writes it. */
export function headerText({ schema, value }: Data): string | null {
  if (value === null || value === undefined) return null
  return typeof value === 'string' ? value : partText(schema, value)
}

/** Kafka's `SimpleHeaderConverter`. It writes a header as text, and infers the type when it reads the text back. */
export const headerConverter: Converter = {
  encode: (_topic, data) => headerText(data),
  decode: (_topic, bytes) =>
    bytes === null ? NOTHING : parseHeader(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString()),
}

/**
 * Formats a possibly nested value like JSON, but with Java's number format and without converting map keys to strings.
 */
function partText(schema: Schema | null, value: unknown): string {
  if (value === null || value === undefined) return 'null'
  if (typeof value === 'string') return schema !== null && isDecimal(schema) ? value : textJson(value)
  if (typeof value !== 'object' || value instanceof Uint8Array) return toText(value, schema)
  if (Array.isArray(value)) return `[${value.map((element) => partText(schema?.values ?? null, element)).join()}]`
  const entries = value instanceof Map ? [...(value as Map<unknown, unknown>)] : Object.entries(value)
  const schemaOf = (key: unknown): Schema | null =>
    schema?.type === 'struct' ? fieldSchema(schema, key as string) : (schema?.values ?? null)
  return `{${entries.map(([key, one]) => `${partText(schema?.keys ?? null, key)}:${partText(schemaOf(key), one)}`).join()}}`
}
