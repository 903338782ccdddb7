import type { Registry } from '@millrace/registry-server'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { type AvroSchema, toAvroSchema, fromAvroSchema } from '../../src/converters/avro-schema.ts'
import { CONVERTER_CLASSES } from '../../src/converters/converters.ts'
import { parseHeader, headerText } from '../../src/converters/header-text.ts'
import { parseExactly } from '../../src/converters/long-numbers.ts'
import type { Data } from '../../src/record.ts'
import type { Schema } from '../../src/schema.ts'
import { startTestRegistry } from '../converters/test-registry.ts'
import { CONVERTERS, createConverter, roundTrip } from './converters.ts'
import { comparable, RandomData, sample, seeds } from './random-data.ts'

let registry: Registry
beforeAll(async () => {
  registry = await startTestRegistry()
})
afterAll(() => registry.close())

/** Passes the values through every pair of converters, and returns how many pairs accepted them. */
async function throughPairs(values: readonly Data[]): Promise<number> {
  let pairs = 0
  for (const first of CONVERTERS) {
    const read = await roundTrip(first, values, registry.url)
    for (const second of CONVERTERS) if ((await roundTrip(second, read, registry.url)).length > 0) pairs++
  }
  return pairs
}

it.each(seeds(6))('values pass through every pair of converters: seed %i', async (seed) => {
  const random = new RandomData(seed)
  const drawn = seed % 4 === 0 ? random.primitive() : random.struct()
  expect(await throughPairs(Array.from({ length: 5 }, () => sample(drawn)))).toBeGreaterThanOrEqual(9)
})

it.each(CONVERTER_CLASSES.map(({ name }) => name))(
  '%s writes a tombstone as null, whatever its schema',
  async (name) => {
    const converter = createConverter(name, registry.url)
    const { schema, value } = sample(new RandomData(1).struct())
    for (const own of [null, schema, { ...schema!, optional: true }, { ...schema!, default: value }])
      for (const nothing of [null, undefined])
        expect(await converter.encode('deleted', { schema: own, value: nothing })).toBeNull()
    expect((await converter.decode('deleted', null)).value).toBeNull()
    expect(await (await fetch(`${registry.url}/subjects`)).json()).not.toContain('deleted-value')
  },
)

it.each(['Short', 'Integer', 'Long', 'Double', 'Boolean', 'ByteArray'])(
  '%sConverter keeps a value or rejects it',
  async (type) => {
    const converter = createConverter(`${type}Converter`, registry.url)
    for (const seed of seeds(100)) {
      const data = sample(new RandomData(seed).primitive())
      const bytes = await (async () => converter.encode('any', data))().catch(() => null)
      if (bytes === null) continue
      expect((await converter.decode('any', bytes as Uint8Array)).value, `seed ${seed}`).toEqual(data.value)
    }
  },
)

it.each([
  '2024-02-30',
  '2024-13-01',
  '0.12345678901234567890',
  '1234567890123e12',
  '1e-400',
  '{"id":9007199254740993}',
])('the header %s stays text, because no other type holds it', (text) =>
  expect(headerText(parseHeader(text))).toBe(text),
)

const item = (name: string, field: string) => ({ type: 'record', name, fields: [{ name: field, type: 'int' }] })

it.each([
  [
    'a fixed decimal',
    { type: 'fixed', name: 'Price', size: 2, logicalType: 'decimal', precision: 4, scale: 2 },
    '04d2',
    '12.34',
  ],
  ['a recursive record', ['null', 'Node'], '020200', '{"part":{"part":null}}'],
  ['a recursive list', { type: 'array', items: 'Node' }, '020000', ['{"part":[]}']],
  ['a recursive union', ['string', 'Node'], '02000261', { string: null, Node: '{"part":"a"}' }],
  ['a field of the type null', 'null', '', null],
  [
    'a union of equal names',
    [item('a.Item', 'x'), item('b.Item', 'y')],
    '0002',
    { 'a.Item': { x: 1 }, 'b.Item': null },
  ],
])('reads %s of Avro as a value that fits its schema', async (name, type, hex, part) => {
  const response = await fetch(`${registry.url}/subjects/${name.replaceAll(' ', '-')}/versions`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({
      schema: JSON.stringify({ type: 'record', name: 'Node', fields: [{ name: 'part', type }] }),
    }),
  })
  const bytes = Buffer.from(`0000000000${hex}`, 'hex')
  bytes.writeInt32BE(((await response.json()) as { readonly id: number }).id, 1)
  const data = await createConverter('AvroConverter', registry.url).decode('nodes', bytes)
  expect(data.value).toEqual({ part })
  for (const converter of CONVERTERS) expect(await roundTrip(converter, [data], registry.url)).toHaveLength(1)
})

const defaults = ({ fields = [] }: Schema): unknown =>
  fields.map(({ schema }) => comparable({ schema, value: schema.default ?? null }))

it('the defaults of fields come back from an Avro schema', () => {
  for (const seed of seeds(50)) {
    const { schema } = new RandomData(seed).struct()
    const read = fromAvroSchema(parseExactly(JSON.stringify(toAvroSchema(schema))) as AvroSchema)
    expect(defaults(read), `seed ${seed}`).toEqual(defaults(schema))
  }
})

it('keeps structs of the same name apart', async () => {
  const fields = ['sku', 'reason'].map((name) => ({
    name,
    schema: { type: 'struct', name: 'Item', fields: [{ name, schema: { type: 'string' } }] } satisfies Schema,
  }))
  const value = { sku: { sku: 'pen' }, reason: { reason: 'broken' } }
  expect(await throughPairs([{ schema: { type: 'struct', fields }, value }])).toBe(16)
})

it('ProtobufConverter rejects a null in a list of any type', async () => {
  const converter = createConverter('ProtobufConverter', registry.url)
  for (const seed of seeds(10)) {
    const values = { ...new RandomData(seed).primitive().schema, optional: true }
    const schema: Schema = { type: 'struct', fields: [{ name: 'list', schema: { type: 'array', values } }] }
    await expect(converter.encode(`nulls-${seed}`, { schema, value: { list: [null] } })).rejects.toThrow(
      'field "list": Protobuf has no null in a list',
    )
  }
})

it('reads the Base64 defaults of earlier releases, and tells them from bytes that look like Base64', async () => {
  const fields = [{ name: 'parts', type: { type: 'array', items: 'bytes' }, default: ['gP8='] }]
  const foreign = { type: 'record', name: 'Row', fields }
  const literal = fromAvroSchema(foreign)
  expect(literal.fields?.[0]?.schema.default).toEqual([Buffer.from('gP8=')])
  expect(fromAvroSchema({ ...foreign, 'connect.name': 'Row' }).fields?.[0]?.schema.default).toEqual([
    Buffer.of(128, 255),
  ])
  const [read] = await roundTrip('AvroConverter', [{ schema: literal, value: { parts: [] } }], registry.url)
  expect(defaults(read?.schema as Schema)).toEqual(defaults(literal))
})
