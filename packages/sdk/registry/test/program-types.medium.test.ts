// These tests pin the JavaScript values that the formats return, which must not change between releases.
import type { Format } from '@millrace/client'
import { expect, test } from 'vitest'
import { type SchemaRegistry, schemaRegistry } from '../src/index.ts'
import { FakeRegistry } from './fake-registry.ts'
import { decode, encode } from './round-trip.ts'

const AT = new Date('2026-01-31T12:00:00.004Z')

/** Encodes a value with a format, and decodes it again. */
async function through(formatOf: (registry: SchemaRegistry) => Format<unknown>, value: unknown): Promise<unknown> {
  await using server = await FakeRegistry.start()
  const format = formatOf(schemaRegistry({ url: server.url }))
  return await decode(format, await encode(format, value))
}

/**
 * Each row has a field's name, its type and the value to write. An optional fourth entry is the value that is expected
 * back, if that differs from the value written.
 */
type Rows<Type> = readonly (readonly [name: string, type: Type, written: unknown, read?: unknown])[]

const written = (rows: Rows<unknown>): object => Object.fromEntries(rows.map(([name, , value]) => [name, value]))
const read = (rows: Rows<unknown>): object =>
  Object.fromEntries(rows.map(([name, , value, other = value]) => [name, other]))

test('Avro has numbers, bigints, decimals as text, dates and buffers', async () => {
  const logical = (type: string, logicalType: string, more = {}): object => ({ type, logicalType, ...more })
  const rows: Rows<unknown> = [
    ['small', 'long', 7n, 7],
    ['large', 'long', 2n ** 53n + 1n],
    ['float', 'float', 0.1, Math.fround(0.1)],
    ['price', logical('bytes', 'decimal', { precision: 6, scale: 2 }), 12.5, '12.50'],
    ['day', logical('int', 'date'), AT, new Date('2026-01-31')],
    ['millis', logical('long', 'timestamp-millis'), AT],
    ['micros', logical('long', 'timestamp-micros'), AT],
    ['nanos', logical('long', 'timestamp-nanos'), 1_769_860_800_004_000_001n],
    ['local', logical('long', 'local-timestamp-millis'), 5],
    ['clock', logical('int', 'time-millis'), 5],
    ['token', 'bytes', Buffer.of(0, 255)],
    ['note', ['null', 'string'], 'null'],
    ['counts', { type: 'map', values: { type: 'array', items: 'int' } }, { a: [1] }],
  ]
  const schema = { type: 'record', name: 'Order', fields: rows.map(([name, type]) => ({ name, type })) }
  expect(await through((registry) => registry.avro({ schema: JSON.stringify(schema) }), written(rows))).toStrictEqual(
    read(rows),
  )
})

test('Protobuf has its names in camel case, dates, and the bytes of an Any', async () => {
  const rows: Rows<string> = [
    ['addressLine_1', 'string address_line_1 = 1', 'a'],
    ['cust', 'string cust = 2 [json_name = "cust_name"]', 'b'],
    ['large', 'uint64 large = 3', 2n ** 64n - 1n],
    ['weight', 'float weight = 4', 0.1, Math.fround(0.1)],
    ['paidAt', 'google.protobuf.Timestamp paid_at = 5', AT],
    ['wait', 'google.protobuf.Duration wait = 6', { seconds: 1, nanos: 5 }],
    ['body', 'google.protobuf.Any body = 7', { type_url: 'type.googleapis.com/Order', value: Buffer.of(10, 1, 97) }],
    ['extra', 'google.protobuf.Struct extra = 8', { a: [1.5, null] }],
    ['count', 'google.protobuf.Int64Value count = 9', 7],
    ['flags', 'map<int32, bool> flags = 10', { '-1': true }],
  ]
  const imports = ['any', 'duration', 'struct', 'timestamp', 'wrappers'].map(
    (name) => `import "google/protobuf/${name}.proto";`,
  )
  const schema = `syntax = "proto3"; ${imports.join(' ')} message Order { ${rows.map(([, field]) => `${field};`).join(' ')} }`
  expect(await through((registry) => registry.protobuf({ schema }), written(rows))).toStrictEqual(read(rows))
})

test('JSON Schema has numbers, and bigints only for long integers', async () => {
  await using server = await FakeRegistry.start()
  const format = schemaRegistry({ url: server.url }).json({ schema: '{"type":"array"}' })
  const prefix = (await encode(format, [])).subarray(0, 5)
  const json = Buffer.from('[10.50,1e3,0.1234567890123456789,9007199254740993,"2026-01-31"]')
  const values = [10.5, 1000, 0.123_456_789_012_345_68, 9007199254740993n, '2026-01-31']
  expect(await decode(format, Buffer.concat([prefix, json]))).toStrictEqual(values)
})

test('the fields of a compiled Protobuf file use the JSON names that it records', async () => {
  // The compiled form of `message M { string line_1 = 1; }`, in which the field's JSON name is `line1`.
  const file = '0a0161221a0a014d12150a066c696e655f3118012001280952056c696e6531620670726f746f33'
  const schema = Buffer.from(file, 'hex').toString('base64')
  expect(await through((registry) => registry.protobuf({ schema }), { line1: 'a' })).toStrictEqual({ line1: 'a' })
})

test.each([
  [0.01, 35 * 0.01],
  [1024, 2n ** 60n],
  [2 ** -30, 1],
])('JSON Schema accepts the multiples of %d that a division of doubles accepts: %s', async (multipleOf, value) => {
  const schema = JSON.stringify({ type: 'number', multipleOf })
  expect(await through((registry) => registry.json({ schema }), value)).toBe(value)
})

test('NaN is not written as a null that the JSON schema forbids', async () => {
  const withType = (type: unknown): Promise<unknown> =>
    through((registry) => registry.json({ schema: JSON.stringify({ type: 'array', items: { type } }) }), [Number.NaN])
  await expect(withType('number')).rejects.toThrow('the value does not match its JSON schema: 0 must be number')
  expect(await withType(['number', 'null'])).toStrictEqual([null])
})

test('a Map is written with its entries', async () => {
  const counts = new Map([['a', 1]])
  const avro = (values: string) => (registry: SchemaRegistry) =>
    registry.avro({ schema: JSON.stringify(['null', { type: 'map', values }]) })
  expect(await through(avro('int'), counts)).toStrictEqual({ a: 1 })
  await expect(through(avro('string'), counts)).rejects.toThrow('a must be string, not 1')
  const schema =
    'syntax = "proto3"; import "google/protobuf/struct.proto"; message M { map<int64, int32> ids = 1; google.protobuf.Struct extra = 2; M inner = 3; int32 a = 4; }'
  const value = { ids: new Map([[7n, 1]]), extra: { counts }, inner: counts }
  expect(await through((registry) => registry.protobuf({ schema }), value)).toStrictEqual({
    ids: { 7: 1 },
    extra: { counts: { a: 1 } },
    inner: { ids: {}, a: 1 },
    a: 0,
  })
})

test('proto2 tolerates invalid UTF-8, and drops unknown enum numbers', async () => {
  await using server = await FakeRegistry.start()
  const schema = 'syntax = "proto2"; message M { optional E e = 1; optional string s = 2; } enum E { A = 0; }'
  const format = schemaRegistry({ url: server.url }).protobuf({ schema })
  const bytes = await encode(format, { e: 7, s: 'a' })
  expect(await decode(format, Buffer.concat([bytes.subarray(0, -1), Buffer.of(0xfc)]))).toStrictEqual({ s: '\uFFFD' })
})

test('the default of a float is read as it is declared, and written as a float', async () => {
  await using server = await FakeRegistry.start()
  const registry = schemaRegistry({ url: server.url })
  const withFields = (...fields: object[]): Format<object> =>
    registry.avro<object>({ schema: { type: 'record', name: 'Order', fields } })
  const rate = { name: 'rate', type: 'float', default: 0.1 }
  const format = withFields(
    rate,
    { name: 'list', type: { type: 'array', items: ['float', 'null'] }, default: [3.14159265] },
    { name: 'inner', type: { type: 'record', name: 'Inner', fields: [rate] }, default: {} },
  )
  const old = await encode(withFields(), {})
  expect(await decode(format, old)).toStrictEqual({ rate: 0.1, list: [3.14159265], inner: { rate: 0.1 } })
  expect(await decode(format, await encode(format, {}))).toMatchObject({ rate: Math.fround(0.1) })
})

test('a class getter of any name is a field, but a member of Object.prototype is not', async () => {
  const value: unknown = Object.create(Object.defineProperty({}, 'valueOf', { get: () => 'given' }))
  const fields = ['valueOf', 'toString', '__proto__'].map((name) => ({ name, type: 'string', default: 'default' }))
  const schema = JSON.stringify(['null', { type: 'record', name: 'Order', fields }])
  const order = (await through((registry) => registry.avro({ schema }), value)) as object
  expect(Object.values(order)).toStrictEqual(['given', 'default', 'default'])
})

test.each([
  'edition = "2024"; export message M { local enum E { A = 0; } export message N { E e = 1; } N n = 1; } local enum F { B = 0; }',
  'syntax = "proto3"; message M { local n = 1; export message = 2; } message local { export e = 1; } enum export { A = 0; }',
])('export and local are keywords from edition 2024 on: %s', async (schema) => {
  expect(await through((registry) => registry.protobuf({ schema }), { n: { e: 'A' } })).toMatchObject({ n: { e: 'A' } })
})

test('Avro encodes a plain Uint8Array, as stream state returns it', async () => {
  const [bytes, buffer] = [Uint8Array.of(0, 1, 2).subarray(1), Buffer.of(1, 2)]
  const rows: Rows<unknown> = [
    ['plain', 'bytes', bytes, buffer],
    ['hash', { type: 'fixed', name: 'Hash', size: 2 }, bytes, buffer],
    ['optional', ['null', 'Hash'], bytes, buffer],
    ['either', [{ type: 'map', values: 'int' }, 'bytes'], bytes, buffer],
  ]
  const schema = { type: 'record', name: 'File', fields: rows.map(([name, type]) => ({ name, type })) }
  expect(await through((registry) => registry.avro({ schema: JSON.stringify(schema) }), written(rows))).toStrictEqual(
    read(rows),
  )
})

test('null is a value of google.protobuf.Value, unless its oneof has another one', async () => {
  const schema = `syntax = "proto3"; import "google/protobuf/struct.proto";
    message Change { google.protobuf.Value to = 1; oneof from { int32 count = 2; google.protobuf.Value other = 3; } }`
  const again = (value: object): Promise<unknown> => through((registry) => registry.protobuf({ schema }), value)
  expect(await again({})).toStrictEqual({})
  expect(await again({ to: null, other: null })).toStrictEqual({ to: null, other: null })
  expect(await again({ count: 1, other: null })).toStrictEqual({ count: 1 })
})

test('JSON Schema writes and checks the entries of a Map', async () => {
  const schema = JSON.stringify({ properties: { counts: { additionalProperties: { type: 'integer' } } } })
  const again = (count: unknown): Promise<unknown> =>
    through((registry) => registry.json({ schema }), { counts: new Map([['a', count]]) })
  expect(await again(2n ** 60n)).toStrictEqual({ counts: { a: 2n ** 60n } })
  await expect(again('1')).rejects.toThrow('counts.a must be integer')
})
