// Round-trip helpers for the converters that use schemas. They expect each converter to map or reject values as
// docs/reference/connect/converters.md describes.
import { expect } from 'vitest'
import type { Converter } from '../../src/converters/converter.ts'
import { converterOf } from '../../src/converters/converters.ts'
import type { Data } from '../../src/record.ts'
import type { Schema } from '../../src/schema.ts'
import { comparable, NOT_NULL } from './random-data.ts'

export const CONVERTERS = ['JsonConverter', 'AvroConverter', 'ProtobufConverter', 'JsonSchemaConverter']

/** Creates a converter that is configured to preserve nulls. */
export function createConverter(
  name: string,
  registryUrl: string,
  more: Readonly<Record<string, string>> = {},
): Converter {
  const settings = {
    'value.converter': name,
    'value.converter.schema.registry.url': registryUrl,
    'value.converter.replace.null.with.default': 'false',
    'value.converter.ignore.default.for.nullables': 'true',
    'value.converter.optional.for.nullables': 'true',
    ...more,
  }
  return converterOf('value', settings, {}).converter as Converter
}

export const ZERO_FOR_NULL = { 'value.converter.zero.for.null.elements': 'true' }

let topics = 0

/**
 * Encodes values that share a schema, decodes them with a second converter instance, and checks the result. Returns the
 * decoded values, or an empty array if the converter rejects the values for a documented reason.
 */
export async function roundTrip(name: string, values: readonly Data[], registryUrl: string): Promise<readonly Data[]> {
  const [writer, reader] = [createConverter(name, registryUrl, ZERO_FOR_NULL), createConverter(name, registryUrl)]
  const topic = `topic-${topics++}`
  const isProtobuf = name === 'ProtobufConverter'
  const all: Data[] = []
  for (const data of values) {
    let bytes: string | Uint8Array | null
    try {
      bytes = await writer.encode(topic, data)
    } catch (error) {
      if (isProtobuf && /Protobuf has no list whose|not in a struct/.test(String(error))) return []
      throw new Error(`${name}: ${String(error)}`, { cause: error })
    }
    const read = await reader.decode(topic, typeof bytes === 'string' ? Buffer.from(bytes) : bytes)
    const value = isProtobuf ? inProtobuf(data.schema as Schema, data.value) : data.value
    expect(comparable(read), `${name} changed a value`).toEqual(comparable({ ...data, value }))
    all.push(read)
  }
  return all
}

/** Returns the value expected after a Protobuf round trip, in which lists, maps and list elements are never null. */
function inProtobuf({ type, values, fields }: Schema, value: unknown): unknown {
  const item = (element: unknown): unknown => inProtobuf(values as Schema, element)
  if (type === 'array')
    return ((value ?? []) as unknown[]).map((element) => (element === null ? NOT_NULL : item(element)))
  if (type === 'map')
    return new Map(Array.from((value ?? []) as Map<unknown, unknown>, ([key, one]) => [key, item(one)]))
  if (fields === undefined || value === null) return value
  return Object.fromEntries(
    fields.map(({ name, schema }) => [name, inProtobuf(schema, (value as Record<string, unknown>)[name])]),
  )
}
