import { connect } from 'node:net'
import { ZERO_UUID } from '@millrace/base'
import { createClient } from '@millrace/client'
import { type Api, DeleteTopicsApi, encodeRequest } from '@millrace/protocol'
import { expect, onTestFinished, test } from 'vitest'
import type { ChangeRecord } from '../../../cluster/kafka-api/src/changes/types.ts'
import { createTestCluster, type TestCluster, type TestClusterOptions } from '../src/index.ts'
import { eventually } from './eventually.ts'
import { reservePorts } from '../src/ports.ts'

function changingCluster(options: TestClusterOptions = {}): Promise<TestCluster> {
  return createTestCluster({ ...options, properties: { 'changes.topic.enable': 'true', ...options.properties } })
}

/** Waits until the audit log has `count` changes, and returns them oldest first. */
async function changesOf(cluster: TestCluster, count: number): Promise<readonly ChangeRecord[]> {
  await eventually('the topic', async () => {
    const topics = await cluster.client.admin.listTopics()
    return topics.find(({ name }) => name === '__changes') ?? null
  })
  const records = await cluster.records('__changes', { count, timeoutMs: 15_000 })
  const changes = records.map(({ value }) => JSON.parse(value ?? '') as ChangeRecord)
  return changes.toSorted((one, other) => (one.time < other.time ? -1 : one.time > other.time ? 1 : 0))
}

/** Formats each change as "action type name". */
function reported(records: readonly ChangeRecord[]): readonly string[] {
  return records.flatMap(({ changes }) => changes.map(({ type, name, action }) => `${action} ${type} ${name}`))
}

test('topic changes are logged once, with their previous values, and rejected ones are not logged', async () => {
  await using cluster = await changingCluster({ nodes: 3 })
  const { admin } = cluster.client
  await admin.createTopic({ name: 'orders', partitions: 2, configs: { 'retention.ms': '1000' } })
  await expect(admin.createTopic({ name: 'orders' })).rejects.toThrow(/exists/)
  await admin.createPartitions('orders', 3)
  for (const value of ['2000', '2000']) await admin.alterTopicConfigs('orders', { 'retention.ms': value })
  await cluster.send('orders', [{ value: 'a', partition: 0 }])
  await admin.deleteRecords('orders', 0, 1)
  await admin.deleteTopic('orders')
  const records = await changesOf(cluster, 5)
  expect(reported(records)).toStrictEqual([
    'create topic orders',
    'alter topic orders',
    'alter topic orders',
    'delete-records topic orders',
    'delete topic orders',
  ])
  expect(records[0]).toMatchObject({ user: null, host: '127.0.0.1', clientId: 'test-cluster', request: 'CreateTopics' })
  const changes = records.map(({ changes: [change] }) => change)
  expect(changes[0]?.settings).toContainEqual({ name: 'retention.ms', from: null, to: '1000' })
  expect(changes[1]?.settings).toStrictEqual([{ name: 'partitions', from: '2', to: '3' }])
  expect(changes[2]?.settings).toStrictEqual([{ name: 'retention.ms', from: '1000', to: '2000' }])
  expect(changes[3]?.partitions).toStrictEqual([{ partition: 0, from: 0, to: 1 }])
  expect(new Set(changes.map((change) => change?.id)).size).toBe(1)
})

test('routine cleanup by streams applications is not logged as a change', async () => {
  await using cluster = await changingCluster()
  const { admin } = cluster.client
  for (const name of ['hourly-repartition', 'orders']) {
    await admin.createTopic({ name })
    await cluster.send(name, [{ value: 'a' }])
    await admin.deleteRecords(name, 0, 1)
  }
  expect(reported(await changesOf(cluster, 3))).toStrictEqual([
    'create topic hourly-repartition',
    'create topic orders',
    'delete-records topic orders',
  ])
})

test('the audit topic is recreated after its deletion, and first records who deleted it', async () => {
  await using cluster = await changingCluster()
  const { admin } = cluster.client
  await admin.createTopic({ name: 'orders' })
  const before = await eventually('the topic', () => admin.describeTopic('__changes').catch(() => null))
  await changesOf(cluster, 1)
  await admin.deleteTopic('__changes')
  await admin.createTopic({ name: 'payments' })
  await eventually('the next topic', async () => {
    const topic = await admin.describeTopic('__changes').catch(() => null)
    return topic === null || topic.topicId === before.topicId ? null : topic
  })
  expect(reported(await changesOf(cluster, 2))).toStrictEqual(['delete topic __changes', 'create topic payments'])
})

test('a change is logged even if its client used a tiny timeout and disconnected', async () => {
  await using cluster = await changingCluster({ nodes: 3 })
  const { admin } = cluster.client
  for (const name of ['orders', 'payments']) await admin.createTopic({ name })
  for (const [at, name] of ['orders', 'payments'].entries()) {
    const { port } = new URL(`kafka://${cluster.bootstrap[at]}`)
    const socket = connect(Number(port), '127.0.0.1')
    const request = { topics: [{ name, topicId: ZERO_UUID }], topicNames: [], timeoutMs: 1 }
    socket.end(Buffer.concat(encodeRequest(DeleteTopicsApi as Api, 6, 1, 'hasty', request)))
  }
  const records = await changesOf(cluster, 4)
  expect(reported(records.filter(({ clientId }) => clientId === 'hasty')).toSorted()).toStrictEqual([
    'delete topic orders',
    'delete topic payments',
  ])
})

test('moves of partitions and elections name the replicas before and after', async () => {
  await using cluster = await changingCluster({ nodes: 3 })
  const { admin } = cluster.client
  await admin.createTopic({ name: 'orders', assignments: [[1, 2]] })
  await admin.reassign('orders', [{ partition: 0, replicas: [3, 1] }])
  await cluster.inSync('orders')
  await eventually('the end of the move', async () => ((await admin.reassignments()).length === 0 ? true : null))
  await admin.electLeaders('preferred')
  const [, move, election] = (await changesOf(cluster, 3)).flatMap(({ changes }) => changes)
  expect(move).toMatchObject({ action: 'reassign', partitions: [{ partition: 0, from: [1, 2], to: [3, 1] }] })
  expect(election).toMatchObject({ action: 'elect', partitions: [{ partition: 0, from: 1, to: 3 }] })
})

test('changes of users, rules, quotas and settings name who made them, and no secrets', async () => {
  await using cluster = await changingCluster({
    users: { admin: 'first-secret' },
    properties: {
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users': 'User:admin',
    },
  })
  const sasl = { mechanism: 'PLAIN', username: 'admin', password: 'first-secret' } as const
  const tls = { ca: cluster.ca ?? '' }
  const client = createClient({ bootstrap: cluster.bootstrap, clientId: 'console', tls, sasl })
  onTestFinished(() => client.close({ timeoutMs: 0 }))
  const { admin } = client
  const before = (await changesOf(cluster, 1)).length
  await admin.scram.set([{ user: 'bob', password: 'other-secret', mechanism: 'SCRAM-SHA-512' }])
  const rule = { resourceType: 'topic', resourceName: 'orders', principal: 'User:bob', operation: 'read' } as const
  for (let time = 0; time < 2; time++) await admin.acls.create([rule])
  await admin.acls.delete([rule])
  await admin.quotas.alter([{ entity: { user: 'bob' }, quotas: { producer_byte_rate: 1000 } }])
  await admin.configs.alter([{ type: 'broker', name: '', changes: { 'log.retention.ms': '5000' } }])
  const records = (await changesOf(cluster, before + 5)).filter(({ user }) => user === 'admin')
  expect(reported(records)).toStrictEqual([
    'create user bob',
    'create acl topic:orders',
    'delete acl topic:orders',
    'create quota user=bob',
    'alter broker <default>',
  ])
  expect(JSON.stringify(records)).not.toContain('secret"')
  expect(records[3]?.changes[0]?.settings).toStrictEqual([{ name: 'producer_byte_rate', from: null, to: '1000' }])
})

test('an offset reset is logged, but consumer commits and mirrored offsets are not', async () => {
  await using cluster = await changingCluster({ topics: { orders: { records: [{ value: 'a' }, { value: 'b' }] } } })
  const { client } = cluster
  const consumer = client.consumer({ group: 'billing', topics: ['orders'], from: 'earliest' })
  let read = 0
  // Read two records, because the one at which the loop breaks is not committed.
  for await (const _ of consumer) if (++read === 2) break
  await consumer.close()
  await client.admin.groups.alterOffsets('billing', [{ topic: 'orders', partition: 0, offset: 0 }])
  await client.admin.groups.copyOffsets('billing', [{ topic: 'orders', partition: 0, offset: 2 }])
  await client.admin.groups.alterOffsets('simple', [{ topic: 'orders', partition: 0, offset: 1 }])
  await client.admin.groups.delete('billing')
  const records = await changesOf(cluster, 3)
  expect(reported(records)).toStrictEqual([
    'create topic orders',
    'reset-offsets group billing',
    'delete group billing',
  ])
  expect(records[1]?.changes[0]?.partitions).toStrictEqual([{ topic: 'orders', partition: 0, from: 1, to: 0 }])
})

test('the schema registry of a node reports who has registered a version', async () => {
  const reserved = await reservePorts(1)
  onTestFinished(() => reserved.release())
  const at = `127.0.0.1:${reserved.ports[0]}`
  await using cluster = await changingCluster({ properties: { 'schema.registry.listener': at } })
  await eventually('the registry', () => fetch(`http://${at}/`).catch(() => null))
  const headers = { 'content-type': 'application/json', 'user-agent': 'shop' }
  for (const schema of ['"string"', '"string"', '"bytes"'])
    await fetch(`http://${at}/subjects/orders-value/versions`, {
      method: 'POST',
      headers,
      body: JSON.stringify({ schema }),
    })
  const records = await eventually('the versions', async () => {
    const found = (await changesOf(cluster, 1)).filter(({ request }) => request === 'SchemaRegistry')
    return found.length > 0 ? found : null
  })
  expect(records[0]).toMatchObject({
    user: null,
    clientId: 'shop',
    changes: [
      { type: 'schema', name: 'orders-value', action: 'create', settings: [{ name: 'version', from: null, to: '1' }] },
    ],
  })
})
