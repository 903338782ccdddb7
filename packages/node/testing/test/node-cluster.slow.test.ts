import { MemoryLogger } from '@millrace/runtime'
import { ANONYMOUS, type Caller } from '@millrace/security'
import { expect, test } from 'vitest'
import { createTestCluster } from '../src/index.ts'
import { eventually } from './eventually.ts'

const SECURED = {
  users: { admin: 'secret', alice: 'pass' },
  properties: {
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': 'User:admin',
  },
}
const ALICE: Caller = { principal: { type: 'User', name: 'alice' }, host: '192.0.2.7' }
const PARTITIONS = [0, 1, 2]

test('a node acts for a user with the rights of this user at this address, on all nodes', async () => {
  const log = new MemoryLogger()
  const topics = { orders: { partitions: 3 }, salaries: { partitions: 3 } }
  await using cluster = await createTestCluster({ ...SECURED, nodes: 3, topics, log: () => log })
  const orders = { resourceType: 'topic', resourceName: 'orders', principal: 'User:alice', host: ALICE.host } as const
  await cluster.client.admin.acls.create([{ ...orders, operation: 'write' }])
  const inside = await cluster.node(1).openCluster()
  const alice = inside.clientAs(ALICE, { clientId: 'console', retryTimeoutMs: 0 })
  const producer = alice.producer()
  await eventually('the rule on all nodes', () =>
    Promise.all(PARTITIONS.map((partition) => producer.send({ topic: 'orders', partition, value: 'x' }))).catch(
      () => null,
    ),
  )
  expect((await alice.admin.listTopics()).map(({ name }) => name)).toStrictEqual(['orders'])
  await expect(producer.send({ topic: 'salaries', value: 'x' })).rejects.toThrow(
    'millrace acl add --user alice --topic salaries',
  )
  const elsewhere = inside.clientAs({ ...ALICE, host: '192.0.2.8' })
  expect(await elsewhere.admin.listTopics()).toStrictEqual([])
  await Promise.all([alice, elsewhere].map((client) => client.close()))
  const denied = log.lines.filter(({ event }) => event === 'a request was denied').map(({ fields }) => fields)
  expect(denied).toContainEqual(
    expect.objectContaining({ principal: 'User:alice', host: '192.0.2.7', clientId: 'console' }),
  )
})

test('a node acts with the quotas of its user, and without them for itself', async () => {
  await using cluster = await createTestCluster({ nodes: 3, topics: { orders: {} } })
  await cluster.client.admin.quotas.alter([{ entity: { user: 'alice' }, quotas: { producer_byte_rate: 1 } }])
  const inside = await cluster.node(1).openCluster()
  const throttled = async (): Promise<boolean> => {
    const all = await Promise.all([1, 2, 3].map((node) => inside.get(node, '/metrics')))
    return all.some((text) => text.includes('millrace_quota_throttled_seconds_total{quota="producer_byte_rate"'))
  }
  const node = inside.client()
  await node.producer().send({ topic: 'orders', value: 'x' })
  expect(await throttled()).toBe(false)
  const alice = inside.clientAs(ALICE)
  await eventually('the quota', async () => {
    await alice.producer().send({ topic: 'orders', value: 'x' })
    return (await throttled()) || null
  })
  await Promise.all([alice, node].map((client) => client.close({ timeoutMs: 0 })))
})

test('on a cluster without authentication a node acts for anybody', async () => {
  await using cluster = await createTestCluster({ nodes: 3, topics: { orders: {} } })
  const inside = await cluster.node(2).openCluster()
  const request = { host: '192.0.2.7', certificateSubject: undefined, headers: {} }
  const caller = await inside.httpAuthenticator.authenticate(request)
  expect(caller).toStrictEqual({ principal: ANONYMOUS, host: '192.0.2.7', login: null })
  const client = inside.clientAs(caller as Caller)
  await client.admin.createTopic({ name: 'payments' })
  expect((await client.admin.listTopics()).map(({ name }) => name).toSorted()).toStrictEqual(['orders', 'payments'])
  await client.close()
})

test('a node reads the HTTP endpoints of all nodes without a login, also if they have no http.listener', async () => {
  await using cluster = await createTestCluster({ ...SECURED, nodes: 3 })
  const inside = await cluster.node(1).openCluster()
  for (const node of [1, 2, 3]) {
    expect(JSON.parse(await inside.get(node, '/'))).toMatchObject({ node })
    expect(await inside.get(node, '/metrics')).toContain('millrace_broker_leaders')
  }
  await expect(inside.get(2, '/nothing')).rejects.toMatchObject({
    status: 404,
    message: 'There is no endpoint /nothing.',
  })
  await expect(inside.get(7, '/')).rejects.toMatchObject({ code: 'UNREACHABLE' })
  cluster.kill(3)
  await expect(inside.get(3, '/')).rejects.toMatchObject({ code: 'UNREACHABLE', retriable: true })
})

test('a node authenticates HTTP requests with the users of its Kafka listener', async () => {
  await using cluster = await createTestCluster(SECURED)
  const { httpAuthenticator } = await cluster.node(1).openCluster()
  const withLogin = (login: string) => ({
    host: '192.0.2.7',
    certificateSubject: undefined,
    headers: { authorization: `Basic ${Buffer.from(login).toString('base64')}` },
  })
  expect(await httpAuthenticator.authenticate(withLogin('alice:pass'))).toMatchObject(ALICE)
  expect(await httpAuthenticator.authenticate(withLogin('alice:wrong'))).toBe('needs login')
})
