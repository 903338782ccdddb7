// Where partitions start with `autoCommit: false`. The client's tests compare the rule with a model.
import { PROCESS } from '@millrace/client/internal'
import { createTestCluster } from '@millrace/testing'
import { expect, onTestFinished, test } from 'vitest'
import type { Consumer } from '../src/index.ts'
import { simulatedKafka } from './simulated.ts'

const LONG = { timeout: 30_000 }
const topic = 'orders'
const properties = { 'group.initial.rebalance.delay.ms': '0', 'offsets.topic.num.partitions': '1' }

async function setUp({ commits }: { readonly commits: boolean }) {
  const cluster = await createTestCluster({ topics: { orders: { partitions: 2 } }, properties, timeoutMs: 30_000 })
  onTestFinished(() => cluster.close())
  const clock = { skippedMs: 0 }
  const world = { ...PROCESS, now: () => PROCESS.now() + clock.skippedMs, warn: () => undefined }
  const seen: string[] = []
  const start = async (): Promise<Consumer> => {
    const kafka = simulatedKafka(world, { brokers: cluster.bootstrap, connectionTimeout: 30_000, logLevel: 0 })
    const consumer = kafka.consumer({ groupId: 'g', heartbeatInterval: 100, maxWaitTimeInMs: 100, metadataMaxAge: 200 })
    onTestFinished(() => consumer.disconnect())
    await consumer.subscribe({ topic })
    await consumer.run({
      autoCommit: false,
      async eachMessage({ partition, message: { offset } }) {
        if (commits) await consumer.commitOffsets([{ topic, partition, offset: String(Number(offset) + 1) }])
        seen.push(`${partition}@${offset}`)
      },
    })
    return consumer
  }
  const send = (...numbers: number[]) =>
    cluster.send(
      topic,
      numbers.map((partition) => ({ partition, value: '' })),
    )
  return { cluster, clock, seen, start, send }
}

test.each([
  ['a later member has made the first commit, and all members restart', true],
  ['a member stops before the first commit', false],
])('nothing is skipped if %s', async (_, commits) => {
  const { seen, start, send } = await setUp({ commits })
  await send(0, 1)
  const first = await start()
  first.pause([{ topic }])
  await send(0, 1)
  const second = await start()
  await expect.poll(() => seen, LONG).toHaveLength(1)
  if (commits) await second.disconnect()
  await first.disconnect()
  if (commits) await start()
  await expect.poll(() => [...new Set(seen)].sort(), LONG).toEqual(['0@1', '1@1'])
})

test('a group that never commits reads added partitions once, whichever member has them', async () => {
  const { cluster, clock, seen, start, send } = await setUp({ commits: false })
  const first = await start()
  await cluster.client.admin.createPartitions(topic, 4)
  await send(2, 3)
  await expect.poll(() => seen, LONG).toHaveLength(2)
  clock.skippedMs = 3_600_000
  const second = await start()
  await send(2, 3)
  await expect.poll(() => seen, LONG).toHaveLength(4)
  const joined = new Promise((resolve) => second.on(second.events.GROUP_JOIN, resolve))
  await first.disconnect()
  await joined
  const later = (): number => new Set(seen.slice(4).map((name) => name[0])).size
  await expect.poll(() => send(2, 3).then(later), LONG).toBe(2)
  expect(seen).toEqual([...new Set(seen)])
})
