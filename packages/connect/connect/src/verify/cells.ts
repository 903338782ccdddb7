import { decimalText, isDecimal, parseInteger } from '../converters/decimal.ts'
import { anyJson, decodeValue, encodeValue } from '../converters/json-values.ts'
import { parseExactly } from '../converters/long-numbers.ts'
import { TIME_TYPES } from '../logical-times.ts'
import { isUnavailable, placeholderTest } from '../record.ts'
import type { Schema } from '../schema.ts'
import type { Cell, ComparedColumn, SourceVerifier } from '../verifier.ts'

const DAY = 86_400_000_000_000n
const VARIABLE_DECIMAL = 'io.debezium.data.VariableScaleDecimal'
const JSON_TEXT = 'io.debezium.data.Json'

/** Describes how the values in a source's change log differ from the same values in query results. */
export type ValueForms = Pick<SourceVerifier, 'placeholder' | 'comparedJson'>

/**
 * Creates a function that converts a column's values to canonical text. A value keeps the same text if its column is
 * widened. `original` is the column's current schema before it passes through the converter.
 */
export function cellMaker(schema: Schema | null, forms: ValueForms = {}, original?: Schema): (value: unknown) => Cell {
  const { placeholder, comparedJson } = forms
  const isLeftOut = placeholder === undefined ? isUnavailable : placeholderTest(placeholder)
  const plain = textMaker(schema)
  const text = original?.name === JSON_TEXT && comparedJson ? (value: unknown) => comparedJson(plain(value)) : plain
  return (value) => (value === null || value === undefined ? null : !isLeftOut(value) && text(value))
}

function textMaker(schema: Schema | null): (value: unknown) => string {
  const nanos = TIME_TYPES.get(schema?.name)?.nanos
  if (nanos !== undefined) return (value) => String(BigInt(value as number) * nanos)
  if (schema?.name === VARIABLE_DECIMAL)
    return (given) => {
      const { scale, value } = given as { readonly scale: number; readonly value: Uint8Array }
      return trimTrailingZeros(decimalText(value, scale))
    }
  if (schema !== null && isDecimal(schema)) return (value) => trimTrailingZeros(String(value))
  return (value) => {
    if (typeof value === 'string') return value
    if (typeof value === 'number' || typeof value === 'bigint' || typeof value === 'boolean') return String(value)
    return value instanceof Uint8Array ? Buffer.from(value).toString('base64') : anyJson(value)
  }
}

function trimTrailingZeros(decimal: string): string {
  return decimal.includes('.') ? decimal.replace(/\.?0*$/, '') : decimal
}

/** Returns a type name that is the same for all schemas whose values can be compared. */
export function comparableType(schema: Schema | null): string | null {
  if (schema === null) return null
  const time = TIME_TYPES.get(schema.name)?.of
  if (time !== undefined) return time === 'time' ? time : 'timestamp'
  if (schema.type.startsWith('int') || isDecimal(schema) || schema.name === VARIABLE_DECIMAL) return 'number'
  if (schema.type === 'array') return `${schema.values?.name}${anyJson(schema.values?.parameters)}[]`
  return schema.type.startsWith('float') ? 'float' : `${schema.type} ${schema.name ?? ''}`
}

/**
 * Creates a function that detects possibly harmless differences between a record's value and the table's value. There
 * are two causes: the column's type changed after a schemaless record was written, or a converter replaced a null with
 * the column's default.
 *
 * `schema` is the column's current schema, and `decoded` is that schema after a round trip through the converter.
 */
export function columnUncertainty(
  name: string,
  schema: Schema,
  decoded: Schema | null,
): NonNullable<ComparedColumn['doubt']> {
  const standard = schema.optional === true ? defaultCell(schema, decoded) : null
  const isWidened = wideningTest(schema, decoded)
  return (old, now) => {
    if (old === null || now === null)
      return now !== null && now === standard ? `${name} may have got its default after the last record` : null
    return isWidened(old, now) ? `${name} may have been widened after the last record` : null
  }
}

function defaultCell(schema: Schema, decoded: Schema | null): Cell {
  if (schema.default === undefined) return null
  const value = decoded === null ? decodeValue(null, parseExactly(encodeValue(schema, schema.default))) : schema.default
  return cellMaker(decoded)(value)
}

const WHOLE = /^-?\d+$/
const BASE64 = /^[\w+/]+=*$/

function wideningTest(schema: Schema, decoded: Schema | null): (old: string, now: string) => boolean {
  if (schema.type === 'string') return (old, now) => old.trimEnd() === now.trimEnd() || isSameDecimal(old, now)
  if (decoded !== null && decoded.name === schema.name) return () => false
  if (schema.type === 'float64') return (old, now) => Math.fround(Number(old)) === Number(now)
  if (schema.name === VARIABLE_DECIMAL) return (old) => !old.startsWith('{')
  if (isDecimal(schema))
    return (old, now) => BASE64.test(now) && unscaled(old).some((candidate) => isScaled(candidate, unscaledBytes(now)))
  const nanos = TIME_TYPES.get(schema.name)?.nanos
  if (nanos === undefined) return () => false
  return (old, now) =>
    WHOLE.test(old) &&
    WHOLE.test(now) &&
    [DAY, 1_000_000n, 1_000n].some((unit) => BigInt(old) * unit === BigInt(now) * nanos)
}

function isSameDecimal(old: string, now: string): boolean {
  return /^-?\d+\.\d+$/.test(now) && trimTrailingZeros(old) === trimTrailingZeros(now)
}

/**
 * Parses a value both as an integer and as a Base64-encoded decimal. Returns the unscaled number for each format that
 * fits.
 */
function unscaled(text: string): readonly bigint[] {
  return [...(WHOLE.test(text) ? [BigInt(text)] : []), ...(BASE64.test(text) ? [unscaledBytes(text)] : [])]
}

function unscaledBytes(base64: string): bigint {
  return parseInteger(decimalText(Buffer.from(base64, 'base64'), 0))
}

function isScaled(old: bigint, now: bigint): boolean {
  const [short, long] = [String(old), String(now)]
  return long.startsWith(short) && /^0*$/.test(long.slice(short.length))
}
