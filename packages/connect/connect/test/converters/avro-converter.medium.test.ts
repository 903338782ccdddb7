import { createServer, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { schemaRegistry } from '@millrace/registry'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { AVRO_CONFIG, avroConverter } from '../../src/converters/avro-converter.ts'
import { type AvroType, fromAvroSchema } from '../../src/converters/avro-schema.ts'
import { JSON_CONFIG, JsonConverter } from '../../src/converters/json-converter.ts'
import { validConfig } from '../../src/settings/config-values.ts'
import type { Data } from '../../src/record.ts'
import { DECIMAL, type Schema } from '../../src/schema.ts'
import { GOLDEN } from '../golden.ts'

const json = new JsonConverter(validConfig(JSON_CONFIG, {}))
const registered: string[] = []
let server: Server
let url = ''

/** Starts a minimal fake schema registry. */
beforeAll(async () => {
  server = createServer((request, response) => {
    const id = Number(/^\/schemas\/ids\/(\d+)/.exec(request.url ?? '')?.[1] ?? 0)
    let body = ''
    request.on('data', (chunk: Buffer) => (body += chunk.toString()))
    request.on('end', () => {
      if (id > 0) return response.end(JSON.stringify({ schema: registered[id - 1] }))
      const { schema } = JSON.parse(body) as { readonly schema: string }
      if (!registered.includes(schema)) registered.push(schema)
      return response.end(JSON.stringify({ id: registered.indexOf(schema) + 1 }))
    })
  })
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
})
afterAll(() => server.close())

/** The golden values that Avro can represent exactly, which excludes schemaless JSON and infinite defaults. */
const cases = GOLDEN.values.filter(({ name, with: whole }) => whole !== null && !/no schema|^default|-0/.test(name))

describe('AvroConverter', () => {
  it('reads a record whose header names a schema with defaults and logical types that do not fit', async () => {
    const converter = avroConverter(validConfig(AVRO_CONFIG, { 'schema.registry.url': url }), 'value')
    const fields = [
      { name: 'größe', type: ['null', 'int'], default: 'null' },
      { name: 'day', type: { type: 'string', logicalType: 'date' } },
    ]
    const id = registered.push(JSON.stringify({ type: 'record', name: 'Value', namespace: 'db-1', fields }))
    const headers = [{ key: '__value_schema_id', value: Buffer.from(id.toString(16).padStart(10, '0'), 'hex') }]
    const { value } = await converter.decode('t', Buffer.from('020e0261', 'hex'), headers)
    expect(value).toStrictEqual({ größe: 7, day: 'a' })
  })

  it('does not replace a null with a default that Avro readers reject', async () => {
    const converter = avroConverter(validConfig(AVRO_CONFIG, { 'schema.registry.url': url }), 'value')
    const id = registered.push(`{"type":"record","name":"shop.Order","fields":[
      {"name":"state","type":["null",{"type":"enum","name":"State","symbols":["NEW"]}],"default":"null"},
      {"name":"count","type":["null","int"],"default":1.5},
      {"name":"limit","type":["null","long"],"default":9223372036854775807}]}`)
    const data = await converter.decode('t', Buffer.of(0, 0, 0, 0, id, 0, 0, 0))
    expect(data.schema?.fields?.map(({ schema }) => schema.default)).toEqual([undefined, undefined, 2n ** 63n - 1n])
    expect(json.encode('t', data)).toContain('{"state":null,"count":null,')
  })

  it('keeps the default of a double that is written as text', async () => {
    const converter = avroConverter(validConfig(AVRO_CONFIG, { 'schema.registry.url': url }), 'value')
    const id = registered.push('{"type":"record","name":"A","fields":[{"name":"x","type":"double","default":"1.5"}]}')
    const data = await converter.decode('t', Buffer.concat([Buffer.of(0, 0, 0, 0, id), Buffer.alloc(8)]))
    expect(data.schema?.fields?.[0]?.schema.default).toBe(1.5)
  })

  it('reads the bytes of an earlier release with bytes.with.length', async () => {
    const config = validConfig(AVRO_CONFIG, { 'schema.registry.url': url, 'bytes.with.length': 'true' })
    const written = Buffer.of(0, 0, 0, 0, registered.push('"bytes"'), 4, 7, 8)
    expect((await avroConverter(config, 'value').decode('t', written)).value).toEqual(Buffer.of(7, 8))
  })

  it.each(cases)('reads what it has written: $name', async ({ with: whole }) => {
    const converter = avroConverter(validConfig(AVRO_CONFIG, { 'schema.registry.url': url }), 'value')
    const data = json.decode('t', Buffer.from(whole ?? ''))
    const bytes = (await converter.encode('t', data)) as Uint8Array
    expect(json.encode('t', await converter.decode('t', bytes))).toBe(whole)
  })

  it('adapts names and decimals that Avro does not support', async () => {
    const converter = avroConverter(validConfig(AVRO_CONFIG, { 'schema.registry.url': url }), 'value')
    const decimal = { type: 'bytes', name: DECIMAL, parameters: { scale: '-2' } } as const
    const names = ['unit price', 'unit_price', '2nd', 'größe', 'a.b-c']
    const fields = names.map((name) => ({ name, schema: { type: 'string' } as const }))
    const schema: Schema = {
      type: 'struct',
      name: 'shop.order lines',
      fields: [...fields, { name: 'total', schema: { ...decimal, default: '700' } }],
    }
    const value = { 'unit price': 'a', unit_price: 'b', '2nd': 'c', größe: 'd', 'a.b-c': 'e', total: '1200' }
    const bytes = (await converter.encode('t', { schema, value })) as Uint8Array
    expect(JSON.parse(registered.at(-1) ?? '')).toMatchObject({ name: 'shop.order_lines' })
    const read = await converter.decode('t', bytes)
    expect(read.value).toEqual({
      unit_price2: 'a',
      unit_price: 'b',
      x2nd: 'c',
      gr_C3_B6_C3_9Fe: 'd',
      a_b_c: 'e',
      total: '1200',
    })
    expect(read.schema?.fields?.at(-1)?.schema).toMatchObject({ parameters: { scale: '0' }, default: '700' })
  })

  it('finds types by the namespace in which they are named', () => {
    const item = (field: string, more = {}): AvroType => ({
      type: 'record',
      name: 'Item',
      fields: [{ name: field, type: 'string' }],
      ...more,
    })
    const known = new Map<string, Schema>()
    fromAvroSchema(item('a', { namespace: 'shop' }), known)
    const other: AvroType = { type: 'record', name: 'store.Box', fields: [{ name: 'item', type: item('b') }] }
    const fields = [
      { name: 'box', type: other },
      { name: 'item', type: 'Item' },
    ]
    const order = fromAvroSchema({ type: 'record', name: 'Order', namespace: 'shop', fields }, known)
    expect(order.fields?.[1]?.schema.fields).toEqual([{ name: 'a', schema: { type: 'string' } }])
  })

  it('writes decimals with as many digits as their column has', async () => {
    const converter = avroConverter(validConfig(AVRO_CONFIG, { 'schema.registry.url': url }), 'value')
    const parameters = { scale: '0', 'connect.decimal.precision': '65' }
    const data: Data = { schema: { type: 'bytes', name: DECIMAL, version: 1, parameters }, value: '9'.repeat(65) }
    expect(await converter.decode('t', (await converter.encode('t', data)) as Uint8Array)).toEqual(data)
  })

  it('tells structs and maps without names apart', async () => {
    const converter = avroConverter(validConfig(AVRO_CONFIG, { 'schema.registry.url': url }), 'value')
    const inner = { type: 'struct', fields: [{ name: 'b', schema: { type: 'string' } }] } as const
    const byNumber = (values: Schema): Schema => ({ type: 'map', keys: { type: 'int32' }, values })
    const fields = [
      { name: 'a', schema: inner },
      { name: 'c', schema: byNumber({ type: 'string' }) },
      { name: 'd', schema: byNumber({ type: 'boolean' }) },
    ] as const
    const data: Data = {
      schema: { type: 'struct', fields },
      value: { a: { b: 'x' }, c: new Map([[1, 'y']]), d: new Map([[2, true]]) },
    }
    expect(await converter.decode('t', (await converter.encode('t', data)) as Uint8Array)).toEqual(data)
  })

  it('reads a union of several types as a struct with a field for each, as Confluent’s converter does', async () => {
    const converter = avroConverter(validConfig(AVRO_CONFIG, { 'schema.registry.url': url }), 'value')
    const card = { type: 'record', name: 'shop.Card', fields: [{ name: 'number', type: 'string' }] }
    const fields = [
      { name: 'ref', type: ['null', 'long', 'string'] },
      { name: 'amount', type: ['int', 'double'] },
      { name: 'paid', type: ['boolean', card, { type: 'array', items: 'string' }], default: true },
    ]
    const schema = { type: 'record', name: 'shop.Order', fields }
    const format = schemaRegistry({ url }).avro<object>({ schema })
    const read = async (value: object): Promise<unknown> => {
      await format.prepareEncode?.(value, { topic: 't', part: 'value' })
      const data = await converter.decode('t', format.encode(value, { topic: 't', part: 'value' }))
      // The struct survives another round trip.
      const again = await converter.decode('again', (await converter.encode('again', data)) as Uint8Array)
      expect(again.value).toEqual(data.value)
      return data.value
    }
    expect(await read({ ref: 5, amount: { int: 1 }, paid: { number: 'x' } })).toEqual({
      ref: { long: 5, string: null },
      amount: { int: 1, double: null },
      paid: { boolean: null, Card: { number: 'x' }, array: null },
    })
    expect(await read({ ref: 'a', amount: { double: 1.5 }, paid: ['y'] })).toEqual({
      ref: { long: null, string: 'a' },
      amount: { int: null, double: 1.5 },
      paid: { boolean: null, Card: null, array: ['y'] },
    })
    expect(await read({ ref: null, amount: { int: 1 }, paid: false })).toMatchObject({ ref: null })
  })

  it('names structs and logical types as Confluent’s converter does', async () => {
    const converter = avroConverter(validConfig(AVRO_CONFIG, { 'schema.registry.url': url }), 'key')
    const fields = [
      { name: 'at', schema: { type: 'int64', name: 'org.apache.kafka.connect.data.Timestamp', version: 1 } },
      { name: 'note', schema: { type: 'string', optional: true } },
    ] as const
    await converter.encode('t', {
      schema: { type: 'struct', name: 'shop.Order', fields },
      value: { at: 5, note: null },
    })
    const schema = JSON.parse(registered.at(-1) ?? '') as AvroType
    expect(schema).toMatchObject({ type: 'record', name: 'shop.Order', 'connect.name': 'shop.Order' })
    expect(schema.fields).toMatchObject([
      { name: 'at', type: { type: 'long', logicalType: 'timestamp-millis', 'connect.version': 1 } },
      { name: 'note', type: ['null', 'string'], default: null },
    ])
  })
})
