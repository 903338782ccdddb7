import type { FormatContext } from '@millrace/client'
import { expect, test } from 'vitest'
import { schemaRegistry } from '../src/index.ts'
import { FakeRegistry, Refusal } from './fake-registry.ts'
import { decode, encode } from './round-trip.ts'

const currency = (...symbols: string[]): string => JSON.stringify({ type: 'enum', name: 'Currency', symbols })
const holding = (name: string, type: string): string =>
  JSON.stringify({ type: 'record', name, fields: [{ name: 'a', type }] })
const pin = (name: string, subject = name): object => ({ name, subject, version: 1 })
const path = (subject: string, version: number | string = 1): string =>
  `/subjects/${encodeURIComponent(subject)}/versions/${version}`

/** Two subjects with the same name in different schema contexts. */
const CURRENCIES = Object.fromEntries(
  [1, 'latest'].flatMap((version) => [
    [path('Currency', version), { version: 1, schema: currency('USD', 'EUR') }],
    [path(':.eu:Currency', version), { version: 1, schema: currency('EUR', 'USD') }],
  ]),
)

test('a reference without a context inherits the context of the referring schema', async () => {
  await using server = await FakeRegistry.start({
    ...CURRENCIES,
    '/schemas/ids/1': { schema: holding('Order', 'Money'), references: [pin('Money', ':.eu:Money')] },
    [path(':.eu:Money')]: { schema: holding('Money', 'Currency'), references: [pin('Currency')] },
  })
  const format = schemaRegistry({ url: server.url }).avro()
  expect(await decode(format, Buffer.from('000000000100', 'hex'))).toStrictEqual({ a: { a: 'EUR' } })
})

test('a producer takes its references from the context of its subject', async () => {
  await using server = await FakeRegistry.start(CURRENCIES)
  const format = schemaRegistry({ url: server.url }).avro({
    schema: holding('Money', 'Currency'),
    references: [{ name: 'Currency' }],
    subjectNameStrategy: ({ topic }) => `:.eu:${topic}-value`,
  })
  expect(await encode(format, { a: 'EUR' })).toStrictEqual(Buffer.from('000000000100', 'hex'))
})

test('references are registered in the context of their subject', async () => {
  await using server = await FakeRegistry.start()
  const { admin } = schemaRegistry({ url: server.url })
  const references = [{ name: 'Currency', schema: currency('EUR') }]
  await admin.register(':.eu:Money', { schema: holding('Money', 'Currency'), references })
  expect(await admin.subjects()).toStrictEqual([':.eu:Currency', ':.eu:Money'])
})

test.each([1, 2])('a producer writes with the reference that it registers, if it changes after read %i', async (at) => {
  const versions = [currency('USD', 'EUR'), currency('CHF', 'USD', 'EUR')].map((schema, index) => ({
    version: index + 1,
    schema,
  }))
  let reads = 0
  await using server = await FakeRegistry.start({
    [path('Currency', 1)]: versions[0],
    [path('Currency', 2)]: versions[1],
    get [path('Currency', 'latest')]() {
      return versions[reads++ < at ? 0 : 1]
    },
  })
  const registry = schemaRegistry({ url: server.url })
  const writer = registry.avro({ schema: holding('Money', 'Currency'), references: [{ name: 'Currency' }] })
  expect(await decode(registry.avro(), await encode(writer, { a: 'EUR' }))).toStrictEqual({ a: 'EUR' })
})

test('circular references are an error', async () => {
  await using server = await FakeRegistry.start({
    '/schemas/ids/1': { schema: '"A"', references: [pin('A'), pin('B')] },
    [path('A')]: { schema: holding('A', 'B'), references: [pin('B')] },
    [path('B')]: { schema: holding('B', 'A'), references: [pin('A')] },
  })
  await expect(schemaRegistry({ url: server.url }).admin.schemaWithId(1)).rejects.toThrow(
    'version 1 of A refers to itself',
  )
})

test('IDs are cached per context, and per subject if the subject names no context', async () => {
  let reads = 0
  await using server = await FakeRegistry.start({
    get '/schemas/ids/1'() {
      return { schema: currency(`READ_${++reads}`) }
    },
  })
  const { admin } = schemaRegistry({ url: server.url })
  for (const [subject, read] of [
    ['a', 1],
    [':.eu:a', 2],
    [':.eu:b', 2],
    ['b', 3],
    ['b', 3],
  ] as const)
    expect((await admin.schemaWithId(1, subject)).text).toBe(currency(`READ_${read}`))
})

test('a reference need only be in the context of the subject', async () => {
  const inContext = Object.entries(CURRENCIES).filter(([location]) => location.includes('.eu'))
  await using server = await FakeRegistry.start(Object.fromEntries(inContext))
  const format = schemaRegistry({ url: server.url }).avro({
    schema: holding('Money', 'Currency'),
    references: [{ name: 'Currency' }],
    subjectNameStrategy: ({ topic }) => `:.eu:${topic}-value`,
  })
  expect(await encode(format, { a: 'EUR' })).toStrictEqual(Buffer.from('000000000100', 'hex'))
})

test("an ID is looked up in the context of its topic's subject", async () => {
  let reads = 0
  await using server = await FakeRegistry.start({
    get '/schemas/ids/1'() {
      return { schema: ++reads === 1 ? currency('EUR', 'USD') : currency('USD', 'EUR') }
    },
  })
  const registry = schemaRegistry({
    url: server.url,
    subjectNameStrategy: ({ topic }) => (topic === 'orders' ? ':.eu:orders-value' : `${topic}-value`),
  })
  const [format, bytes] = [registry.avro(), Buffer.from('000000000100', 'hex')]
  expect(await decode(format, bytes)).toBe('EUR')
  expect(await decode(format, bytes, { topic: 'carts', part: 'value' })).toBe('USD')
  expect(await decode(format, bytes)).toBe('EUR')
  expect(await encode(registry.avro({ id: 1 }), 'EUR')).toStrictEqual(bytes)
})

test('a strategy gets the record name of the given schema, and selects no context without one', async () => {
  let reads = 0
  await using server = await FakeRegistry.start({
    get '/schemas/ids/1'() {
      return { schema: ++reads === 1 ? currency('USD', 'EUR') : currency('EUR', 'USD') }
    },
  })
  const subjectNameStrategy = (_: FormatContext, name: string | null): string => {
    if (name === null) throw new Error('no name')
    return `:.eu:${name}`
  }
  const registry = schemaRegistry({ url: server.url, subjectNameStrategy })
  const bytes = Buffer.from('000000000100', 'hex')
  expect(await decode(registry.avro(), bytes)).toBe('USD')
  expect(await decode(registry.avro({ schema: currency('EUR', 'USD') }), bytes)).toBe('EUR')
})

test('the names of JSON references are relative paths', async () => {
  await using server = await FakeRegistry.start()
  const pair = (a: string, b: string): object => ({ properties: { a: { $ref: a }, b: { $ref: b } } })
  const format = schemaRegistry({ url: server.url }).json<object>({
    schema: pair('shop/money.json', './unit.json'),
    references: [
      {
        name: 'shop/money.json',
        schema: pair('unit.json', 'unit.json'),
        references: [{ name: 'unit.json', subject: 'currency', schema: { type: 'string' } }],
      },
      { name: './unit.json', subject: 'weight', schema: { type: 'number' } },
    ],
  })
  expect(await decode(format, await encode(format, { a: { a: 'EUR' }, b: 1 }))).toStrictEqual({ a: { a: 'EUR' }, b: 1 })
  await expect(encode(format, { a: { a: 1 } })).rejects.toThrow('a.a must be string')
})

test('an id is found in a registry that refuses a subject without it', async () => {
  await using server = await FakeRegistry.start()
  const { admin } = schemaRegistry({ url: server.url })
  const id = await admin.register('orders-value', { schema: currency('EUR') })
  const refusal = new Refusal(404, 40403, 'Schema not found')
  server.failures.push(refusal)
  expect((await admin.schemaWithId(id, 'copy-value')).text).toBe(currency('EUR'))
  server.failures.push(refusal)
  expect(await admin.versionsWithId(id, 'copy-value')).toEqual([{ subject: 'orders-value', version: 1 }])
})
