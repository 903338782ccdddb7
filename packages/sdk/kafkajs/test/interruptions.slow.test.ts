import { setTimeout as sleep } from 'node:timers/promises'
import { PROCESS, STALL_TIMEOUT_MS } from '@millrace/client/internal'
import { createTestCluster } from '@millrace/testing'
import { expect, onTestFinished, test } from 'vitest'
import { simulatedKafka } from './simulated.ts'

const LONG = { timeout: 30_000 }

async function setUp() {
  const cluster = await createTestCluster({
    topics: { orders: { partitions: 2, records: [0, 1].map((partition) => ({ partition, value: 'order' })) } },
    properties: { 'group.initial.rebalance.delay.ms': '0', 'offsets.topic.num.partitions': '1' },
    timeoutMs: 30_000,
  })
  onTestFinished(() => cluster.close())
  const clock = { skippedMs: 0 }
  const world = { ...PROCESS, now: () => PROCESS.now() + clock.skippedMs, warn: () => undefined }
  const kafka = simulatedKafka(world, { brokers: cluster.bootstrap, connectionTimeout: 30_000 })
  const consumer = kafka.consumer({
    groupId: 'billing',
    heartbeatInterval: 100,
    maxWaitTimeInMs: 100,
    retry: { retries: 0 },
  })
  onTestFinished(() => consumer.disconnect())
  await consumer.subscribe({ topic: 'orders', fromBeginning: true })
  return { cluster, consumer, clock }
}

test.for(['rebalance', 'stop'])('a commit that resolves during a %s is stored', async (event) => {
  const { cluster, consumer } = await setUp()
  await consumer.run({ autoCommit: false, eachMessage: async () => undefined })
  const commit = (offset: number) => consumer.commitOffsets([{ topic: 'orders', partition: 0, offset: `${offset}` }])
  const hold = cluster.hold('OffsetCommit')
  let stored = 0
  // Each commit that resolves starts another, so that one is always waiting when the partition is released.
  const chain = async (first: number): Promise<void> => {
    for (let offset = first; offset <= 4; offset += 2)
      stored = await commit(offset).then(
        () => offset,
        () => stored,
      )
  }
  const chains: Promise<void>[] = []
  if (event === 'stop')
    chains.push(
      chain(1),
      sleep(50).then(() => consumer.stop()),
    )
  else {
    consumer.on(consumer.events.REBALANCING, () => void chains.push(chain(1)))
    cluster.reject('Heartbeat', 'REBALANCE_IN_PROGRESS')
  }
  await hold.arrived()
  await sleep(100)
  chains.push(chain(2))
  await sleep(20)
  hold.release()
  await Promise.all(chains)
  expect(stored).toBeGreaterThanOrEqual(2)
  expect((await cluster.client.admin.groups.offsets('billing'))[0]?.offset).toBeGreaterThanOrEqual(stored)
})

test.for([
  { error: new Error('busy'), live: true },
  { error: new TypeError('a bug'), live: false },
])('after $error.name, a consumer that waits for its other handler has live: $live', async ({ error, live }) => {
  const { consumer, clock } = await setUp()
  const [begun, mayEnd] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  onTestFinished(() => mayEnd.resolve())
  await consumer.run({
    partitionsConsumedConcurrently: 2,
    eachMessage({ partition }) {
      if (partition === 0) return begun.promise.then(() => Promise.reject(error))
      begun.resolve()
      return mayEnd.promise
    },
  })
  await expect.poll(() => consumer.health?.().reason, LONG).toContain(error.message)
  expect(consumer.health?.()).toMatchObject({ ready: false, live })
  clock.skippedMs = STALL_TIMEOUT_MS
  expect(consumer.health?.().live).toBe(false)
})
