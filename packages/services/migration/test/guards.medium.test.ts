import { ErrorCode } from '@millrace/base'
import { type Acl, createClient } from '@millrace/client'
import { createTestCluster } from '@millrace/testing'
import { expect, test } from 'vitest'

const SOURCE = 'hSsoLmkSRlCYXSPjO1mLDw:orders'
const COPY = { name: 'orders', configs: { 'mirror.source': SOURCE } }

test('records of a copy cannot be deleted before its promotion', async () => {
  await using cluster = await createTestCluster()
  const { admin } = cluster.client
  await admin.createTopic(COPY)
  await expect(admin.deleteRecords('orders', 0, 0)).rejects.toMatchObject({ code: ErrorCode.POLICY_VIOLATION })
  await admin.alterTopicConfigs('orders', { 'mirror.promoted': 'true' })
  await expect(admin.deleteRecords('orders', 0, 0)).resolves.toBe(0)
})

test('a topic that clients may have written does not become a copy', async () => {
  await using cluster = await createTestCluster()
  const { admin } = cluster.client
  await admin.createTopics([COPY, { name: 'own' }])
  await admin.alterTopicConfigs('orders', { 'mirror.promoted': 'true' })
  const refusal = 'only a new topic can be a mirror topic'
  await expect(admin.alterTopicConfigs('own', COPY.configs)).rejects.toThrow(refusal)
  await expect(admin.alterTopicConfigs('orders', { 'mirror.promoted': 'false' })).rejects.toThrow(refusal)
  await expect(admin.alterTopicConfigs('orders', { 'mirror.promoted': null })).rejects.toThrow(refusal)
})

test('a transaction that gives up on a copy ends, and leaves no marker for it', async () => {
  await using cluster = await createTestCluster()
  const { admin } = cluster.client
  await admin.createTopics([COPY, { name: 'own' }])
  const impatient = cluster.client.producer({
    transactionalId: 'billing',
    deliveryTimeoutMs: 2_000,
    requestTimeoutMs: 1_000,
  })
  await expect(
    impatient.transaction((transaction) => transaction.send({ topic: 'orders', value: 'early' })),
  ).rejects.toBeInstanceOf(Error)
  const next = cluster.client.producer({ transactionalId: 'billing' })
  await next.transaction((transaction) => transaction.send({ topic: 'own', value: 'goes on' }))
  const waiting = next.transaction((transaction) => transaction.send({ topic: 'orders', value: 'first' }))
  await admin.alterTopicConfigs('orders', { 'mirror.promoted': 'true' })
  expect(await waiting).toMatchObject({ offset: 0 })
})

test('producer ids cannot begin among those of copied transactions', async () => {
  await using cluster = await createTestCluster()
  const changes = { 'producer.id.first': String(2 ** 52) }
  await expect(cluster.client.admin.configs.alter([{ type: 'broker', changes }])).rejects.toThrow('producer.id.first')
})

test('starting or ending a mirror needs Alter on the cluster, but resending unchanged settings does not', async () => {
  await using cluster = await createTestCluster({
    users: { team: 'secret' },
    properties: { 'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer' },
  })
  const rule = { patternType: 'literal', principal: 'User:team', host: '*', permission: 'allow' } as const
  const all: Acl = { ...rule, resourceType: 'topic', resourceName: '*', operation: 'all' }
  await cluster.client.admin.acls.create([all])
  await cluster.client.admin.createTopic(COPY)
  const sasl = { mechanism: 'PLAIN', username: 'team', password: 'secret' } as const
  await using team = createClient({ bootstrap: cluster.bootstrap, tls: { ca: cluster.ca ?? '' }, sasl })
  const { admin } = team
  await expect(admin.createTopic({ ...COPY, name: 'spy' })).rejects.toThrow('--user team --cluster --allow alter')
  for (const changes of [
    { 'mirror.promoted': 'true' },
    { 'mirror.source': null },
    { 'mirror.source': '' },
    { 'mirror.source': 'hSsoLmkSRlCYXSPjO1mLDw:salaries' },
  ])
    await expect(admin.alterTopicConfigs('orders', changes)).rejects.toThrow(/authoriz/i)
  // Tools that clone or edit a topic send back every setting that they read, including the defaults.
  const defaults = { 'mirror.source': '', 'mirror.promoted': 'false' }
  await admin.createTopic({ name: 'clone', configs: defaults })
  await admin.alterTopicConfigs('clone', { ...defaults, 'retention.ms': '7' })
  await admin.alterTopicConfigs('orders', { ...defaults, ...COPY.configs })
})
