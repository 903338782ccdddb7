import type { Registry } from '@millrace/registry-server'
import { schemaRegistry } from '@millrace/registry'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { JSON_CONFIG, JsonConverter } from '../../src/converters/json-converter.ts'
import { JSON_SCHEMA_CONFIG, JsonSchemaConverter } from '../../src/converters/json-schema-converter.ts'
import type { Data } from '../../src/record.ts'
import { DECIMAL, type Schema, TIMESTAMP } from '../../src/schema.ts'
import { validConfig } from '../../src/settings/config-values.ts'
import { GOLDEN } from '../golden.ts'
import { startTestRegistry } from './test-registry.ts'

let registry: Registry
beforeAll(async () => {
  registry = await startTestRegistry()
})
afterAll(() => registry.close())

function converter(settings: Readonly<Record<string, string>> = {}): JsonSchemaConverter {
  const url = { 'schema.registry.url': registry.url }
  return new JsonSchemaConverter(validConfig(JSON_SCHEMA_CONFIG, { ...url, ...settings }), 'value')
}

async function schemaOf(subject: string): Promise<unknown> {
  return JSON.parse((await schemaRegistry({ url: registry.url }).admin.schema(subject)).schema)
}

const json = new JsonConverter(validConfig(JSON_CONFIG, {}))
/** Excludes schemaless values, and nulls, which are written as tombstones. */
const cases = GOLDEN.values.filter(
  ({ name, with: whole }) => !/no schema/.test(name) && !/^$|"payload":null\}$/.test(whole ?? ''),
)

it.each(cases)('reads what it has written: $name', async ({ name, with: whole }) => {
  const data = json.decode('t', Buffer.from(whole ?? ''))
  const bytes = (await converter().encode(name, data)) as Uint8Array
  expect(json.encode('t', await converter().decode(name, bytes))).toBe(whole)
})

const STRING: Schema = { type: 'string' }
const decimal: Schema = { type: 'bytes', name: DECIMAL, version: 1, parameters: { scale: '2' } }
const row: Schema = {
  type: 'struct',
  name: 'shop.Row',
  fields: [
    { name: 'id', schema: { type: 'int8' } },
    { name: 'note', schema: { ...STRING, optional: true } },
    { name: 'price', schema: decimal },
    { name: 'at', schema: { type: 'int64', name: TIMESTAMP, version: 1, default: 0 } },
    { name: 'counts', schema: { type: 'map', keys: STRING, values: { type: 'int32' } } },
    { name: 'byNumber', schema: { type: 'map', keys: { type: 'int32' }, values: STRING } },
    { name: 'data', schema: { type: 'bytes' } },
  ],
}
const value = {
  id: 5,
  note: null,
  price: '1.56',
  at: 7,
  counts: new Map([['a', 1]]),
  byNumber: new Map([[54, 'x']]),
  data: Buffer.from('foo'),
}

it('describes the types of a table as Confluent’s converter does', async () => {
  const bytes = (await converter().encode('row', { schema: row, value })) as Buffer
  expect(bytes.toString('utf8', 5)).toBe(
    '{"id":5,"note":null,"price":"AJw=","at":7,"counts":{"a":1},"byNumber":[{"key":54,"value":"x"}],"data":"Zm9v"}',
  )
  const int = { type: 'integer', 'connect.type': 'int32' }
  expect(await schemaOf('row-value')).toEqual({
    type: 'object',
    title: 'shop.Row',
    properties: {
      id: { type: 'integer', 'connect.type': 'int8', 'connect.index': 0 },
      note: { oneOf: [{ type: 'null' }, { type: 'string' }], 'connect.index': 1 },
      price: {
        type: 'string',
        title: DECIMAL,
        'connect.type': 'bytes',
        'connect.version': 1,
        'connect.parameters': { scale: '2' },
        'connect.index': 2,
      },
      at: {
        type: 'integer',
        title: TIMESTAMP,
        'connect.type': 'int64',
        'connect.version': 1,
        default: 0,
        'connect.index': 3,
      },
      counts: { type: 'object', 'connect.type': 'map', additionalProperties: int, 'connect.index': 4 },
      byNumber: {
        type: 'array',
        'connect.type': 'map',
        items: {
          type: 'object',
          properties: { key: { ...int, 'connect.index': 0 }, value: { type: 'string', 'connect.index': 1 } },
        },
        'connect.index': 5,
      },
      data: { type: 'string', 'connect.type': 'bytes', 'connect.index': 6 },
    },
  })
  expect(await converter().decode('row', bytes)).toEqual({ schema: row, value })
})

it('writes decimals as numbers, and strict schemas, if the settings say so', async () => {
  const settings = {
    'decimal.format': 'NUMERIC',
    'object.additional.properties': 'false',
    'use.optional.for.nonrequired': 'true',
  }
  const schema: Schema = {
    type: 'struct',
    name: 'A',
    fields: [
      { name: 'price', schema: decimal },
      { name: 'note', schema: { ...STRING, optional: true } },
    ],
  }
  const bytes = (await converter(settings).encode('strict', { schema, value: { price: '1.50', note: null } })) as Buffer
  expect(bytes.toString('utf8', 5)).toBe('{"price":1.50,"note":null}')
  expect(await schemaOf('strict-value')).toMatchObject({ required: ['price'], additionalProperties: false })
  expect(await converter(settings).decode('strict', bytes)).toEqual({ schema, value: { price: '1.50', note: null } })
})

it('adds no version for a schema whose properties are in another order', async () => {
  const { admin } = schemaRegistry({ url: registry.url })
  const schema: Schema = {
    type: 'struct',
    name: 'A',
    fields: [
      { name: 'a', schema: STRING },
      { name: 'b', schema: STRING },
    ],
  }
  const text =
    '{"title":"A","properties":{"b":{"connect.index":1,"type":"string"},"a":{"type":"string","connect.index":0}},"type":"object"}'
  const id = await admin.register('order-value', { type: 'JSON', schema: text })
  const bytes = (await converter().encode('order', { schema, value: { a: 'x', b: 'y' } })) as Buffer
  expect(bytes.readUInt32BE(1)).toBe(id)
  expect((await converter().decode('order', bytes)).schema).toEqual(schema)
})

async function read(schema: object, values: readonly object[], settings = {}): Promise<readonly Data[]> {
  const format = schemaRegistry({ url: registry.url }).json<object>({ schema })
  const topic = `read-${Object.keys(settings).length}-${JSON.stringify(schema).length}`
  const results: Data[] = []
  for (const input of values) {
    await format.prepareEncode?.(input, { topic, part: 'value' })
    results.push(await converter(settings).decode(topic, format.encode(input, { topic, part: 'value' })))
  }
  return results
}

it('reads schemas written by other applications', async () => {
  const schema = {
    $schema: 'http://json-schema.org/draft-07/schema#',
    title: 'Order',
    allOf: [{ $ref: '#/definitions/Base' }],
    properties: {
      status: { enum: ['NEW', 'PAID'] },
      ref: { type: ['string', 'integer', 'null'] },
      payment: {
        oneOf: [
          { $ref: '#/definitions/Card' },
          { type: 'object', properties: { iban: { type: 'string' } }, required: ['iban'] },
        ],
      },
      parent: { $ref: '#/definitions/Tree' },
      labels: { type: 'object', additionalProperties: { type: 'string' } },
      extra: {},
      total: { type: 'number', description: 'in EUR' },
    },
    required: ['status'],
    definitions: {
      Base: { type: 'object', properties: { id: { type: 'integer' } } },
      Card: { type: 'object', properties: { card: { type: 'string' } }, required: ['card'] },
      Tree: { type: 'object', properties: { name: { type: 'string' }, child: { $ref: '#/definitions/Tree' } } },
    },
  }
  const order = {
    id: 7,
    status: 'PAID',
    ref: 5,
    payment: { iban: 'DE' },
    parent: { name: 'a', child: { name: 'b', child: { name: 'c' } } },
    labels: { a: 'b' },
    extra: [1, { x: null }],
    total: 3,
  }
  const [first, second] = await read(schema, [order, { status: 'NEW', payment: { card: '1' } }])
  const field = (at: number): string => `io.confluent.connect.json.OneOf.field.${at}`
  expect(first?.value).toEqual({
    ...order,
    ref: { [field(0)]: null, [field(1)]: 5 },
    payment: { [field(0)]: null, [field(1)]: { iban: 'DE' } },
    parent: { name: 'a', child: '{"name":"b","child":{"name":"c"}}' },
    labels: new Map([['a', 'b']]),
    extra: '[1,{"x":null}]',
  })
  expect(second?.value).toMatchObject({ id: null, ref: null, payment: { [field(0)]: { card: '1' }, [field(1)]: null } })
  const fields = Object.fromEntries(first?.schema?.fields?.map((field) => [field.name, field.schema]) ?? [])
  expect(first?.schema).toMatchObject({ type: 'struct', name: 'Order' })
  expect(fields).toMatchObject({
    id: { type: 'int64' },
    total: { type: 'float64', doc: 'in EUR' },
    ref: { type: 'struct', name: 'io.confluent.connect.json.OneOf', optional: true },
    status: { type: 'string', parameters: { 'io.confluent.connect.json.Enum.PAID': 'PAID' } },
  })
  // A union that was read as a struct can be written again.
  const again = (await converter().encode('again', first as Data)) as Buffer
  expect((await converter().decode('again', again)).value).toEqual(first?.value)
})

it('finds the type of a number by its range and digits', async () => {
  const price = { type: 'number', title: DECIMAL, 'connect.parameters': { scale: '2' } }
  const types = [{ type: 'integer', 'connect.type': 'int8' }, { type: 'integer' }, { type: 'number' }]
  const schema = { properties: { size: { anyOf: types }, price: { anyOf: [{ type: 'string' }, price] } } }
  const numbers = [-128, 127, 128, 0.1 + 0.2]
  const values = numbers.map((size) => ({ size, price: 12.5 }))
  const data = await read(schema, values)
  const found = data.map(({ value }) => Object.values(value as object).flatMap((union: object) => Object.values(union)))
  expect(found).toEqual([
    [-128, null, null, null, '12.50'],
    [127, null, null, null, '12.50'],
    [null, 128, null, null, '12.50'],
    [null, null, 0.1 + 0.2, null, '12.50'],
  ])
})

it('finds the type of an object that lacks properties, or has others', async () => {
  const type = (...names: readonly string[]): object => ({
    type: 'object',
    properties: Object.fromEntries(names.map((name) => [name, { type: 'string' }])),
  })
  const schema = { properties: { payment: { anyOf: [type('iban', 'bank'), type('card', 'name')] } } }
  const payments = [{ card: '1' }, { iban: 'DE' }, { card: '1', name: 'Ada', x: 'y' }]
  const data = await read(
    schema,
    payments.map((payment) => ({ payment })),
  )
  const found = data.map(({ value }) => Object.values((value as { readonly payment: object }).payment))
  expect(found).toEqual([
    [null, { card: '1', name: null }],
    [{ iban: 'DE', bank: null }, null],
    [null, { card: '1', name: 'Ada' }],
  ])
})

it('treats properties that are not required as optional, if configured', async () => {
  const schema = { type: 'object', properties: { a: { type: 'string' }, b: { type: 'string' } }, required: ['a'] }
  const [data] = await read(schema, [{ a: 'x' }], { 'use.optional.for.nonrequired': 'true' })
  expect(data?.schema?.fields?.map((field) => field.schema.optional ?? false)).toEqual([false, true])
  expect(data?.value).toEqual({ a: 'x', b: null })
})

it('writes values without a schema, with one that allows everything', async () => {
  const bytes = (await converter().encode('open', { schema: null, value: { a: [1, 'x'] } })) as Buffer
  expect(await converter().decode('open', bytes)).toMatchObject({ value: '{"a":[1,"x"]}' })
})
