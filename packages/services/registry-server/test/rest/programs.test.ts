import type { Format } from '@millrace/client'
import { schemaRegistry } from '@millrace/registry'
import { expect, test } from 'vitest'
import { TestRegistry } from './registry.ts'

const ORDERS = { topic: 'orders', part: 'value' } as const

/** Encodes a value with one client and decodes it with another. They share only the registry. */
async function passed<T>(writer: Format<T>, reader: Format<T>, value: T): Promise<T> {
  await writer.prepareEncode?.(value, ORDERS)
  const bytes = writer.encode(value, ORDERS)
  await reader.prepareDecode?.(bytes, ORDERS)
  return reader.decode(bytes, ORDERS)
}

test('programs exchange records of all languages', async () => {
  await using server = await TestRegistry.start()
  const [writer, reader] = [schemaRegistry({ url: server.url }), schemaRegistry({ url: server.url })]
  const order = { type: 'record', name: 'Order', namespace: 'shop', fields: [{ name: 'id', type: 'int' }] }
  expect(await passed(writer.avro<object>({ schema: order }), reader.avro<object>(), { id: 7 })).toStrictEqual({
    id: 7,
  })
  await server.call('PUT /config', { compatibility: 'NONE' })
  const money = {
    name: 'money.proto',
    schema: 'syntax = "proto3"; package shop; message Money { string currency = 1; }',
  }
  const schema =
    'syntax = "proto3"; package shop; import "money.proto"; message Order { int64 id = 1; Money total = 2; }'
  const value = { id: 7, total: { currency: 'EUR' } }
  const proto = writer.protobuf<object>({ schema, references: [money] })
  expect(await passed(proto, reader.protobuf<object>(), value)).toMatchObject(value)
  const json = writer.json<object>({ schema: { type: 'object', properties: { id: { type: 'integer' } } } })
  expect(await passed(json, reader.json<object>(), { id: 7 })).toStrictEqual({ id: 7 })
  expect(await writer.admin.versions('orders-value')).toStrictEqual([1, 2, 3])
  expect(await writer.admin.subjects()).toStrictEqual(['money.proto', 'orders-value'])
})

test('the command line sees why a schema is not compatible', async () => {
  await using server = await TestRegistry.start()
  const { admin } = schemaRegistry({ url: server.url })
  await admin.register('orders-value', { schema: { type: 'record', name: 'Order', fields: [] } })
  const schema = { type: 'record', name: 'Order', fields: [{ name: 'id', type: 'int' }] }
  const { problems } = await admin.checkCompatibility('orders-value', { schema })
  expect(problems.join()).toContain('id')
})
