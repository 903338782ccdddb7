import { type Format, type FormatContext, json } from '@millrace/client'
import { isEnvironmentError } from '../errors.ts'
import { extendedJson } from '../json/extended-json.ts'
import { type UpgradeOptions, WriterSchemas } from './writer-schemas.ts'

/**
 * Returns the format with which to keep a key or value in a state store. Stores are synchronous, so a format that loads
 * schemas asynchronously is replaced by JSON. A value is tagged with its schema, and is converted to the format's
 * current schema when it is read. Keys have no tag, because equal keys must have equal bytes.
 */
export function forState<T>(format: Format<T>, options: UpgradeOptions = {}): Format<T> {
  if (format.prepareEncode === undefined && format.prepareDecode === undefined) return format
  const { readerSchema } = format
  if (readerSchema === undefined) return extendedJson as Format<T>
  const schemas = WriterSchemas.of(readerSchema)
  return {
    readerSchema,
    encode(value, context) {
      const bytes = (extendedJson as Format<T>).encode(value, context)
      return context.part === 'key' ? bytes : schemas.withTag(bytes)
    },
    decode(bytes, { topic, part }) {
      const value = extendedJson.decode(bytes)
      return (part === 'key' ? value : schemas.upgrader(bytes, topic, options)(value)) as T
    },
  }
}

const OUTPUT_FORMATS = new WeakMap<Format<unknown>, Format<unknown>>()

/**
 * Returns a format that stands for `format` in output topics, but is JSON in state and repartition topics. It is for
 * values that earlier library releases have stored as JSON.
 */
export function storedAsJson(format: Format<unknown>): Format<unknown> {
  if (format === json() || forState(format) !== format) return format
  const stored = { ...extendedJson }
  OUTPUT_FORMATS.set(stored, format)
  return stored
}

/** Returns the format with which to write an output topic. See `storedAsJson`. */
export function forOutput<T>(format: Format<T>): Format<T> {
  return (OUTPUT_FORMATS.get(format) as Format<T> | undefined) ?? format
}

/**
 * The prefix of JSON values in a repartition topic. It distinguishes them from schema registry values, which start with
 * a zero byte.
 */
const JSON_MARK = Buffer.from('millrace-json ')

/**
 * Returns the value format for a repartition topic. Values are written as JSON if the registry has no schema for that
 * topic. This happens if the application's format has no schema of its own, and just decodes each record with the
 * schema that wrote it.
 */
export function forRepartition<T>(format: Format<T>): Format<T> {
  const asJson = forState(format)
  if (asJson === format) return format
  let hasSchema = true
  const own = ({ topic, part, headers = [] }: FormatContext): FormatContext => ({ topic, part, headers, isOwn: true })
  const isJson = (bytes: Uint8Array): boolean => JSON_MARK.equals(bytes.subarray(0, JSON_MARK.length))
  return {
    readerSchema: format.readerSchema,
    encode: (value, context) =>
      hasSchema ? format.encode(value, context) : Buffer.concat([JSON_MARK, asJson.encode(value, context)]),
    decode: (bytes, context) =>
      isJson(bytes) ? asJson.decode(bytes.subarray(JSON_MARK.length), context) : format.decode(bytes, own(context)),
    prepareEncode: (value, context) =>
      hasSchema
        ? format.prepareEncode?.(value, context)?.catch((error: unknown) => {
            if (isEnvironmentError(error)) throw error
            hasSchema = false
          })
        : undefined,
    prepareDecode: (bytes, context) => (isJson(bytes) ? undefined : format.prepareDecode?.(bytes, own(context))),
  }
}

/**
 * Returns the key format for a repartition topic. If the registry has no key schema for that topic, the schema of
 * `source`, the topic on the other side of the join, is used. Keys cannot fall back to JSON as values do, because both
 * sides must encode a key to the same bytes to get the same partition.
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
