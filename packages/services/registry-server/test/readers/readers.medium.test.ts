import { schemaRegistry } from '@millrace/registry'
import descriptor from 'protobufjs/ext/descriptor.js'
import { expect, test } from 'vitest'
import { record, TestRegistry } from '../rest/registry.ts'
import { decode, encode, CONTEXT, withId } from './records.ts'

const PROTOBUF = { schemaType: 'PROTOBUF' }

/**
 * Returns the compiled descriptor that serializers register for `Cart`. The generated entry message of its map field
 * lies between the other nested messages.
 */
function compiledCart(): string {
  const text = (name: string, number: number): object => ({ name, number, type: 9, label: 1 })
  const nestedType = [
    { name: 'Note', field: [text('text', 1)] },
    { name: 'TagsEntry', field: [text('key', 1), text('value', 2)], options: { mapEntry: true } },
    { name: 'Label', field: [text('name', 1)] },
    { name: 'Title', field: [text('title', 1)] },
  ]
  const field = [{ name: 'tags', number: 1, type: 11, label: 3, typeName: '.Cart.TagsEntry' }]
  const file = { name: 'cart.proto', syntax: 'proto3', messageType: [{ name: 'Cart', field, nestedType }] }
  return Buffer.from(descriptor.FileDescriptorProto.encode(file).finish()).toString('base64')
}

test('the messages of a compiled file keep their indexes in its text', async () => {
  await using server = await TestRegistry.start()
  const registry = schemaRegistry({ url: server.url })
  const id = await server.register('orders-value', compiledCart(), PROTOBUF)
  const read = await Promise.all(
    ['00', '04', '06'].map((at) => decode(registry.protobuf(), withId(id, `0400${at}0a0161`))),
  )
  expect(read).toStrictEqual([{ text: 'a' }, { name: 'a' }, { title: 'a' }])
  expect(await encode(registry.protobuf({ message: 'Cart.Label' }), { name: 'a' })).toEqual(withId(id, '0400040a0161'))
  const { schema } = await registry.admin.schema('orders-value')
  expect(schema).toContain('  // Message index: 2\n  message Label {')
  expect(await server.register('orders-value', schema, PROTOBUF)).toBe(id)
})

test('a compiled file finds the version that was stored without indexes', async () => {
  await using server = await TestRegistry.start()
  const { admin } = schemaRegistry({ url: server.url })
  await server.register('new', compiledCart(), PROTOBUF)
  const id = await server.register('old', (await admin.schema('new')).schema.replaceAll(/\/\/.*/g, ''), PROTOBUF)
  expect(await admin.find('old', { type: 'PROTOBUF', schema: compiledCart() })).toMatchObject({ id })
})

test('a header names the schema of its own part, by id or GUID, whatever the bytes begin with', async () => {
  await using server = await TestRegistry.start()
  const format = schemaRegistry({ url: server.url }).avro()
  const id = await server.register('orders-key', record('Key', 'a', 'b'))
  const { guid } = (await server.call(`GET /schemas/ids/${id}`)) as { guid: string }
  const bytes = Buffer.from('0006616263', 'hex')
  for (const value of [withId(id, ''), Buffer.from(`01${guid.replaceAll('-', '')}`, 'hex')]) {
    const headers = [{ key: '__key_schema_id', value }]
    expect(await decode(format, bytes, { ...CONTEXT, part: 'key', headers })).toStrictEqual({ a: '', b: 'abc' })
    await expect(decode(format, bytes, { ...CONTEXT, headers })).rejects.toThrow('cannot read schema 107045475')
  }
})

test('a long-lived client reads a reference that was deleted and registered again', async () => {
  await using server = await TestRegistry.start()
  const registry = schemaRegistry({ url: server.url })
  const reader = registry.avro()
  const schema = { type: 'record', name: 'Order', fields: [{ name: 'to', type: 'Address' }] }
  const value = { to: { street: 'High St', city: 'Leeds' } }
  for (const address of [record('Address', 'street', 'city'), record('Address', 'city', 'street')]) {
    const references = [{ name: 'Address', schema: address }]
    const bytes = await encode(schemaRegistry({ url: server.url }).avro<object>({ schema, references }), value)
    expect(await decode(reader, bytes)).toStrictEqual(value)
    for (const subject of ['orders-value', 'Address'])
      for (const permanent of [false, true]) await registry.admin.deleteSubject(subject, { permanent })
  }
})

test('a new field is compatible exactly if a reader can use its default', async () => {
  await using server = await TestRegistry.start()
  const registry = schemaRegistry({ url: server.url })
  const order = (...fields: readonly object[]): object => ({ type: 'record', name: 'Order', fields })
  const old = await encode(registry.avro<object>({ schema: order() }), {})
  for (const type of ['string', 'int', ['null', 'string'], { type: 'array', items: 'int' }, 'Order'])
    for (const value of [null, '0', 0, 2 ** 31, [1], ['1'], {}]) {
      const schema = order({ name: 'added', type, default: value })
      const { compatible } = await registry.admin.checkCompatibility('orders-value', { schema })
      const read = await decode(registry.avro<object>({ schema }), old).catch(() => null)
      expect(compatible, `schema ${JSON.stringify(schema)}`).toBe(read !== null)
    }
})

test.each([
  ['double', '0.0', 0],
  ['float', '-1.5f', -1.5],
  ['double', '', null],
  [['null', 'double'], '0.0', null],
])('a new field of type %j with the default %j is read as in Avro for Java', async (type, text, added) => {
  await using server = await TestRegistry.start()
  const registry = schemaRegistry({ url: server.url })
  const order = { type: 'record', name: 'Order', fields: [] }
  const old = await encode(registry.avro<object>({ schema: order }), {})
  const schema = { ...order, fields: [{ name: 'added', type, default: text }] }
  const { compatible } = await registry.admin.checkCompatibility('orders-value', { schema })
  const read = await decode(registry.avro<object>({ schema }), old).catch(() => null)
  expect([compatible, read]).toEqual(added === null ? [false, null] : [true, { added }])
})
