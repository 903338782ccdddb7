import { randomUUID } from 'node:crypto'
import type { Format, FormatContext, PlainFormat } from '@millrace/client'
import { isEnvironmentError } from '../errors.ts'

/**
 * The format for values in the state, which is read and written synchronously. Formats that load something first, such as the schemas of a registry,
 * cannot do that. Their values are stored as JSON, and resolved to today's schema when they are read.
 */
export function forState<T>(format: Format<T>): Format<T> {
  if (format.prepareEncode === undefined && format.prepareDecode === undefined) return format
  const { readerSchema } = format
  if (readerSchema === undefined) return extendedJson as Format<T>
  return {
    ...extendedJson,
    readerSchema,
    decode(bytes, { part }) {
      const value = extendedJson.decode(bytes)
      return (part === 'key' ? value : readerSchema.resolve(value)) as T
    },
  }
}

/** The bytes before JSON in a repartition topic. Formats of a schema registry begin with a zero. */
const JSON_MARK = Buffer.from('millrace-json ')

/**
 * The format for values in a repartition topic. A schema registry may have no schema for such a topic, because the application has not specified one: it
 * reads with the schema of each record. The values are then written as JSON.
 */
export function forRepartition<T>(format: Format<T>): Format<T> {
  if (forState(format) === format) return format
  let hasSchema = true
  const isJson = (bytes: Uint8Array): boolean => JSON_MARK.equals(bytes.subarray(0, JSON_MARK.length))
  return {
    readerSchema: format.readerSchema,
    encode: (value, context) =>
      hasSchema ? format.encode(value, context) : Buffer.concat([JSON_MARK, extendedJson.encode(value)]),
    decode: (bytes, context) =>
      isJson(bytes) ? (extendedJson.decode(bytes.subarray(JSON_MARK.length)) as T) : format.decode(bytes, context),
    prepareEncode: (value, context) =>
      hasSchema
        ? format.prepareEncode?.(value, context)?.catch((error: unknown) => {
            if (isEnvironmentError(error)) throw error
            hasSchema = false
          })
        : undefined,
    prepareDecode: (bytes, context) => (isJson(bytes) ? undefined : format.prepareDecode?.(bytes, context)),
  }
}

/**
 * The format for keys in a repartition topic. If a schema registry has no schema for that topic, keys use that of `source`, the topic that they are
 * joined with. JSON would not do: equal keys must have equal bytes, or they are in different partitions.
 */
export function keysOfTopic<T>(format: Format<T>, source: string): Format<T> {
  if (forState(format) === format) return format
  let hasSchema = true
  const known = (context: FormatContext): FormatContext => (hasSchema ? context : { ...context, topic: source })
  return {
    encode: (key, context) => format.encode(key, known(context)),
    decode: (bytes, context) => format.decode(bytes, context),
    prepareEncode: (key, context) => {
      const loading = format.prepareEncode?.(key, known(context))
      if (!hasSchema) return loading
      return loading?.catch((error: unknown) => {
        if (isEnvironmentError(error)) throw error
        hasSchema = false
        return format.prepareEncode?.(key, known(context))
      })
    },
    prepareDecode: (bytes, context) => format.prepareDecode?.(bytes, context),
  }
}

/** Objects with one field of these names represent types that JSON lacks. `$object` stands for an object that looks like one of them. */
const BYTES = '$bytes'
const BIGINT = '$bigint'
const DATE = '$date'
const OBJECT = '$object'

/** While they pass through `JSON`, non-finite numbers and bytes that are not a `Buffer` are strings with these prefixes. */
const OWN = randomUUID()
const NUMBER = `${OWN}n`
const NO_BUFFER = `${OWN}b`

/** How they are stored. Earlier versions read the same state, so it is marked by white space, which they ignore. Keys have none: their bytes must not change. */
const MARKS = [
  [`"${NUMBER}NaN"`, 'null\t'],
  [`"${NUMBER}Infinity"`, 'null\n'],
  [`"${NUMBER}-Infinity"`, 'null\r'],
  [`"${NO_BUFFER}`, '\t"'],
] as const

/** JSON that preserves bytes, dates, bigints and non-finite numbers, which schemas have. */
export const extendedJson: PlainFormat<unknown> = {
  encode(value, context?: FormatContext) {
    let text = JSON.stringify(toJson(value, context?.part === 'key'))
    if (text.includes(OWN)) for (const [own, mark] of MARKS) text = text.replaceAll(own, mark)
    return Buffer.from(text)
  },
  decode(bytes) {
    let text = Buffer.from(bytes).toString()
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
  return entries.length === 1 && entry !== undefined && [BYTES, BIGINT, DATE, OBJECT].includes(entry[0]) ? entry : null
}
