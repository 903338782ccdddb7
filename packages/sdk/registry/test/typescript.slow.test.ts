import { spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { type Schema, schemaRegistry, typeScriptOf } from '../src/index.ts'
import { FakeRegistry } from './fake-registry.ts'
import { avroMoney, avroOrder, jsonMoney, jsonOrder, protoMoney, protoOrders, values } from './golden/schemas.ts'
import { decode, encode } from './round-trip.ts'

const MODULES = fileURLToPath(new URL('../../../../node_modules', import.meta.url))
let directory: string

beforeAll(() => {
  directory = mkdtempSync(join(tmpdir(), 'millrace-types-'))
  symlinkSync(MODULES, join(directory, 'node_modules'))
})
afterAll(() => rmSync(directory, { recursive: true }))

/** Compiles a program against the generated types, and returns the compiler's output. */
function compile(types: string, program: string): string {
  writeFileSync(join(directory, 'types.ts'), types)
  writeFileSync(join(directory, 'program.ts'), `import type { Subjects } from './types.ts'\n${program}`)
  const options = [
    '--strict',
    '--exactOptionalPropertyTypes',
    '--noEmit',
    '--allowImportingTsExtensions',
    '--types',
    'node',
  ]
  const target = ['--target', 'es2024', '--module', 'nodenext', '--skipLibCheck']
  const { stdout, status } = spawnSync(join(MODULES, '.bin/tsc'), ['program.ts', ...options, ...target], {
    cwd: directory,
  })
  return status === 0 ? '' : `${status}: ${stdout.toString()}`
}

/** Formats a value as a TypeScript literal, so that the compiler also reports excess properties. */
function expression(value: unknown): string {
  if (typeof value === 'bigint') return `${value}n`
  if (value instanceof Date) return `new Date(${value.getTime()})`
  if (value instanceof Uint8Array) return `Buffer.from('${Buffer.from(value).toString('hex')}', 'hex')`
  if (Array.isArray(value)) return `[${value.map(expression).join()}]`
  if (typeof value !== 'object' || value === null) return JSON.stringify(value)
  const entries = Object.entries(value).map(([name, part]) => `${JSON.stringify(name)}: ${expression(part)}`)
  return `{ ${entries.join()} }`
}

function schema(type: Schema['type'], text: string | object, references: Schema['references'] = []): Schema {
  return { type, text: typeof text === 'string' ? text : JSON.stringify(text), references }
}

/** Writes and reads a value with the client, as a program does. */
async function decoded({ type, text, references }: Schema, value: unknown): Promise<unknown> {
  await using server = await FakeRegistry.start()
  const registry = schemaRegistry({ url: server.url })
  const options = { schema: text, references: references.map(({ name, schema }) => ({ name, schema: schema.text })) }
  const format = {
    AVRO: () => registry.avro(options),
    PROTOBUF: () => registry.protobuf(options),
    JSON: () => registry.json(options),
  }[type]()
  return await decode(format, await encode<unknown>(format, value))
}

const avro = schema('AVRO', avroOrder, [{ name: 'shop.Money', schema: schema('AVRO', avroMoney) }])
const protobuf = schema('PROTOBUF', protoOrders, [{ name: 'shop/money.proto', schema: schema('PROTOBUF', protoMoney) }])
const json = schema('JSON', jsonOrder, [{ name: 'money.json', schema: schema('JSON', jsonMoney) }])

test('the types are readable, and their names do not collide', async () => {
  const types = await typeScriptOf([
    { subject: 'orders-value', schema: avro },
    { subject: 'carts-value', schema: protobuf },
    { subject: 'old-orders-value', schema: avro },
    { subject: 'events-value', schema: json },
  ])
  await expect(types).toMatchFileSnapshot('golden/types.ts.txt')
})

const card = { type: 'record', name: 'Card', fields: [{ name: 'number', type: 'string' }] }
const cash = { type: 'record', name: 'Cash', namespace: 'other', fields: [{ name: 'units', type: 'int' }] }
const odd = schema('AVRO', {
  type: 'record',
  name: 'Date',
  doc: 'Ends a comment: */ and goes on.',
  fields: [
    { name: 'payment', type: ['null', card, cash] },
    { name: 'count', type: ['null', 'int', 'long', 'string'] },
    { name: 'either', type: ['string', 'boolean', { type: 'array', items: ['null', 'long'] }] },
    { name: 'times', type: { type: 'map', values: { type: 'long', logicalType: 'timestamp-micros' } } },
    { name: 'clock', type: { type: 'int', logicalType: 'time-millis' } },
    { name: 'hash', type: { type: 'fixed', name: 'Hash', size: 2 } },
    { name: 'class', type: ['null', 'Date'] },
  ],
})
const small = { payment: null, count: null, either: 'a', times: {}, clock: 1, hash: Buffer.from('ab'), class: null }
const jsonParts = schema('JSON', {
  type: 'object',
  properties: {
    'first name': { type: 'string', description: 'In quotation marks.' },
    kind: { enum: ['a', "b'c", 1, null] },
    size: { type: ['integer', 'null'] },
    parts: { type: 'array', items: { $ref: '#/definitions/the-part' } },
    place: {
      oneOf: [{ type: 'string' }, { type: 'object', properties: { city: { type: 'string' } }, required: ['city'] }],
    },
    labels: { type: 'object', additionalProperties: { type: 'string' } },
    both: {
      allOf: [{ $ref: '#/definitions/the-part' }, { type: 'object', properties: { more: { type: 'boolean' } } }],
    },
    any: true,
  },
  required: ['kind'],
  definitions: {
    'the-part': { type: 'object', properties: { parts: { type: 'array', items: { $ref: '#/definitions/the-part' } } } },
  },
})
const proto2 = schema(
  'PROTOBUF',
  'syntax = "proto2"; message A { required int32 id = 1; optional B b = 2; repeated Kind kinds = 3; enum Kind { X = 0; } } message B { optional string x = 1; }',
)

const cases: readonly (readonly [string, Schema, unknown])[] = [
  ['avro', avro, values.avro],
  ['avro-odd', odd, { ...small, payment: { 'other.Cash': { units: 1 } }, count: { long: 2n ** 60n }, class: small }],
  ['avro-more', odd, { ...small, payment: { Card: { number: '1' } }, either: [1, null], times: { a: new Date(0) } }],
  ['avro-bytes', schema('AVRO', '"bytes"'), Buffer.from('ab')],
  ['protobuf', protobuf, { name: 'Ada' }],
  ['proto2', proto2, { id: 1, b: {}, kinds: ['X', 7] }],
  ['json', json, values.json],
  [
    'json-parts',
    jsonParts,
    {
      kind: "b'c",
      'first name': 'A',
      size: 2n ** 60n,
      parts: [{ parts: [{}] }],
      place: { city: 'X' },
      labels: { a: 'b' },
      both: { more: true, parts: [] },
      any: [1],
    },
  ],
  ['json-least', jsonParts, { kind: null, size: null, place: 'X' }],
  ['json-tree', schema('JSON', { type: ['string', 'object'], additionalProperties: { $ref: '#' } }), { a: { b: 'c' } }],
]

test('all decoded values fit their types', async () => {
  const types = await typeScriptOf(cases.map(([subject, schema]) => ({ subject, schema })))
  const found = await Promise.all(
    cases.map(async ([name, schema, value]) => [name, await decoded(schema, value)] as const),
  )
  const lines = found.map(([name, value], at) => `export const v${at}: Subjects['${name}'] = ${expression(value)}`)
  expect(
    compile(types, `${lines.join('\n')}\nexport const order: Subjects['protobuf'] = ${expression(values.protobuf)}`),
  ).toBe('')
})

test('values that no record can have do not fit', async () => {
  const types = await typeScriptOf(cases.map(([subject, schema]) => ({ subject, schema })))
  const wrong = [
    ['avro', { ...values.avro, id: '7' }],
    ['avro', { ...values.avro, more: 1 }],
    ['avro', { ...values.avro, note: undefined }],
    ['avro-odd', { ...small, payment: { units: 1 } }],
    ['proto2', { kinds: [] }],
    ['json', { note: 'a' }],
    ['json-parts', { kind: 'b' }],
  ] as const
  const lines = wrong.map(
    ([name, value], at) => `// @ts-expect-error\nexport const v${at}: Subjects['${name}'] = ${expression(value)}`,
  )
  expect(compile(types, lines.join('\n'))).toBe('')
})

const ride = (...fields: object[]) => schema('AVRO', { type: 'record', name: 'Ride', fields })
const paid = (...symbols: string[]) => ({ name: 'paid', type: { type: 'enum', name: 'Paid', symbols } })
const stop = (fields: string) =>
  schema('PROTOBUF', `syntax = "proto3"; message Trip { repeated Stop stops = 1; } message Stop { ${fields} }`)
const user = (properties: object, additionalProperties: boolean) =>
  schema('JSON', { type: 'object', properties, required: Object.keys(properties), additionalProperties })
/** The versions of each subject, the latest first, each with a value. */
const histories: Record<string, [Schema, unknown][]> = {
  rides: [
    [
      ride({ name: 'fare', type: 'long' }, { name: 'toll', type: 'int', default: 0 }, paid('CARD')),
      { fare: 2n ** 60n, toll: 1, paid: 'CARD' },
    ],
    [
      ride({ name: 'fare', type: 'int' }, { name: 'tip', type: 'int' }, paid('CASH')),
      { fare: 1, tip: 2, paid: 'CASH' },
    ],
  ],
  trips: [
    [stop('string city = 1; bytes code = 2;'), { stops: [{ city: 'a', code: Buffer.from('b') }] }],
    [stop('string town = 1; string code = 2;'), { stops: [{ town: 'a', code: 'b' }] }],
  ],
  users: [
    [user({ id: { type: 'string' } }, true), { id: 'a', age: 'unknown' }],
    [user({ id: { type: 'string' }, age: { type: 'number' } }, false), { id: 'a', age: 1 }],
  ],
  notes: [
    [schema('AVRO', '"string"'), 'a'],
    [user({ text: { type: 'string' } }, false), { text: 'a' }],
  ],
}

test('the records of all versions fit, and only what all versions have is required', async () => {
  const subjects = Object.entries(histories).map(([subject, versions]) => {
    const [latest, ...earlier] = versions.map(([version]) => version)
    return { subject, schema: latest as Schema, earlier }
  })
  const types = await typeScriptOf(subjects)
  const lines: string[] = []
  for (const [name, versions] of Object.entries(histories))
    for (const [version, value] of versions)
      lines.push(`export const v${lines.length}: Subjects['${name}'] = ${expression(await decoded(version, value))}`)
  expect(compile(types, lines.join('\n'))).toBe('')
  expect(types).toContain('Ride {\n  fare: number | bigint\n  toll?: number\n  paid: Paid\n  tip?: number\n}')
  expect(types).toContain("Paid = 'CARD' | 'CASH'")
})

test('the compiler finds mistakes', async () => {
  const types = await typeScriptOf([{ subject: 'a', schema: json }])
  expect(compile(types, 'export const a: Subjects["a"] = 7')).toMatch(/Type 'number' is not assignable/)
})

test('types with the same name get a distinguishing prefix', async () => {
  const record = (namespace: string, type: string) =>
    schema('AVRO', { type: 'record', name: 'Order', namespace, fields: [{ name: 'a', type }] })
  const types = await typeScriptOf([
    { subject: 'a-value', schema: record('shop', 'int') },
    { subject: 'b-value', schema: record('shop', 'string') },
    { subject: 'c-value', schema: record('bank', 'string') },
    { subject: 'd-value', schema: record('shop', 'int') },
  ])
  expect(types.match(/^export interface .*|^ {2}'.*/gm)).toEqual([
    'export interface AValueShopOrder {',
    'export interface BValueShopOrder {',
    'export interface BankOrder {',
    'export interface Subjects {',
    "  'a-value': AValueShopOrder",
    "  'b-value': BValueShopOrder",
    "  'c-value': BankOrder",
    "  'd-value': AValueShopOrder",
  ])
  expect(await typeScriptOf([])).toMatch(/export interface Subjects \{\}\n$/)
})
