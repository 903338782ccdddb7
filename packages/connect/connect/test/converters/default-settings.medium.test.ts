import { schemaRegistry } from '@millrace/registry'
import type { Registry } from '@millrace/registry-server'
import { afterAll, beforeAll, expect, it } from 'vitest'
import type { Converter } from '../../src/converters/converter.ts'
import { converterOf } from '../../src/converters/converters.ts'
import { DECIMAL, type Schema } from '../../src/schema.ts'
import { startTestRegistry } from './test-registry.ts'

let registry: Registry
beforeAll(async () => {
  registry = await startTestRegistry()
})
afterAll(() => registry.close())

function row(fields: Readonly<Record<string, Schema>>): Schema {
  return {
    type: 'struct',
    name: 'shop.Row',
    fields: Object.entries(fields).map(([name, schema]) => ({ name, schema })),
  }
}

/** Writes a value as a source does, and reads it as a sink does. */
async function roundTrip(
  topic: string,
  [name, settings = {}]: readonly [string, Readonly<Record<string, string>>?],
  [schema, value]: readonly [Schema, object],
): Promise<unknown> {
  const own = Object.entries({ ...settings, 'schema.registry.url': registry.url })
  const properties = {
    'value.converter': name,
    ...Object.fromEntries(own.map(([key, text]) => [`value.converter.${key}`, text])),
  }
  const create = (): Converter => converterOf('value', properties, {}).converter as Converter
  const bytes = await create().encode(topic, { schema, value })
  return (await create().decode(topic, Buffer.from(bytes as Uint8Array))).value
}

const OPTIONAL: Schema = { type: 'int32', optional: true }
const NULLS = [
  row({ discount: { ...OPTIONAL, default: 10 }, rating: OPTIONAL }),
  { discount: null, rating: null },
] as const

it.each(['JsonConverter', 'AvroConverter', 'JsonSchemaConverter', 'ProtobufConverter'])(
  '%s keeps nulls',
  async (name) => {
    expect(await roundTrip(name, [name], NULLS)).toEqual(NULLS[1])
  },
)

it.each([
  ['JsonConverter', { 'replace.null.with.default': 'true' }, { discount: 10, rating: null }],
  ['AvroConverter', { 'ignore.default.for.nullables': 'false' }, { discount: 10, rating: null }],
  ['ProtobufConverter', { 'optional.for.nullables': 'false' }, { discount: 0, rating: 0 }],
])('%s replaces nulls with %j', async (name, settings, expected) => {
  expect(await roundTrip(`replacing-${name}`, [name, settings], NULLS)).toEqual(expected)
})

it('a Protobuf field that was registered without a label keeps its type and rejects a null, unlike a new one', async () => {
  await roundTrip('old', ['ProtobufConverter', { 'optional.for.nullables': 'false' }], [row({ a: OPTIONAL }), { a: 1 }])
  const wider = row({ a: OPTIONAL, b: OPTIONAL })
  expect(await roundTrip('old', ['ProtobufConverter'], [wider, { a: 1, b: null }])).toEqual({ a: 1, b: null })
  await expect(roundTrip('old', ['ProtobufConverter'], [wider, { a: null, b: 1 }])).rejects.toThrow('is not optional')
})

it('Protobuf rejects a null list, unless it may become an empty one', async () => {
  const data = [row({ tags: { type: 'array', optional: true, values: { type: 'string' } } }), { tags: null }] as const
  await expect(roundTrip('lists', ['ProtobufConverter'], data)).rejects.toThrow('no null list')
  expect(await roundTrip('lists', ['ProtobufConverter', { 'zero.for.null.elements': 'true' }], data)).toEqual({
    tags: [],
  })
})

it('a JSON schema declares a decimal in the form that its records have, and either form may follow the other', async () => {
  const price: Schema = { type: 'bytes', name: DECIMAL, version: 1, parameters: { scale: '2' } }
  const data = [row({ price, tip: { ...price, optional: true } }), { price: '1.56', tip: '0.10' }] as const
  const { admin } = schemaRegistry({ url: registry.url })
  for (const [format, type] of [
    ['NUMERIC', 'number'],
    ['BASE64', 'string'],
  ] as const) {
    expect(await roundTrip('prices', ['JsonSchemaConverter', { 'decimal.format': format }], data)).toEqual(data[1])
    const { text } = await admin.schemaWithId((await admin.schema('prices-value')).id)
    expect(JSON.parse(text)).toMatchObject({ properties: { price: { type } } })
  }
})
