import { createClient, type SaslOptions } from '@millrace/client'
import { Kafka, logLevel } from 'kafkajs'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { createTestCluster, type TestCluster } from '../src/index.ts'

const users = { alice: 'a "good" password' }
let cluster: TestCluster

beforeAll(async () => {
  cluster = await createTestCluster({ nodes: 2, users, topics: { orders: { records: [{ value: 1 }] } } })
})
afterAll(() => cluster.close())

async function read(sasl: SaslOptions): Promise<number> {
  await using client = createClient({ bootstrap: cluster.bootstrap, tls: { ca: cluster.ca as string }, sasl })
  let count = 0
  for await (const _ of client.consumer({ assign: [{ topic: 'orders' }], until: 'end' })) count++
  return count
}

it.each(['PLAIN', 'SCRAM-SHA-256', 'SCRAM-SHA-512'] as const)('a user can log in with %s', async (mechanism) => {
  const login = { mechanism, username: 'alice' }
  expect(await read({ ...login, password: users.alice })).toBe(1)
  await expect(read({ ...login, password: 'guessed' })).rejects.toMatchObject({
    codeName: 'SASL_AUTHENTICATION_FAILED',
  })
})

it('other clients can log in, too', async () => {
  const kafka = new Kafka({
    brokers: cluster.bootstrap,
    ssl: { ca: cluster.ca as string },
    sasl: { mechanism: 'scram-sha-256', username: 'alice', password: users.alice },
    logLevel: logLevel.NOTHING,
  })
  const admin = kafka.admin()
  await admin.connect()
  expect(await admin.listTopics()).toEqual(['orders'])
  await admin.disconnect()
})

it('the functions of the cluster work, and clients can be cut off', async () => {
  await cluster.send('orders', [{ value: 2 }])
  cluster.cut(1, 'clients', 'broken')
  await cluster.heal()
  expect(await cluster.records('orders', { count: 2 })).toHaveLength(2)
})

it('a removed user cannot log in with the superseded password from the configuration file', async () => {
  const key = 'listener.name.clients.scram-sha-512.sasl.jaas.config'
  const module = 'org.apache.kafka.common.security.scram.ScramLoginModule'
  const properties = { [key]: `${module} required username="admin" password="old";` }
  await using secured = await createTestCluster({ users, properties })
  const logIn = async (password: string): Promise<string> => {
    const sasl = { mechanism: 'SCRAM-SHA-512', username: 'admin', password } as const
    await using client = createClient({ bootstrap: secured.bootstrap, tls: { ca: secured.ca as string }, sasl })
    return await client.admin.describeCluster().then(
      () => 'accepted',
      () => 'refused',
    )
  }
  const admin = { user: 'admin', mechanism: 'SCRAM-SHA-512' } as const
  expect(await logIn('old')).toBe('accepted')
  await secured.client.admin.scram.set([{ ...admin, password: 'new' }])
  expect([await logIn('old'), await logIn('new')]).toEqual(['refused', 'accepted'])
  await secured.client.admin.scram.delete([admin])
  await secured.stop(1)
  await secured.start(1)
  expect([await logIn('old'), await logIn('new')]).toEqual(['refused', 'refused'])
})
