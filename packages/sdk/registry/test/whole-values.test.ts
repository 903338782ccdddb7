import { afterAll, describe, expect, test } from 'vitest'
import { SchemaError, schemaRegistry } from '../src/index.ts'
import { FakeRegistry } from './fake-registry.ts'
import { decode, encode } from './round-trip.ts'

const server = await FakeRegistry.start()
afterAll(() => server[Symbol.asyncDispose]())
const registry = schemaRegistry({ url: server.url })

const protobuf = (text: string) => registry.protobuf<object>({ schema: `syntax = "proto3"; ${text}` })
const record = (name: string, field: object) => ({ type: 'record', name, fields: [field] })
const avro = (type: object) => registry.avro<object>({ schema: JSON.stringify(record('M', { name: 'part', type })) })

class Private {
  readonly #id = 7
  get id(): number {
    return this.#id
  }
}

class Public {
  declare id?: number
}

describe.each([
  ['a Protobuf message', protobuf('message M { P part = 1; } message P { int32 id = 1; }'), true],
  ['a Protobuf map', protobuf('message M { map<string, int32> part = 1; }'), false],
  [
    'a Struct',
    protobuf('import "google/protobuf/struct.proto"; message M { google.protobuf.Struct part = 1; }'),
    false,
  ],
  ['an Avro record', avro(record('P', { name: 'id', type: 'int', default: 0 })), true],
  ['an Avro map', avro({ type: 'map', values: 'int' }), false],
  ['a JSON object', registry.json<object>({ schema: '{"properties":{"part":{"type":"object"}}}' }), false],
])('%s', (name, format, readsGetters) => {
  const context = { topic: name.replaceAll(' ', '-'), part: 'value' } as const
  const roundTrip = async (part: unknown): Promise<unknown> => decode(format, await encode(format, { part }, context))

  test('is written from an object, an instance or a Map', async () => {
    const parts = [
      { id: 7 },
      Object.assign(new Public(), { id: 7 }),
      new Map([['id', 7]]),
      ...(readsGetters ? [new Private()] : []),
    ]
    for (const part of parts) expect(await roundTrip(part)).toEqual({ part: { id: 7 } })
    for (const part of [new Public(), new Map(), Object.create(null)])
      expect(await roundTrip(part)).toEqual(await roundTrip({}))
  })

  test('is not written from a value whose content would be lost', async () => {
    const parts = [new Date(0), new Set([7]), Promise.resolve({ id: 7 }), new Error('7'), /7/, new ArrayBuffer(7)]
    for (const part of [...parts, ...(readsGetters ? [] : [new Private()])])
      await expect(encode(format, { part }, context)).rejects.toThrow(SchemaError)
  })
})

test('two fields of a oneof are refused, because readers keep only one', async () => {
  const format = protobuf('message M { oneof payment { string card = 1; string iban = 2; } }')
  await expect(encode(format, { card: 'a', iban: 'b' })).rejects.toThrow('holds only one')
  for (const card of [null, ''])
    expect(await decode(format, await encode(format, { card, iban: 'b' }))).toMatchObject({ iban: 'b' })
})

test('a consumer that names the package of its message refuses that of another package', async () => {
  const bytes = await encode(protobuf('package v2; message Order { int32 id = 1; }'), { id: 9 })
  const schema = 'syntax = "proto3"; package v1; message Order { int32 id = 1; }'
  await expect(decode(registry.protobuf({ schema, message: 'v1.Order' }), bytes)).rejects.toThrow('is a v2.Order')
  expect(await decode(registry.protobuf({ schema, message: 'Order' }), bytes)).toEqual({ id: 9 })
})
