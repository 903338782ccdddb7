import { schemaRegistry } from '@millrace/registry'
import { expect, test } from 'vitest'
import { createTestCluster, json, type TestCluster } from '../src/index.ts'

const ORDER = { type: 'record', name: 'Order', fields: [{ name: 'id', type: 'long' }] } as const

test('a cluster has a schema registry if the test asks for one', async () => {
  await using plain = await createTestCluster()
  expect(plain.registry).toBe('')
  await using cluster = await createTestCluster({ registry: true, topics: { orders: {} } })
  const value = schemaRegistry({ url: cluster.registry }).avro({ schema: ORDER })
  await cluster.client.producer({ value }).send({ topic: 'orders', value: { id: 7 } })
  expect(await cluster.records('orders', { value })).toMatchObject([{ value: { id: 7 } }])
  expect(await cluster.records('_schemas', { count: 1 })).toMatchObject([
    { key: '{"keytype":"SCHEMA","subject":"orders-value","version":1,"magic":1}' },
  ])
})

test('send writes keys and values with the formats that it is given', async () => {
  await using cluster = await createTestCluster({ registry: true, topics: { orders: {} } })
  const value = schemaRegistry({ url: cluster.registry }).avro({ schema: ORDER })
  const formats = { key: json<{ shop: number }>(), value }
  const records = [
    { key: { shop: 1 }, value: { id: 7 } },
    { key: { shop: 1 }, value: null },
  ]
  await cluster.send('orders', records, formats)
  // @ts-expect-error The type of the records follows from the format.
  const mismatch = cluster.send('orders', [{ value: { id: 'seven' } }], { value })
  await expect(mismatch).rejects.toThrow('topic orders: the value cannot be encoded')
  await expect(cluster.send('orders', [{ value: { id: 8 } }], value as never)).rejects.toThrow(
    'cluster.send: formats must be the formats of key and value, as in { value: json() }',
  )
  expect(await cluster.records('orders', formats)).toMatchObject(records)
})

test('the registry survives killed nodes, at the same address', async () => {
  await using cluster = await createTestCluster({ nodes: 3, registry: true, timeoutMs: 60_000 })
  const registry = schemaRegistry({ url: cluster.registry, retries: 10 })
  const subjects: string[] = []
  for (const id of [1, 2, 3]) {
    cluster.kill(id)
    expect(await registry.admin.register(`s${id}`, { schema: { ...ORDER, name: `Order${id}` } })).toBe(id)
    subjects.push(`s${id}`)
    expect(await registry.admin.subjects()).toEqual(subjects)
    await cluster.start(id)
    await cluster.inSync()
  }
})

test('the registry of a single node has its schemas after a restart, and also when much time has passed', async () => {
  await using cluster = await createTestCluster({ registry: true, timeoutMs: 60_000 })
  const registry = schemaRegistry({ url: cluster.registry, retries: 10 })
  expect(await registry.admin.register('a', { schema: ORDER })).toBe(1)
  cluster.kill(1)
  await cluster.start(1)
  expect(await registry.admin.register('b', { schema: '"string"' })).toBe(2)
  await cluster.advance('30d')
  expect(await registry.admin.register('c', { schema: '"long"' })).toBe(3)
  expect(await registry.admin.subjects()).toEqual(['a', 'b', 'c'])
})

test('the registry of a cluster with logins and access rules works, too', async () => {
  const properties = { 'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer' }
  await using cluster: TestCluster = await createTestCluster({ registry: true, users: { ann: 'secret' }, properties })
  expect(await schemaRegistry({ url: cluster.registry }).admin.register('a', { schema: ORDER })).toBe(1)
})

test.each([
  [{ acls: [] }, 401],
  [{ users: { ann: 'secret' } }, 200],
])('with %j, the registry answers a request without a login with %i', async (options, status) => {
  await using cluster = await createTestCluster({ registry: true, ...options })
  expect((await fetch(`${cluster.registry}/subjects`)).status).toBe(status)
})
