import { expect, test } from 'vitest'
import { createTestCluster } from '../../../../node/testing/src/index.ts'
import { QUICK_COORDINATORS } from '../../../../node/testing/test/quick-groups.ts'
import { ConnectionError, createClient } from '../../src/index.ts'
import { createClientIn } from '../../src/internal.ts'
import { FakeTime } from '../fake-time.ts'

const CLUSTER = {
  topics: { orders: { records: [{ value: 'one' }] }, dead: {} },
  properties: QUICK_COORDINATORS,
  timeoutMs: 30_000,
}
const GROUP = { group: 'billing', topics: ['orders'] }
const LONG = { timeout: 30_000 }

test('an idle producer notices an outage and its end', async () => {
  await using cluster = await createTestCluster(CLUSTER)
  await using client = createClient(cluster.connection)
  const producer = client.producer()
  await expect.poll(() => producer.health().ready, LONG).toBe(true)
  cluster.kill(1)
  const reason = expect.stringContaining('no broker is reachable')
  await expect.poll(() => producer.health(), LONG).toEqual({ ready: false, live: true, reason })
  await cluster.start(1)
  await expect.poll(() => producer.health().ready, LONG).toBe(true)
})

test('a fenced producer is not live', async () => {
  await using cluster = await createTestCluster(CLUSTER)
  const create = () => cluster.client.producer({ transactionalId: 'billing' })
  const write = (producer = create()) => producer.transaction((tx) => tx.send({ topic: 'orders', value: 'two' }))
  const first = create()
  await write(first)
  await write()
  await expect(write(first)).rejects.toThrow('fenced')
  expect(first.health()).toMatchObject({ live: false, reason: expect.stringContaining('fenced') })
})

test('a consumer that writes a dead letter stays live through a long outage', async () => {
  await using cluster = await createTestCluster(CLUSTER)
  const time = new FakeTime()
  await using client = createClientIn({ ...time.world, warn: () => undefined }, cluster.connection)
  const consumer = client.consumer(GROUP)
  void consumer.run({ deadLetter: 'dead' }, () => {
    if (client.metrics().handlerErrors === 0) cluster.kill(1)
    throw new Error('invalid')
  })
  await expect.poll(() => client.metrics().handlerErrors === 1 && !consumer.health().ready, LONG).toBe(true)
  time.skip(600_000)
  await expect.poll(() => client.metrics().produceErrors, LONG).toBe(1)
  expect(consumer.health()).toMatchObject({ ready: false, live: true })
  await cluster.start(1)
  await cluster.caughtUp('billing')
})

test('runInTransactions logs an error that it keeps retrying, and is not live', async () => {
  await using cluster = await createTestCluster(CLUSTER)
  const warnings: string[] = []
  const world = { ...new FakeTime().world, warn: (_: string, message: string) => void warnings.push(message) }
  await using client = createClientIn(world, cluster.connection)
  const consumer = client.consumer({ ...GROUP, stallTimeoutMs: 1_000 })
  void consumer.runInTransactions(client.producer({ transactionalId: 'billing' }), () => {
    throw new ConnectionError('the database is down')
  })
  await expect.poll(() => warnings, LONG).toContainEqual(expect.stringContaining('the database is down'))
  await expect.poll(() => consumer.health().reason, LONG).toContain('no progress at topic orders')
})
