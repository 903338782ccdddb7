import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { Decimal, Instant, type JsonTextOptions, schemaRegistry } from '../src/index.ts'
import { FakeRegistry } from './fake-registry.ts'
import { decode, encode } from './round-trip.ts'

const { records, answers } = JSON.parse(
  readFileSync(new URL('golden/confluent.json', import.meta.url), 'utf8'),
) as Readonly<Record<'records' | 'answers', Readonly<Record<string, string>>>>

const avro =
  '{"id":7,"serial":4611686018427387904,"note":null,"price":"-12.50","createdAt":"2026-12-22T01:02:03.004Z","day":"2026-12-22","status":"PAID",' +
  '"total":{"currency":"EUR","units":-3},"tags":["a","ü"],"weights":{"a":1.5}}'
const protobuf =
  '{"id":-7,"status":"PAID","items":[{"sku":"a","quantity":3}],"counts":{"a":1152921504606846976},"total":{"currency":"EUR","units":5},' +
  '"createdAt":"2026-12-22T01:02:03.004Z","note":"ü","priority":0,"token":{"base64":"eHk="},"extra":{"a":[1,null,{"b":true}]},"balance":-1,' +
  '"serial":18446744073709551615,"ledger":[-5,-9223372036854775808],"weight":1.5,"gift":true}'

test.each([
  ['avro', avro],
  ['protobuf', protobuf],
  ['json', '{"id":7,"note":"ü","total":{"currency":"EUR","units":5}}'],
  ['key', '"customer-7"'],
])("the bytes of Confluent's client survive a round trip through JSON text: %s", async (name, text) => {
  await using server = await FakeRegistry.start(answers)
  const registry = schemaRegistry({ url: server.url })
  const bytes = Buffer.from(records[name] ?? '', 'base64')
  expect(await decode(registry.jsonText(), bytes)).toBe(text)
  const message = name === 'protobuf' ? { message: 'shop.Order' } : {}
  const again = await encode(registry.jsonText({ id: bytes.readUInt32BE(1), ...message }), text)
  expect(Buffer.from(again).toString('hex')).toBe(bytes.toString('hex'))
})

/** Encodes a JSON text with a schema, and decodes it again. */
async function through(options: JsonTextOptions, text: string): Promise<string> {
  await using server = await FakeRegistry.start()
  const registry = schemaRegistry({ url: server.url })
  return await decode(registry.jsonText(), await encode(registry.jsonText(options), text))
}

function field(type: unknown, more: object = {}): JsonTextOptions {
  return { schema: { type: 'record', name: 'shop.Order', fields: [{ name: 'x', type, ...more }] } }
}
const card = { type: 'record', name: 'Card', fields: [{ name: 'number', type: 'string' }] }
const cash = { type: 'record', name: 'Cash', fields: [{ name: 'units', type: 'int' }] }
const coupon = { type: 'record', name: 'Coupon', fields: [{ name: 'number', type: 'string' }] }
const logical = (type: string, logicalType: string): object => ({ type, logicalType })
const decimal = (precision: number, scale: number): object => ({ ...logical('bytes', 'decimal'), precision, scale })

test.each([
  ['a nullable value', ['null', 'string'], '"a"', '"a"'],
  ['a value with the name of its branch, as Avro writes it', ['null', 'string'], '{"string":"a"}', '"a"'],
  ['a null', ['null', 'string'], 'null', 'null'],
  ['numbers that need a branch', ['null', 'int', 'double'], '1.5', '{"double":1.5}'],
  ['numbers in the first branch that fits', ['null', 'int', 'double'], '1', '{"int":1}'],
  ['records that the fields tell apart', [card, cash], '{"units":1}', '{"shop.Cash":{"units":1}}'],
  ['records with a name', [card, coupon], '{"shop.Coupon":{"number":"1"}}', '{"shop.Coupon":{"number":"1"}}'],
  ['a map with the name of a branch as its key', ['null', { type: 'map', values: 'int' }], '{"map":1}', '{"map":1}'],
  ['a named branch beside a map', [{ type: 'map', values: 'int' }, 'int', 'long'], '{"int":1}', '{"int":1}'],
  ['a date beside bytes', ['bytes', { type: 'int', logicalType: 'date' }], '"2026-01-31"', '"2026-01-31"'],
  ['bytes', 'bytes', '{"base64":"AP8="}', '{"base64":"AP8="}'],
  ['bytes as Avro writes them', 'bytes', '"\\u0000ÿ"', '{"base64":"AP8="}'],
  ['text beside bytes', ['bytes', 'string'], '"ab"', '"ab"'],
  ['special numbers', 'double', '"-Infinity"', '"-Infinity"'],
  ['whole numbers that are too long for a number', 'long', '-9223372036854775808', '-9223372036854775808'],
  [
    'microseconds',
    logical('long', 'timestamp-micros'),
    '"2026-01-31T13:00:00.000001+01:00"',
    '"2026-01-31T12:00:00.000001Z"',
  ],
  [
    'nanoseconds',
    logical('long', 'timestamp-nanos'),
    '"1969-12-31T23:59:59.999999999Z"',
    '"1969-12-31T23:59:59.999999999Z"',
  ],
  ['times as numbers', logical('long', 'timestamp-millis'), '-1', '"1969-12-31T23:59:59.999Z"'],
  ['numbers that are no time', logical('long', 'timestamp-millis'), '9000000000000000000', '9000000000000000000'],
  ['local times', logical('long', 'local-timestamp-millis'), '"2026-01-31T12:00:00.5"', '"2026-01-31T12:00:00.500"'],
  ['times of day', logical('int', 'time-millis'), '"23:59:59"', '"23:59:59.000"'],
  ['dates', logical('int', 'date'), '"1969-12-31"', '"1969-12-31"'],
  ['decimals', { ...logical('bytes', 'decimal'), precision: 4, scale: 2 }, '12.5', '"12.50"'],
  ['decimals with more digits than a double', decimal(38, 18), '1.123456789012345678', '"1.123456789012345678"'],
  ['decimals with an exponent', decimal(9, 8), '1e-7', '"0.00000010"'],
  ['whole numbers in other spellings', { type: 'array', items: 'long' }, '[1.0,1e18]', '[1,1000000000000000000]'],
  ['floats in their shortest form', { type: 'array', items: 'float' }, '[0.1,0.10000000149011612,-0]', '[0.1,0.1,-0]'],
  ['doubles with the 17 digits of C', 'double', '0.10000000000000001', '0.1'],
  ['numbers in the branch that holds them', ['float', 'double'], '16777217', '{"double":16777217}'],
  ['floats that other languages round down', 'float', '2097152.2', '2097152.3'],
  ['decimals with a negative scale', { type: 'array', items: decimal(4, -2) }, '[1200,-100]', '["1200","-100"]'],
  ['a named decimal beside text', ['string', decimal(4, 2)], '{"bytes":"1.5"}', '"1.50"'],
  [
    'a named time beside a date',
    [logical('int', 'date'), logical('long', 'timestamp-millis')],
    '{"long":5}',
    '"1970-01-01T00:00:00.005Z"',
  ],
  [
    'a time that the float beside it cannot hold',
    ['float', logical('long', 'timestamp-millis')],
    '16777217',
    '"1970-01-01T04:39:37.217Z"',
  ],
  ['any key in a map', { type: 'map', values: 'int' }, '{"__proto__":1}', '{"__proto__":1}'],
  ['the replacement character', 'string', '"\uFFFD\\ud83d\\ude00"', '"\uFFFD😀"'],
])('Avro has %s', async (_, type, text, expected) => {
  expect(await through(field(type), `{"x":${text}}`)).toBe(`{"x":${expected}}`)
})

test('Avro fields may have the names of built-in members', async () => {
  const fields = [
    { name: '__proto__', type: card },
    { name: 'constructor', type: 'int', default: 7 },
  ]
  const text = await through({ schema: { type: 'record', name: 'Odd', fields } }, '{"__proto__":{"number":"1"}}')
  expect(text).toBe('{"__proto__":{"number":"1"},"constructor":7}')
})

test('fields may be missing where they have a default', async () => {
  expect(await through(field('int', { default: 7 }), '{}')).toBe('{"x":7}')
})

test.each([
  [field('int'), '{"x":"a"}', /x must be int, not "a"/],
  [field('int'), '{}', /the value lacks the field x/],
  [field('int'), '{"x":1,"X":1}', /has no field X; did you mean x\?/],
  [field('int'), '[1', /"\[1" is not JSON/],
  [field(['null', card]), '{"x":{"number":7}}', /x\.number must be string, not 7/],
  [field(['null', card]), '{"x":{"shop.Card":{"number":7}}}', /x\.shop\.Card\.number must be string/],
  [field([card, coupon]), '{"x":{"number":"1"}}', /x matches shop\.Card and shop\.Coupon; specify the branch/],
  [field({ type: 'array', items: card }), '{"x":[{"number":"1"},null]}', /x\.1 must be shop\.Card, not null/],
  [field(logical('long', 'timestamp-millis')), '{"x":"2026-01-31"}', /x must be timestamp-millis, not "2026-01-31"/],
  [field(['int', 'string']), '{"x":true}', /x must be int or string, not true/],
])('a value that does not fit names the field: %j %s', async (options, text, problem) => {
  await expect(through(options, text)).rejects.toThrow(problem)
})

test.each([
  [logical('int', 'date'), '"2026-02-30"', /x must be date, not "2026-02-30"/],
  [logical('long', 'timestamp-millis'), '"2025-02-29T00:00:00Z"', /x must be timestamp-millis/],
  [logical('long', 'timestamp-millis'), '"2026-01-31T00:00:00.0001Z"', /x must be timestamp-millis/],
  [logical('int', 'time-millis'), '"24:00:00"', /x must be time-millis/],
  [decimal(38, 2), '1.0000000000000000001', /x must be decimal\(38,2\), not 1\.0000000000000000001/],
  [decimal(4, -2), '1250', /x must be decimal\(4,-2\), not 1250/],
  ['int', '1.0000000000000000001', /x must be int, not 1\.0000000000000000001/],
  ['float', '16777217', /x has more digits than a float holds: the nearest one is 16777216/],
  ['float', '1e39', /the nearest one is Infinity/],
  ['double', '9007199254740993', /x has more digits than a double holds/],
  ['double', '1e-400', /the nearest one is 0/],
  ['string', '"\\ud83d"', /half of a surrogate pair/],
  [{ type: 'map', values: 'string' }, '1.50', /x must be map, not 1\.50/],
])('Avro refuses what %j would store as a nearby value: %s', async (type, text, problem) => {
  await expect(through(field(type), `{"x":${text}}`)).rejects.toThrow(problem)
})

test.each([
  [field('string'), '{"x":"a"}', 1],
  [{ type: 'JSON', schema: { type: 'string' } }, '"a"', 2],
] as const)('text that is not UTF-8 is an error: %j', async (options, text, fromEnd) => {
  await using server = await FakeRegistry.start()
  const format = schemaRegistry({ url: server.url }).jsonText(options)
  const bytes = await encode(format, text)
  await expect(decode(format, bytes.with(-fromEnd, 0xfc))).rejects.toThrow(/not valid UTF-8/)
})

test('decimals and times have their types as values', async () => {
  await using server = await FakeRegistry.start()
  const registry = schemaRegistry({ url: server.url })
  const fields = [decimal(4, 2), logical('int', 'date'), logical('long', 'timestamp-micros')]
  const schema = { type: 'record', name: 'Order', fields: fields.map((type, at) => ({ name: 'abc'[at], type })) }
  const bytes = await encode(registry.jsonText({ schema }), '{"a":9.5,"b":1,"c":1}')
  expect(await decode(registry.values(), bytes)).toEqual({
    a: new Decimal('9.50', { isQuoted: true }),
    b: new Instant(86_400_000_000_000n, '1970-01-02'),
    c: new Instant(1000n, '1970-01-01T00:00:00.000001Z'),
  })
})

test('times are also read with a given schema', async () => {
  await using server = await FakeRegistry.start()
  const format = schemaRegistry({ url: server.url }).jsonText(field(logical('int', 'date')))
  expect(await decode(format, await encode(format, '{"x":1}'))).toBe('{"x":"1970-01-02"}')
})

test('JSON Schema keeps all digits, and checks multipleOf in decimal', async () => {
  const schema = { type: 'object', properties: { price: { type: 'number', multipleOf: 0.01 } } }
  for (const text of ['{"price":19.99}', '{"price":10.50,"amount":1234.567890123456789012}', '{"price":1e21}'])
    expect(await through({ type: 'JSON', schema }, text)).toBe(text)
  await expect(through({ type: 'JSON', schema }, '{"price":19.995}')).rejects.toThrow(/price must be multiple of 0\.01/)
  await expect(through({ type: 'JSON', schema }, '10.50')).rejects.toThrow(/must be object/)
})

const proto =
  'syntax = "proto3"; import "google/protobuf/timestamp.proto"; message Order { int64 customer_id = 1; bytes token = 2; double weight = 3; google.protobuf.Timestamp paid_at = 4; }'

test.each([
  [
    '{"customer_id":"9007199254740993","token":"AP8","weight":"NaN"}',
    '{"customerId":9007199254740993,"token":{"base64":"AP8="},"weight":"NaN"}',
  ],
  [
    '{"paidAt":"1969-12-31T23:59:59.000000001Z"}',
    '{"customerId":0,"token":{"base64":""},"weight":0,"paidAt":"1969-12-31T23:59:59.000000001Z"}',
  ],
])("Protobuf's own JSON can be written: %s", async (text, expected) => {
  expect(await through({ type: 'PROTOBUF', schema: proto }, text)).toBe(expected)
})

test.each(['address_2_line', 'address2Line'])('a field with a digit in its name can be written: %s', async (name) => {
  const schema = 'syntax = "proto3"; message Customer { string address_2_line = 1; }'
  const text = await through({ type: 'PROTOBUF', schema }, JSON.stringify({ [name]: 'Bonn' }))
  expect(Object.values(JSON.parse(text) as object)).toEqual(['Bonn'])
})

test.each([
  ['{"customerid":1}', /customerid is not a field of Order; did you mean customerId\?/],
  ['{"customerId":"x"}', /customerId must be an integer.*not "x"/],
  ['{"token":"?"}', /token must be bytes, not "\?"/],
  ['{"paidAt":"now"}', /paidAt must be a timestamp such as/],
])('a Protobuf value that does not fit names the field: %s', async (text, problem) => {
  await expect(through({ type: 'PROTOBUF', schema: proto }, text)).rejects.toThrow(problem)
})

const event = {
  type: 'PROTOBUF',
  schema: `syntax = "proto3"; package s; import "google/protobuf/any.proto"; import "google/protobuf/struct.proto";
    message Event {
      optional string address_line_1 = 1; optional string cust = 2 [json_name = "cust_name"]; google.protobuf.Any body = 3;
      google.protobuf.Value extra = 4; oneof paid { float cash = 5; string card = 6; } Counts counts = 7; optional State state = 8;
    }
    message Note { string text = 1; } message Counts { map<int32, int32> of = 1; } enum State { NEW = 0; }`,
} as const

test.each([
  ['{"address_line_1":"a","cust":"b"}', '{"addressLine1":"a","cust_name":"b"}'],
  ['{"addressLine_1":"a","cust_name":"b"}', '{"addressLine1":"a","cust_name":"b"}'],
  ['{"body":{"type_url":"x/s.Note","value":"CgFh"}}', '{"body":{"@type":"x/s.Note","text":"a"}}'],
  [
    '{"body":{"@type":"x/google.protobuf.Value","value":1.50}}',
    '{"body":{"@type":"x/google.protobuf.Value","value":1.5}}',
  ],
  ['{"body":{"typeUrl":"x/s.Other","value":"CgFh"}}', '{"body":{"type_url":"x/s.Other","value":{"base64":"CgFh"}}}'],
  ['{"body":{"typeUrl":"x/s.Note","value":"Cgk="}}', '{"body":{"type_url":"x/s.Note","value":{"base64":"Cgk="}}}'],
  ['{"extra":null,"cash":"0.1","card":null}', '{"extra":null,"cash":0.1}'],
])('Protobuf shows %s as %s', async (text, expected) => {
  expect(await through(event, text)).toBe(expected)
})

test.each([
  ['{"cash":1,"card":"a"}', /has cash and card, but the oneof paid holds only one/],
  ['{"cust":"a","cust_name":"b"}', /cust_name is given twice/],
  ['{"cash":3.14159265}', /cash has more digits than a float holds/],
  ['{"extra":[9007199254740993]}', /extra has more digits than a double holds/],
  ['{"counts":{"of":{"a":1}}}', /counts\.of\.a must be an integer/],
  ['{"state":4294967296}', /state must be a value of State/],
  ['{"body":{"@type":"x/s.Other"}}', /body must be an Any whose @type is a message of the schema/],
])('Protobuf refuses what the bytes would lose: %s', async (text, problem) => {
  await expect(through(event, text)).rejects.toThrow(problem)
})

test.each([
  'syntax = "proto2"; message M { repeated E e = 1; optional string s = 2; } enum E { A = 1; }',
  'edition = "2023"; message M { repeated E e = 1; string s = 2 [features.utf8_validation = NONE]; } enum E { option features.enum_type = CLOSED; A = 1; }',
])('unknown numbers of an enum are shown, and text that is not UTF-8 is an error: %s', async (schema) => {
  await using server = await FakeRegistry.start()
  const registry = schemaRegistry({ url: server.url })
  const format = registry.jsonText({ type: 'PROTOBUF', schema })
  const bytes = await encode(format, '{"e":["A",7],"s":"a"}')
  for (const reader of [format, registry.jsonText()]) {
    expect(await decode(reader, bytes)).toBe('{"e":["A",7],"s":"a"}')
    await expect(decode(reader, Buffer.concat([bytes.subarray(0, -1), Buffer.of(0xfc)]))).rejects.toThrow(/utf-8/i)
  }
})
