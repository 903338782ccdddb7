// Earlier releases wrote the default of a struct, array or map as JsonConverter does, with bytes and decimals in Base64. Such a text is also a valid
// default in Avro, with another meaning. So a field is marked wherever the two forms differ, and a converter's field without the mark has the earlier form.
import { isDeepStrictEqual } from 'node:util'
import type { Schema } from '../schema.ts'
import { DataError } from './data-error.ts'
import { LongNumber } from './json-text.ts'
import { decodeValue, encodeValue } from './json-values.ts'

const FORMAT = 'millrace.default.format'

/** The properties that a field needs besides `json`, which is the default of `schema` as Avro specifies it. */
export function defaultMark(schema: Schema, json: unknown): object {
  return isContainer(schema) && !isLegacyForm(schema, schema.default, json) ? { [FORMAT]: 'avro' } : {}
}

/** The schema with the default of a field that a converter has written. Null if that default is not in the earlier form. */
export function withLegacyDefault(
  schema: Schema,
  field: { readonly type: unknown; readonly default?: unknown },
): Schema | null {
  const { type, default: json = null } = field
  if (json === null || !isContainer(schema) || FORMAT in field) return null
  // Only Confluent's converter repeats the default in the type.
  if ([type].flat().some((one) => Object.hasOwn(one as object, 'connect.default'))) return null
  const value = unlessInvalid(() => decodeValue(schema, json))
  return value !== null && isLegacyForm(schema, value, json) ? Object.freeze({ ...schema, default: value }) : null
}

function isContainer({ type }: Schema): boolean {
  return type === 'struct' || type === 'array' || type === 'map'
}

function isLegacyForm(schema: Schema, value: unknown, json: unknown): boolean {
  const legacy = unlessInvalid(() => encodeValue(schema, value))
  const given = JSON.stringify(json, (_, one: unknown) => (one instanceof LongNumber ? Number(one.text) : one))
  return legacy !== null && isDeepStrictEqual(parseWithoutNulls(legacy), parseWithoutNulls(given))
}

/** The earlier form kept field names that Avro does not allow, so a null may have another name than in the schema. */
function parseWithoutNulls(text: string): unknown {
  return JSON.parse(text, (_, one: unknown) => one ?? undefined)
}

function unlessInvalid<T>(convert: () => T): T | null {
  try {
    return convert()
  } catch (error) {
    if (error instanceof DataError) return null
    throw error
  }
}
