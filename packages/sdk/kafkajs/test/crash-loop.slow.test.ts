import { PROCESS, readStopMark } from '@millrace/client/internal'
import { createTestCluster } from '@millrace/testing'
import { expect, onTestFinished, test } from 'vitest'
import { simulatedKafka } from './simulated.ts'

const LONG = { timeout: 30_000 }

test('a consumer that restarts at the same message for five minutes is not live until it gets past it', async () => {
  const cluster = await createTestCluster({
    topics: { orders: { partitions: 1 } },
    properties: { 'group.initial.rebalance.delay.ms': '0', 'offsets.topic.num.partitions': '1' },
    timeoutMs: 30_000,
  })
  onTestFinished(() => cluster.close())
  await cluster.send('orders', [{ value: 'order' }])
  const live: unknown[] = []
  // Each crash moves the clock by 50 s.
  const world = { ...PROCESS, now: () => PROCESS.now() + 50_000 * live.length, warn: () => undefined }
  const kafka = simulatedKafka(world, { brokers: cluster.bootstrap, connectionTimeout: 30_000 })
  const consumer = kafka.consumer({ groupId: 'billing', retry: { retries: 0, initialRetryTime: 1 } })
  onTestFinished(() => consumer.disconnect())
  consumer.on(consumer.events.CRASH, () => void live.push(consumer.health?.().live))
  await consumer.subscribe({ topic: 'orders', fromBeginning: true })
  await consumer.run({
    async eachMessage() {
      if (live.length < 7) throw new Error('the database is down')
    },
  })
  await expect.poll(() => live, LONG).toEqual([true, true, true, true, true, true, false])
  await expect.poll(() => consumer.health?.(), LONG).toMatchObject({ ready: true, live: true })
})

test.each([
  ['eachMessage', { first: 0, last: 0 }],
  ['eachBatch', { first: 0, last: 1 }],
])('a new group whose %s fails at once records where it has stopped', async (handler, offsets) => {
  await using cluster = await createTestCluster({
    topics: { orders: { partitions: 1, records: [{ value: 'a' }, { value: 'b' }] } },
  })
  const kafka = simulatedKafka({ ...PROCESS, warn: () => undefined }, { brokers: cluster.bootstrap })
  const consumer = kafka.consumer({ groupId: 'billing', retry: { retries: 0, restartOnFailure: async () => false } })
  const crashed = new Promise((resolve) => void consumer.on(consumer.events.CRASH, resolve))
  await consumer.subscribe({ topic: 'orders', fromBeginning: true })
  await consumer.run({ [handler]: () => Promise.reject(new Error('the database is down')) })
  await crashed
  await consumer.disconnect()
  const stored = await cluster.client.admin.groups.offsets('billing')
  expect(stored.map(({ offset, metadata }) => [offset, readStopMark(metadata)?.offsets])).toEqual([[0, offsets]])
})
