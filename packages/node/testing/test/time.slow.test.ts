import { setTimeout as sleep } from 'node:timers/promises'
import { expect, it } from 'vitest'
import { createTestCluster } from '../src/index.ts'
import { LONG_SESSION, retryingKafka } from './retrying-kafka.ts'
import { QUICK_COORDINATORS } from './quick-groups.ts'

const HOUR_MS = 3_600_000
const DAY_MS = 24 * HOUR_MS

it('old records disappear when the clock moves, and new ones stay', async () => {
  const topics = { orders: { configs: { 'retention.ms': String(DAY_MS) }, records: [{ value: 'old' }] } }
  await using cluster = await createTestCluster({ nodes: 3, topics })
  await cluster.advance('12h')
  expect(await cluster.records('orders')).toHaveLength(1)
  await cluster.advance('2d')
  expect(await cluster.records('orders')).toHaveLength(0)
  await cluster.send('orders', [{ value: 'new' }])
  await cluster.advance('1h')
  expect((await cluster.records('orders')).map(({ value }) => value)).toEqual(['new'])
  await cluster.inSync('orders')
})

it('records of clients get the time of the nodes, unless they have one of their own', async () => {
  const topics = { orders: {}, stamped: { configs: { 'message.timestamp.type': 'LogAppendTime' } } }
  await using cluster = await createTestCluster({ topics })
  await cluster.advance('7d')
  expect(cluster.now() - Date.now()).toBeGreaterThanOrEqual(7 * DAY_MS - 1)
  for (const topic of ['orders', 'stamped']) {
    await cluster.send(topic, [{ value: 'now' }])
    const [record] = await cluster.records(topic)
    expect(Math.abs(cluster.now() - (record?.timestamp ?? 0))).toBeLessThan(HOUR_MS)
  }
  await cluster.send('orders', [{ value: 'x'.repeat(500_000), timestamp: 5 }])
  expect((await cluster.records('orders')).map(({ timestamp }) => timestamp)).toContain(5)
})

it('a short request is served after a longer one when the clock was moved', async () => {
  await using cluster = await createTestCluster({ topics: { orders: {} } })
  await cluster.advance('1h')
  await using producer = cluster.client.producer({ lingerMs: 0 })
  for (const value of ['x'.repeat(1_000), 'x']) await producer.send({ topic: 'orders', value })
  // If the node had missed a request, the producer would have retried it, and the count would exceed 2.
  expect(cluster.client.metrics().requests.find(({ api }) => api === 'Produce')?.count).toBe(2)
})

it('compaction runs when its delay is over', async () => {
  const configs = {
    'cleanup.policy': 'compact',
    'max.compaction.lag.ms': String(DAY_MS),
    'min.cleanable.dirty.ratio': '0',
  }
  const records = ['a', 'b', 'c'].map((value) => ({ key: 'k', value }))
  await using cluster = await createTestCluster({
    topics: { prices: { configs, records } },
    properties: { 'log.cleaner.backoff.ms': '100' },
  })
  await cluster.advance('2d')
  await cluster.send('prices', [{ key: 'k', value: 'd' }])
  await cluster.advance('2d')
  await expect.poll(async () => (await cluster.records('prices')).map(({ value }) => value)).not.toContain('a')
})

it('offsets of a group without members expire after a configured retention', async () => {
  const properties = { 'offsets.retention.minutes': '10080' }
  await using cluster = await createTestCluster({ properties, topics: { orders: { records: [{ value: 1 }] } } })
  const { groups } = cluster.client.admin
  await groups.alterOffsets('billing', [{ topic: 'orders', partition: 0, offset: 1 }])
  await cluster.caughtUp('billing')
  await cluster.advance('6d')
  expect(await groups.offsets('billing')).toHaveLength(1)
  await cluster.advance('2d')
  await expect.poll(() => groups.offsets('billing')).toEqual([])
})

it('a member that was silent for longer than its session rejoins and continues', async () => {
  const topics = { orders: { records: [{ value: 'first' }] } }
  await using cluster = await createTestCluster({ topics, properties: QUICK_COORDINATORS })
  const seen: string[] = []
  const consumer = cluster.client.consumer({ group: 'billing', topics: ['orders'], commitIntervalMs: 10 })
  const running = consumer.run({}, ({ value }) => void seen.push(Buffer.from(value ?? []).toString()))
  await cluster.caughtUp('billing')
  await cluster.advance('1h')
  await cluster.send('orders', [{ value: 'second' }])
  await cluster.caughtUp('billing', { timeoutMs: 30_000 })
  await consumer.close()
  await running
  expect(seen).toEqual(['first', 'second'])
})

it('the timers of a paused node run when it resumes', async () => {
  await using cluster = await createTestCluster({
    topics: { orders: { configs: { 'retention.ms': '1000' }, records: [{ value: 1 }] } },
  })
  cluster.pause(1)
  await cluster.advance('1d')
  await sleep(20)
  cluster.resume(1)
  await expect.poll(() => cluster.records('orders')).toEqual([])
})

it('a kafkajs consumer also continues', async () => {
  await using cluster = await createTestCluster({ topics: { orders: { records: [{ value: 'first' }] } } })
  const consumer = retryingKafka(cluster).consumer({ groupId: 'mail', ...LONG_SESSION })
  const seen = new Set<string>()
  await consumer.subscribe({ topic: 'orders', fromBeginning: true })
  await consumer.run({ eachMessage: ({ message }) => Promise.resolve(void seen.add(String(message.value))) })
  await expect.poll(() => [...seen]).toEqual(['first'])
  await cluster.advance('1d')
  await cluster.send('orders', [{ value: 'second' }])
  await expect.poll(() => [...seen]).toEqual(['first', 'second'])
  await consumer.disconnect()
})
