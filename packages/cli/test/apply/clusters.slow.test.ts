// Tests of `millrace apply` that each need their own cluster.
import { join } from 'node:path'
import { createClient } from '@millrace/client'
import { schemaRegistry } from '@millrace/registry'
import { createTestCluster, type TestCluster } from '@millrace/testing'
import { expect, it, vi } from 'vitest'
import { applyCluster, type ApplyOptions, exportCluster, loadClusterFile, planCluster } from '../../src/index.ts'
import { avro, temporaryFiles } from './fixtures.ts'

const SHOP = join(import.meta.dirname, '../../../../examples/shop/src/cluster.yaml')
const { write } = temporaryFiles()
vi.setConfig({ testTimeout: 120_000 })

const target = ({ connection, registry }: TestCluster) => ({ connection, registry })
const apply = (content: string, options: ApplyOptions) => applyCluster(write(content), options)

it('copies the shop with 50 more topics and a history of schemas to an empty cluster', async () => {
  const options = { acls: [], registry: true, tieredStorage: true }
  const topics = Object.fromEntries(
    Array.from({ length: 50 }, (_, at) => [
      `${at}e3`,
      { configs: { 'retention.ms': `${1 + at * 999}000`, 'cleanup.policy': 'delete, compact' } },
    ]),
  )
  await using source = await createTestCluster({
    ...options,
    apply: SHOP,
    topics: { ...topics, reminders: { records: [{ value: 1 }] } },
  })
  await using empty = await createTestCluster(options)
  await using checkout = createClient(source.login('checkout').connection)
  expect((await checkout.admin.listTopics()).map(({ name }) => name)).toEqual(['orders'])
  expect(await source.records('reminders')).toHaveLength(1)
  const { admin } = schemaRegistry({ url: source.registry, connection: source.connection })
  await admin.setCompatibility('NONE', 'money')
  for (const type of ['int', 'string', 'boolean'])
    await admin.register('money', { schema: avro('Money', { name: 'value', type }) })
  await admin.deleteVersion('money', 1)
  await admin.setCompatibility('FULL', 'money')
  await admin.register('bill', {
    schema: avro('Bill', { name: 'sum', type: 'Money' }),
    references: [{ name: 'Money', subject: 'money', version: 2 }],
  })
  await admin.register('proto', {
    type: 'PROTOBUF',
    schema: 'syntax = "proto3"; message A { string b = 2; int32 a = 1; }',
  })
  await admin.register('json', { type: 'JSON', schema: { type: 'object' } })
  await source.client.admin.quotas.alter([
    { entity: { user: null, clientId: 'null' }, quotas: { producer_byte_rate: 1e9 } },
  ])
  await source.client.admin.acls.create([
    { principal: 'User:a:b', resourceType: 'group', resourceName: 'x*', operation: 'read', host: '::1' },
  ])

  const { yaml } = await exportCluster({ ...target(source), prefixes: ['*'] })
  const file = await loadClusterFile(write(yaml), { env: new Proxy({}, { get: () => 'password' }) })
  expect(file.topics.declared.size).toBe(50 + (await loadClusterFile(SHOP)).topics.declared.size)
  await applyCluster(file, target(empty))
  for (const testCluster of [source, empty])
    expect(await planCluster(file, target(testCluster))).toMatchObject({ changes: [], extra: [] })
  expect((await exportCluster({ ...target(empty), prefixes: ['*'] })).yaml).toBe(yaml)
})

it('flags the first ACL of a cluster that is open without ACLs', async () => {
  await using open = await createTestCluster({
    acls: [],
    users: { ops: 'a' },
    properties: { 'allow.everyone.if.no.acl.found': 'true' },
  })
  const { connection } = open.login('ops')
  const monitor = 'applications: { m: { kind: monitor } }'
  await expect(apply(monitor, { connection })).rejects.toThrow('User:ops, who applies the file, loses')
  await apply(`${monitor}\nacls: [{ user: ops, cluster: true, allow: [all] }]`, { connection })
})

it.each(['kafka-2.8', 'msk-iam', 'event-hubs'] as const)(
  'creates, exports and deletes a topic on %s',
  async (imitate) => {
    await using service = await createTestCluster({ imitate })
    await apply('topics: { a: { partitions: 2 } }', target(service))
    const { yaml } = await exportCluster({ ...target(service), prefixes: ['*'] })
    expect(await planCluster(write(yaml), target(service))).toMatchObject({ changes: [], extra: [] })
    await apply('delete: { topics: [a] }', { ...target(service), allow: ['data-loss'] })
  },
)

it('checks the permissions for a throttle first, and removes one that an earlier run has left', async () => {
  await using three = await createTestCluster({ nodes: 3, acls: [], users: { ops: 'a' } })
  const { admin } = three.client
  const root = { connection: three.connection }
  const ops = { connection: three.login('ops').connection, throttle: 1e6 }
  const file = 'topics: { fresh: , grown: { replicationFactor: 2 } }'
  await apply(
    'topics: { grown: { partitions: 1, replicationFactor: 1 } }\nacls: [{ user: ops, topic: "*", allow: [all] }]',
    root,
  )
  await apply('acls: [{ user: ops, cluster: true, allow: [alter, describe-configs] }]', root)
  await expect.soft(apply(file, ops)).rejects.toMatchObject({ fix: 'Nothing was changed.' })
  await apply(file, { ...root, throttle: 1e6 })

  const { brokers } = await admin.describeCluster()
  const rate = 'leader.replication.throttled.rate'
  const left = [
    {
      type: 'broker',
      name: String(brokers[0]?.id),
      changes: { [rate]: '5', [`millrace.moves.${rate}.is.5.was.unset`]: 'true' },
    },
    { type: 'topic', name: 'grown', changes: { 'leader.replication.throttled.replicas': '000:1' } },
  ] as const
  const settings = async () =>
    (await admin.configs.describe(left.map(({ type, name }) => ({ type, name }))))
      .flat()
      .filter(({ name, source }) => name.includes('throttled') && ['topic', 'dynamic-broker'].includes(source))
  await admin.configs.alter(left)
  await expect.poll(settings, { timeout: 10_000 }).toHaveLength(3)
  expect((await apply(file, { ...root, throttle: 1e6 })).changes).toEqual([])
  await expect.poll(settings, { timeout: 10_000 }).toEqual([])
})
