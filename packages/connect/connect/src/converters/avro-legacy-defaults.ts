// Reads struct, array and map defaults in the legacy format of earlier releases. That is JsonConverter's format, with
// bytes and decimals in Base64. Such a default is valid Avro, but an Avro reader decodes it to a different value.
//
// The current Avro converter marks a field if its default differs between the two formats. An unmarked default in a
// converter-generated schema is therefore either a legacy default or the same in both formats. Either way, it can be
// read in the legacy format.
import { isDeepStrictEqual } from 'node:util'
import type { Schema } from '../schema.ts'
import { DataError } from './data-error.ts'
import { LongNumber } from './long-numbers.ts'
import { decodeValue, encodeValue } from './json-values.ts'

const FORMAT = 'millrace.default.format'

/** Returns the marker property that a field needs if its Avro default (`json`) differs from the legacy format. */
export function defaultMark(schema: Schema, json: unknown): object {
  return isContainer(schema) && !isLegacyForm(schema, schema.default, json) ? { [FORMAT]: 'avro' } : {}
}

/**
 * Returns the schema with the field's default decoded in the legacy format, or null if the default is not in that
 * format.
 */
export function withLegacyDefault(
  schema: Schema,
  field: { readonly type: unknown; readonly default?: unknown },
): Schema | null {
  const { type, default: json = null } = field
  if (json === null || !isContainer(schema) || FORMAT in field) return null
  // Only Confluent's converter writes `connect.default`, so such a field is never in the legacy format.
  if ([type].flat().some((branch) => Object.hasOwn(branch as object, 'connect.default'))) return null
  const value = unlessInvalid(() => decodeValue(schema, json))
  return value !== null && isLegacyForm(schema, value, json) ? Object.freeze({ ...schema, default: value }) : null
}

function isContainer({ type }: Schema): boolean {
  return type === 'struct' || type === 'array' || type === 'map'
}

function isLegacyForm(schema: Schema, value: unknown, json: unknown): boolean {
  const legacy = unlessInvalid(() => encodeValue(schema, value))
  const given = JSON.stringify(json, (_, item: unknown) => (item instanceof LongNumber ? Number(item.text) : item))
  return legacy !== null && isDeepStrictEqual(parseWithoutNulls(legacy), parseWithoutNulls(given))
}

/**
 * Parses JSON and drops its null fields, so that their names do not affect a comparison. Field names can differ between
 * the two formats, because the legacy format kept names that Avro does not allow.
 */
function parseWithoutNulls(text: string): unknown {
  return JSON.parse(text, (_, item: unknown) => item ?? undefined)
}

function unlessInvalid<T>(convert: () => T): T | null {
  try {
    return convert()
  } catch (error) {
    if (error instanceof DataError) return null
    throw error
  }
}
