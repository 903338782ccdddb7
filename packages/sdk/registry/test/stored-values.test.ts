import type { Format } from '@millrace/client'
import { expect, it } from 'vitest'
import { schemaRegistry } from '../src/index.ts'
import { FakeRegistry } from './fake-registry.ts'

const CONTEXT = { topic: 'orders', part: 'value' } as const

/**
 * Encodes a value in the format `old`, and reads it with the format `next` in two ways: by upgrading the decoded value,
 * as for stored state, and by decoding the bytes.
 */
async function readBoth(old: Format<unknown>, next: Format<unknown>, value: unknown): Promise<unknown[]> {
  await old.prepareEncode?.(value, CONTEXT)
  const bytes = old.encode(value, CONTEXT)
  for (const format of [old, next]) await format.prepareDecode?.(bytes, CONTEXT)
  await next.readerSchema?.load(CONTEXT)
  expect(next.readerSchema?.id).not.toBe(old.readerSchema?.id)
  expect(next.decode(bytes, CONTEXT)).not.toEqual(old.decode(bytes, CONTEXT))
  return [next.readerSchema?.resolve(old.decode(bytes, CONTEXT)), next.decode(bytes, CONTEXT)]
}

it('a stored Avro value gets the defaults and aliases of a new schema, at any depth', async () => {
  await using server = await FakeRegistry.start()
  const format = (...own: object[]): Format<unknown> => {
    const fields = [
      { name: 'first', type: ['null', { type: 'record', name: 'Item', fields: own }] },
      { name: 'all', type: { type: 'map', values: { type: 'array', items: 'Item' } } },
    ]
    return schemaRegistry({ url: server.url }).avro<object>({ schema: { type: 'record', name: 'Order', fields } })
  }
  const [stored, read] = await readBoth(
    format({ name: 'cost', type: 'int' }),
    format({ name: 'price', aliases: ['cost'], type: 'long' }, { name: 'fee', type: 'int', default: 3 }),
    { first: { cost: 1 }, all: { tea: [{ cost: 2 }] } },
  )
  expect(stored).toEqual(read)
})

it('a stored Protobuf value gets the defaults of a new schema, at any depth', async () => {
  await using server = await FakeRegistry.start()
  const format = (more: string): Format<unknown> =>
    schemaRegistry({ url: server.url }).protobuf({
      schema: `syntax = "proto3"; message Order { message Item { int32 price = 1; ${more} } repeated Item items = 1; ${more} }`,
    })
  const [stored, read] = await readBoth(format(''), format('int32 fee = 2; repeated string tags = 3;'), {
    items: [{ price: 1 }],
  })
  expect(stored).toEqual(read)
})
