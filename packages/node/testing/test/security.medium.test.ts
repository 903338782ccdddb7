import { connectionOptions, createClient } from '@millrace/client'
import { afterEach, expect, test, vi } from 'vitest'
import { aclsFor, createTestCluster, type TestLogin } from '../src/index.ts'

afterEach(() => void vi.unstubAllEnvs())

async function send({ connection }: Pick<TestLogin, 'connection'>, topic: string): Promise<string> {
  await using client = createClient(connection)
  return await client
    .producer()
    .send({ topic, value: 'a' })
    .then(
      () => 'written',
      (error: { codeName: string }) => error.codeName,
    )
}

test('with acls, a user may do only what they allow', async () => {
  await using cluster = await createTestCluster({
    topics: { orders: {}, payroll: {} },
    users: { checkout: 'a "quoted" \\ secret' },
    acls: aclsFor({ user: 'checkout', kind: 'producer', topics: ['orders'] }),
  })
  const login = cluster.login('checkout')
  expect(await send(login, 'orders')).toBe('written')
  expect(await send(login, 'payroll')).toBe('TOPIC_AUTHORIZATION_FAILED')
  const { bootstrap, ...security } = await connectionOptions(login.clientProperties)
  expect(await send({ connection: { ...security, bootstrap: [...bootstrap] } }, 'orders')).toBe('written')
  expect(await cluster.records('orders')).toHaveLength(2)
  expect(() => cluster.login('nobody')).toThrow('The test cluster has no user nobody.')
})

test('an added application can use its ACLs on every node at once', async () => {
  await using cluster = await createTestCluster({ nodes: 3, acls: [], topics: { orders: {}, payroll: {} } })
  const login = await cluster.addApplication({ kind: 'producer', topics: ['orders'] })
  for (const address of cluster.bootstrap)
    expect(await send({ connection: { ...login.connection, bootstrap: [address] } }, 'orders')).toBe('written')
  expect(await send(login, 'payroll')).toBe('TOPIC_AUTHORIZATION_FAILED')
  await cluster.addApplication({ user: login.user, kind: 'producer', topics: ['pay*'] })
  expect(await send(login, 'payroll')).toBe('written')
})

test('the variable secures a cluster, whose client is then subject to ACLs', async () => {
  vi.stubEnv('MILLRACE_TEST_SECURED', '1')
  await using cluster = await createTestCluster({ topics: { orders: {}, payroll: {} } })
  expect(cluster.connection).toMatchObject({ tls: { ca: cluster.ca }, sasl: { username: 'test-application' } })
  await cluster.client.admin.acls.create([
    { resourceType: 'topic', resourceName: 'payroll', principal: 'User:*', operation: 'write', permission: 'deny' },
  ])
  expect(await send(cluster, 'orders')).toBe('written')
  await expect.poll(() => send(cluster, 'payroll')).toBe('TOPIC_AUTHORIZATION_FAILED')
  await cluster.send('payroll', [{ value: 'from the test' }])
})

test('a test can opt out of the variable, and applications then get only the addresses', async () => {
  vi.stubEnv('MILLRACE_TEST_SECURED', '1')
  await using cluster = await createTestCluster({ secured: false })
  const { connection } = await cluster.addApplication({ kind: 'producer', topics: ['orders'] })
  expect([connection, cluster.connection]).toEqual([{ bootstrap: cluster.bootstrap }, { bootstrap: cluster.bootstrap }])
})
