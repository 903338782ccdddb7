// The converters that carry schemas, with the mappings and rejections of docs/reference/connect/converters.md.
import { expect } from 'vitest'
import type { Converter } from '../../src/converters/converter.ts'
import { converterOf } from '../../src/converters/converters.ts'
import type { Data } from '../../src/record.ts'
import type { Schema } from '../../src/schema.ts'
import { comparable, NOT_NULL } from './random-data.ts'

export const CONVERTERS = ['JsonConverter', 'AvroConverter', 'ProtobufConverter', 'JsonSchemaConverter']

/** With the settings that preserve nulls. */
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

/** Writes values of one schema, reads them with another instance, and checks them. Returns what was read: nothing after a documented rejection. */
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

/** In Protobuf, a list and a map are never null, and neither is an element of a list. */
function inProtobuf({ type, values, fields }: Schema, value: unknown): unknown {
  const item = (one: unknown): unknown => inProtobuf(values as Schema, one)
  if (type === 'array') return ((value ?? []) as unknown[]).map((one) => (one === null ? NOT_NULL : item(one)))
  if (type === 'map')
    return new Map(Array.from((value ?? []) as Map<unknown, unknown>, ([key, one]) => [key, item(one)]))
  if (fields === undefined || value === null) return value
  return Object.fromEntries(
    fields.map(({ name, schema }) => [name, inProtobuf(schema, (value as Record<string, unknown>)[name])]),
  )
}
