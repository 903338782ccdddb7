import type { Registry } from '@millrace/registry-server'
import { schemaRegistry } from '@millrace/registry'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { PROTOBUF_CONFIG } from '../../src/converters/protobuf-config.ts'
import { ProtobufConverter } from '../../src/converters/protobuf-converter.ts'
import type { Data } from '../../src/record.ts'
import { DATE, DECIMAL, type Schema, TIME, TIMESTAMP } from '../../src/schema.ts'
import { validConfig } from '../../src/settings/config-values.ts'
import { startTestRegistry } from './test-registry.ts'

let registry: Registry
beforeAll(async () => {
  registry = await startTestRegistry()
})
afterAll(() => registry.close())

const TAG = 'io.confluent.connect.protobuf.Tag'

function converter(settings: Readonly<Record<string, string>> = {}): ProtobufConverter {
  return new ProtobufConverter(
    validConfig(PROTOBUF_CONFIG, { 'schema.registry.url': registry.url, ...settings }),
    'value',
  )
}

async function textOf(subject: string): Promise<string> {
  return (await schemaRegistry({ url: registry.url }).admin.schema(subject)).schema
}

async function roundTrip(topic: string, data: Data, settings = {}): Promise<Data> {
  const one = converter(settings)
  return one.decode(topic, (await one.encode(topic, data)) as Uint8Array)
}

function struct(name: string, fields: Readonly<Record<string, Schema>>): Schema {
  return { type: 'struct', name, fields: Object.entries(fields).map(([field, schema]) => ({ name: field, schema })) }
}

const optional = (schema: Schema): Schema => ({ ...schema, optional: true })
const STRING: Schema = { type: 'string' }
const INT: Schema = { type: 'int32' }

it('declares the types of a table as Confluent’s converter does with optional.for.nullables', async () => {
  const schema = struct('shop.db.Value', {
    id: { type: 'int64' },
    small: { type: 'int16' },
    price: { type: 'bytes', name: DECIMAL, version: 1, parameters: { scale: '2', 'connect.decimal.precision': '10' } },
    day: optional({ type: 'int32', name: DATE, version: 1 }),
    time: { type: 'int32', name: TIME, version: 1 },
    at: { type: 'int64', name: TIMESTAMP, version: 1 },
    note: optional(STRING),
    tags: { type: 'array', values: STRING },
    counts: { type: 'map', keys: STRING, values: INT },
    'unit price': { type: 'float64' },
  })
  const value = {
    id: 2n ** 62n,
    small: -5,
    price: '-12.50',
    day: 20_000,
    time: 3_723_004,
    at: -1,
    note: null,
    tags: ['a', 'ü'],
    counts: new Map([['x', 1]]),
    'unit price': 0.5,
  }
  const read = await roundTrip('types', { schema, value })
  expect(await textOf('types-value')).toMatchInlineSnapshot(`
    "syntax = "proto3";
    package shop.db;

    import "confluent/meta.proto";
    import "confluent/type/decimal.proto";
    import "google/protobuf/timestamp.proto";
    import "google/type/date.proto";
    import "google/type/timeofday.proto";

    message Value {
      int64 id = 1;
      int32 small = 2 [(confluent.field_meta) = {
        params: [
          {
            key: "connect.type",
            value: "int16"
          }
        ]
      }];
      confluent.type.Decimal price = 3 [(confluent.field_meta) = {
        params: [
          {
            key: "precision",
            value: "10"
          },
          {
            key: "scale",
            value: "2"
          }
        ]
      }];
      google.type.Date day = 4;
      google.type.TimeOfDay time = 5;
      google.protobuf.Timestamp at = 6;
      optional string note = 7;
      repeated string tags = 8;
      repeated ConnectDefault2Entry counts = 9;
      double unit_price = 10;

      message ConnectDefault2Entry {
        string key = 1;
        int32 value = 2;
      }
    }
    "
  `)
  expect(read.value).toEqual({ ...value, 'unit price': undefined, unit_price: 0.5 })
  expect(read.schema).toMatchObject({ type: 'struct', name: 'Value' })
  expect(read.schema?.fields?.slice(0, 4)).toEqual([
    { name: 'id', schema: { type: 'int64', optional: true, parameters: { [TAG]: '1' } } },
    { name: 'small', schema: { type: 'int16', optional: true, parameters: { [TAG]: '2' } } },
    {
      name: 'price',
      schema: {
        type: 'bytes',
        name: DECIMAL,
        version: 1,
        optional: true,
        parameters: { scale: '2', 'connect.decimal.precision': '10', [TAG]: '3' },
      },
    },
    { name: 'day', schema: { type: 'int32', name: DATE, version: 1, optional: true, parameters: { [TAG]: '4' } } },
  ])
})

it('declares a message that several fields share only once, and reads it back', async () => {
  const row = struct('shop.db.Value', { id: INT })
  const fields = { before: optional(row), after: optional(row), id: struct('Other', { id: STRING }) }
  const schema = struct('shop.db.Envelope', fields)
  const value = { before: null, after: { id: 5 }, id: { id: 'x' } }
  expect((await roundTrip('envelope', { schema, value })).value).toEqual(value)
  expect((await textOf('envelope-value')).match(/message \w+/g)).toEqual([
    'message Envelope',
    'message Value',
    'message Other',
  ])
})

it('does not reuse the number of a removed field', async () => {
  const one = converter()
  const write = (fields: Readonly<Record<string, Schema>>, value: object) =>
    one.encode('tagged', { schema: struct('Row', fields), value })
  await write({ id: INT, name: STRING }, { id: 1, name: 'Ada' })
  await write({ id: INT }, { id: 1 })
  await write({ id: INT, email: { ...STRING, parameters: { [TAG]: '2' } } }, { id: 1, email: 'x' })
  expect((await textOf('tagged-value')).match(/\w+ = \d+|reserved [^;]+/g)).toEqual([
    'reserved 2',
    'id = 1',
    'email = 3',
  ])
})

it('keeps the numbers of fields when columns come and go', async () => {
  const one = converter()
  const write = async (fields: Readonly<Record<string, Schema>>, value: object): Promise<Uint8Array> =>
    (await one.encode('evolving', { schema: struct('Row', fields), value })) as Uint8Array
  const numbers = async (): Promise<readonly string[]> =>
    (await textOf('evolving-value')).match(/\w+ = \d+|reserved [^;]+/g) ?? []
  const first = await write({ id: INT, name: STRING, age: INT }, { id: 1, name: 'Ada', age: 36 })
  await write({ id: INT, email: STRING, age: INT }, { id: 2, email: 'x', age: 5 })
  expect(await numbers()).toEqual(['reserved 2', 'id = 1', 'email = 4', 'age = 3'])
  const third = await write({ city: STRING, id: INT, email: STRING }, { city: 'Bonn', id: 3, email: 'y' })
  expect(await numbers()).toEqual(['reserved 2, 3', 'city = 5', 'id = 1', 'email = 4'])
  // Neither a record with an old schema nor a restarted worker registers a new version.
  await converter().encode('evolving', {
    schema: struct('Row', { id: INT, name: STRING, age: INT }),
    value: { id: 1, name: '', age: 1 },
  })
  await converter().encode('evolving', {
    schema: struct('Row', { city: STRING, id: INT, email: STRING }),
    value: { city: '', id: 1, email: '' },
  })
  expect(await schemaRegistry({ url: registry.url }).admin.versions('evolving-value')).toEqual([1, 2, 3])
  expect((await one.decode('evolving', first)).value).toEqual({ id: 1, name: 'Ada', age: 36 })
  expect((await one.decode('evolving', third)).value).toEqual({ id: 3, email: 'y', city: 'Bonn' })
})

it.each([
  ['optional.for.nullables', 'optional string note = 1;'],
  ['wrapper.for.nullables', 'google.protobuf.StringValue note = 1;'],
])('keeps nulls with %s', async (setting, line) => {
  const schema = struct('Row', { note: optional(STRING), id: INT })
  const data = { schema, value: { note: null, id: 0 } }
  const read = await roundTrip(setting, data, { [setting]: 'true' })
  expect(read.value).toEqual(data.value)
  expect(read.schema?.fields?.map((field) => field.schema.optional)).toEqual([true, undefined])
  expect(await textOf(`${setting}-value`)).toContain(line)
})

it.each<[Schema, unknown]>([
  [STRING, 'ü'],
  [{ type: 'int64' }, 2n ** 62n],
  [INT, 0],
  [{ type: 'boolean' }, true],
  [{ type: 'float32' }, 0.5],
  [{ type: 'bytes' }, Buffer.from('x')],
])('writes a primitive value as a Google wrapper message: %j', async (schema, value) => {
  expect(await roundTrip('plain', { schema, value })).toEqual({ schema, value })
  expect(await roundTrip('plain', { schema: null, value })).toMatchObject({ value })
  expect(await schemaRegistry({ url: registry.url }).admin.versions('plain-value')).toEqual([1])
})

it('keeps the number of a field that another one has in the topic it comes from', async () => {
  const text = 'syntax = "proto3"; message Moved { string a = 1; string b = 2; }'
  await schemaRegistry({ url: registry.url }).admin.register('moved-value', { type: 'PROTOBUF', schema: text })
  const tagged = (number: string): Schema => ({ type: 'string', parameters: { [TAG]: number } })
  const schema = struct('Moved', { c: tagged('2'), b: tagged('3') })
  await converter().encode('moved', { schema, value: { c: 'x', b: 'y' } })
  expect((await textOf('moved-value')).match(/\w+ = \d+/g)).toEqual(['c = 3', 'b = 2'])
})

it('writes null as a tombstone', async () => {
  expect(await converter().encode('null', { schema: optional(STRING), value: null })).toBeNull()
  expect(await converter().decode('null', null)).toEqual({ schema: null, value: null })
})

const PROTO = `syntax = "proto3";
package shop;
import "google/protobuf/struct.proto";
message First { string a = 1; }
message Order {
  enum Status { NEW = 0; PAID = 5; }
  Status status = 3;
  oneof payment { string card = 1; First token = 2; }
  map<int64, Status> states = 4;
  repeated Status old = 5;
  uint32 count = 6;
  google.protobuf.Struct extra = 7;
  optional int32 rank = 8;
  repeated Order parts = 9;
}`

it('reads and writes what other programs have declared', async () => {
  const format = schemaRegistry({ url: registry.url }).protobuf<object>({ schema: PROTO, message: 'shop.Order' })
  const context = { topic: 'declared', part: 'value' } as const
  const order = {
    status: 'PAID',
    token: { a: 'x' },
    states: { 7: 'NEW' },
    old: ['PAID'],
    count: 2 ** 32 - 1,
    extra: { a: [1] },
    parts: [{ count: 5 }],
  }
  await format.prepareEncode?.(order, context)
  const bytes = format.encode(order, context)
  const read = await converter().decode('declared', bytes)
  expect(read.value).toEqual({
    payment_0: { card: null, token: { a: 'x' } },
    status: 'PAID',
    states: new Map([[7, 'NEW']]),
    old: ['PAID'],
    count: 2 ** 32 - 1,
    extra: '{"a":[1]}',
    rank: null,
    parts: ['{"count":5}'],
  })
  const [payment, status] = read.schema?.fields ?? []
  expect(payment?.schema).toMatchObject({ name: 'io.confluent.connect.protobuf.Union.payment', optional: true })
  const ENUM = 'io.confluent.connect.protobuf.Enum'
  expect(status?.schema).toEqual({
    type: 'string',
    name: 'Status',
    optional: true,
    parameters: { [TAG]: '3', [ENUM]: 'Status', [`${ENUM}.NEW`]: '0', [`${ENUM}.PAID`]: '5' },
  })
  const again = await roundTrip('copied', read)
  expect(again.value).toEqual(read.value)
  const settings = { 'auto.register.schemas': 'false', 'use.latest.version': 'true' }
  const { extra: _, parts: __, ...known } = read.value as Record<string, unknown>
  const fields = read.schema?.fields?.filter(({ name }) => name !== 'extra' && name !== 'parts') ?? []
  const latest = { schema: { ...read.schema, name: 'shop.Order', fields } as Schema, value: known }
  const written = await converter(settings).encode('declared', latest)
  expect((await converter().decode('declared', written as Uint8Array)).value).toEqual({
    ...known,
    extra: null,
    parts: [],
  })
  const wrong = { schema: struct('shop.Order', { status: STRING, price: INT }), value: { status: 'NEW', price: 5 } }
  await expect(converter(settings).encode('declared', wrong)).rejects.toThrow(
    'field "price": the registered schema has no field "price" in shop.Order',
  )
})

it('says what cannot be written', async () => {
  const cases: [Data, string][] = [
    [{ schema: null, value: { a: 1 } }, 'needs a schema for structs'],
    [{ schema: { type: 'array', values: INT }, value: [1] }, 'that is not in a struct'],
    [
      { schema: struct('A', { a: INT }), value: { a: 'x' } },
      'field "a": "x" (string) does not fit Protobuf\'s type int32',
    ],
    [{ schema: struct('A', { a: INT }), value: { a: null } }, 'field "a": null, but its schema is not optional'],
    [
      { schema: struct('B', { a: { type: 'array', values: { type: 'array', values: INT } } }), value: { a: [] } },
      'no list whose elements',
    ],
  ]
  for (const [data, message] of cases) await expect(converter().encode('wrong', data)).rejects.toThrow(message)
  const settings = { 'auto.register.schemas': 'false' }
  await expect(converter(settings).encode('unknown', { schema: STRING, value: 'x' })).rejects.toThrow(
    'the subject unknown-value does not have the schema of the record',
  )
})
