import { randomUUID } from 'node:crypto'
import type { FormatContext, PlainFormat } from '@millrace/client'
import { withoutTag } from '../task/writer-schemas.ts'

/**
 * Tags for the types that JSON lacks. A value of such a type is stored as an object whose only field is the tag, as in
 * `{ "$date": … }`. An ordinary object that happens to look like that is wrapped in `$object`.
 */
const BYTES = '$bytes'
const BIGINT = '$bigint'
const DATE = '$date'
const MAP = '$map'
const SET = '$set'
const OBJECT = '$object'

/**
 * Unique prefixes for the placeholder strings that carry non-finite numbers and non-`Buffer` bytes through
 * `JSON.stringify` and `JSON.parse`.
 */
const OWN = randomUUID()
const NUMBER = `${OWN}n`
const NO_BUFFER = `${OWN}b`

/**
 * Maps each placeholder to the text that is stored for it. For example, NaN is stored as `null` followed by a tab. Only
 * whitespace distinguishes these texts from ordinary JSON, so earlier library releases can still parse the state. Keys
 * get no such whitespace, because the bytes of existing keys must not change.
 */
const MARKS = [
  [`"${NUMBER}NaN"`, 'null\t'],
  [`"${NUMBER}Infinity"`, 'null\n'],
  [`"${NUMBER}-Infinity"`, 'null\r'],
  [`"${NO_BUFFER}`, '\t"'],
] as const

/** JSON extended with bytes, dates, bigints, maps, sets and non-finite numbers. */
export const extendedJson: PlainFormat<unknown> = {
  encode(value, context?: FormatContext) {
    let text = JSON.stringify(toJson(value, context?.part === 'key'))
    if (text.includes(OWN)) for (const [own, mark] of MARKS) text = text.replaceAll(own, mark)
    return Buffer.from(text)
  },
  decode(bytes) {
    let text = Buffer.from(withoutTag(bytes)).toString()
    if (/[\t\n\r]/.test(text)) for (const [own, mark] of MARKS) text = text.replaceAll(mark, own)
    return fromJson(JSON.parse(text))
  },
}

function toJson(value: unknown, isKey: boolean): unknown {
  if (typeof value === 'bigint') return { [BIGINT]: String(value) }
  if (typeof value === 'number' && !Number.isFinite(value) && !isKey) return `${NUMBER}${value}`
  if (typeof value !== 'object' || value === null) return value
  if (value instanceof Uint8Array)
    return { [BYTES]: (isKey || Buffer.isBuffer(value) ? '' : NO_BUFFER) + Buffer.from(value).toString('base64') }
  if (value instanceof Date) return { [DATE]: value.getTime() }
  if (value instanceof Map || value instanceof Set)
    return { [value instanceof Map ? MAP : SET]: toJson([...value], isKey) }
  if (Array.isArray(value)) return value.map((item) => toJson(item, isKey))
  const object = eachValue(value, (field) => toJson(field, isKey))
  return standsForOther(object) === null ? object : { [OBJECT]: object }
}

function fromJson(value: unknown): unknown {
  if (typeof value === 'string' && value.startsWith(NUMBER)) return Number(value.slice(NUMBER.length))
  if (typeof value !== 'object' || value === null) return value
  if (Array.isArray(value)) return value.map(fromJson)
  const [name, content] = standsForOther(value) ?? []
  if (name === BYTES) return decodeBytes(String(content))
  if (name === BIGINT) return BigInt(String(content))
  if (name === DATE) return new Date(Number(content))
  if (name === MAP) return new Map(fromJson(content) as [unknown, unknown][])
  if (name === SET) return new Set(fromJson(content) as unknown[])
  return eachValue((name === OBJECT ? content : value) as object, fromJson)
}

function decodeBytes(text: string): Uint8Array {
  if (!text.startsWith(NO_BUFFER)) return Buffer.from(text, 'base64')
  return Uint8Array.from(Buffer.from(text.slice(NO_BUFFER.length), 'base64'))
}

function eachValue(object: object, change: (value: unknown) => unknown): object {
  return Object.fromEntries(Object.entries(object).map(([name, value]) => [name, change(value)]))
}

function standsForOther(object: object): readonly [name: string, content: unknown] | null {
  const entries = Object.entries(object)
  const [entry] = entries
  return entries.length === 1 && entry !== undefined && [BYTES, BIGINT, DATE, MAP, SET, OBJECT].includes(entry[0])
    ? entry
    : null
}
