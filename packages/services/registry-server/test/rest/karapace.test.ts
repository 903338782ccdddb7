// Tests taking over a Karapace topic, using the exact bytes that its releases write.
import { createTestCluster } from '@millrace/testing'
import { expect, test } from 'vitest'
import { MemoryTopic } from '../../src/topic/memory-log.ts'
import { topicLog } from '../../src/topic/topic-log.ts'
import { TestRegistry } from './registry.ts'

const AVRO =
  '{"fields":[{"default":null,"name":"a","type":["null","string"]}],"name":"Order","namespace":"shop","type":"record"}'
const JSON_SCHEMA = '{"properties":{"id":{"type":"integer"}},"required":["id"],"title":"Customer","type":"object"}'
const MONEY = 'syntax = "proto3";\npackage shop;\n\nmessage Money {\n  string currency = 1;\n}\n'
const INVOICE =
  'syntax = "proto3";\npackage shop;\n\nimport "money.proto";\n\nmessage Invoice {\n  Money total = 1;\n  State state = 2;\n\n  enum State {\n    NEW = 0;\n  }\n}\n'
/** Karapace writes a deletion as an empty value instead of null. */
const DELETED = ''

/** The key format of old Karapace releases. Newer releases keep using it in topics that have such keys. */
const oldKey = (subject: string, version: number): string =>
  `{"subject":"${subject}","version":${version},"magic":1,"keytype":"SCHEMA"}`
const newKey = (subject: string, version: number): string =>
  `{"keytype":"SCHEMA","subject":"${subject}","version":${version},"magic":1}`

function value(subject: string, version: number, id: number, further: object = {}): string {
  return JSON.stringify({ subject, version, id, schema: AVRO, deleted: false, ...further })
}

const RECORDS: readonly (readonly [key: string, value: string])[] = [
  ['{"subject":null,"magic":0,"keytype":"CONFIG"}', '{"compatibilityLevel":"FULL"}'],
  [oldKey('orders-value', 1), value('orders-value', 1, 1)],
  [oldKey('orders-value', 2), value('orders-value', 2, 2, { schema: '"string"' })],
  [oldKey('orders-value', 2), value('orders-value', 2, 2, { schema: '"string"', deleted: true })],
  [newKey('same-value', 1), value('same-value', 1, 1)],
  [newKey('money.proto', 1), value('money.proto', 1, 5, { schema: MONEY, schemaType: 'PROTOBUF' })],
  [
    newKey('invoice-value', 1),
    value('invoice-value', 1, 6, {
      schema: INVOICE,
      references: [{ name: 'money.proto', subject: 'money.proto', version: 1 }],
      schemaType: 'PROTOBUF',
    }),
  ],
  [newKey('customer-value', 1), value('customer-value', 1, 7, { schema: JSON_SCHEMA, schemaType: 'JSON' })],
  [oldKey('forgotten-value', 1), value('forgotten-value', 1, 8)],
  ['{"subject":"forgotten-value","magic":0,"keytype":"DELETE_SUBJECT"}', '{"subject":"forgotten-value","version":1}'],
  [oldKey('forgotten-value', 1), DELETED],
  [newKey('gone-value', 1), value('gone-value', 1, 9)],
  ['{"keytype":"DELETE_SUBJECT","subject":"gone-value","magic":0}', '{"subject":"gone-value","version":1}'],
  ['{"keytype":"CONFIG","subject":"orders-value","magic":0}', '{"compatibilityLevel":"NONE"}'],
  ['{"keytype":"CONFIG","subject":"customer-value","magic":0}', '{"compatibilityLevel":"FORWARD"}'],
  ['{"keytype":"CONFIG","subject":"customer-value","magic":0}', DELETED],
  [newKey('cut-value', 1), '{"subject":"cut-value","version":1,"id":'],
]

test('a registry takes over a Karapace topic', async () => {
  await using cluster = await createTestCluster()
  await cluster.client.admin.createTopic({
    name: '_schemas',
    partitions: 1,
    configs: { 'cleanup.policy': 'compact' },
  })
  await cluster.send(
    '_schemas',
    RECORDS.map(([key, value]) => ({ key, value })),
  )
  const open = topicLog({ client: cluster.client })
  await using registry = await TestRegistry.start(Object.assign(new MemoryTopic(), { open }))

  expect(await registry.call('GET /readyz')).toStrictEqual({
    status: 'ready',
    brokenRecords: [{ offset: RECORDS.length - 1, reason: expect.stringContaining('JSON') }],
  })
  const live = ['customer-value', 'invoice-value', 'money.proto', 'orders-value', 'same-value']
  expect(await registry.call('GET /subjects')).toStrictEqual(live)
  expect(await registry.call('GET /subjects?deleted=true')).toStrictEqual(['gone-value', ...live].toSorted())
  expect(await registry.call('GET /subjects/orders-value/versions')).toStrictEqual([1])
  expect(await registry.call('GET /subjects/orders-value/versions?deleted=true')).toStrictEqual([1, 2])
  expect(await registry.call('GET /schemas/ids/6')).toMatchObject({ subject: 'invoice-value', schema: INVOICE })
  expect(await registry.call('GET /config')).toStrictEqual({ compatibilityLevel: 'FULL' })
  expect(await registry.call('GET /config/orders-value')).toStrictEqual({ compatibilityLevel: 'NONE' })
  expect(await registry.call('GET /config/customer-value')).toBe('404 40408')

  // Registering a schema again must return its existing ID, even if the application sends the JSON members in a
  // different order.
  const fields = [{ name: 'a', type: ['null', 'string'], default: null }]
  const order = { type: 'record', name: 'Order', namespace: 'shop', fields }
  expect(await registry.register('orders-value', order)).toBe(1)
  const customer = { title: 'Customer', type: 'object', properties: { id: { type: 'integer' } }, required: ['id'] }
  expect(await registry.register('customer-value', customer, { schemaType: 'JSON' })).toBe(7)
  expect(await registry.register('new-value', '"int"')).toBe(10)
})
