// Situations in which a comparison with KafkaJS proves little, because it loses messages or needs a quota.
import { createTestCluster } from '@millrace/testing'
import { expect, onTestFinished, test } from 'vitest'
import {
  type Consumer,
  type ConsumerRunConfig,
  type EachMessagePayload,
  Kafka,
  type KafkaConfig,
} from '../src/index.ts'

const LONG = { timeout: 30_000 }
const PROPERTIES = {
  'group.initial.rebalance.delay.ms': '0',
  'offsets.topic.num.partitions': '1',
  'transaction.state.log.num.partitions': '1',
}

async function setUp(partitions: number, config: Partial<KafkaConfig> = {}) {
  const cluster = await createTestCluster({
    topics: { orders: { partitions } },
    properties: PROPERTIES,
    timeoutMs: 30_000,
  })
  onTestFinished(() => cluster.close())
  const kafka = new Kafka({ brokers: cluster.bootstrap, logLevel: 0, connectionTimeout: 30_000, ...config })
  const start = async (options: (consumer: Consumer) => ConsumerRunConfig): Promise<Consumer> => {
    const consumer = kafka.consumer({ groupId: 'billing', heartbeatInterval: 100, maxWaitTimeInMs: 100 })
    onTestFinished(() => consumer.disconnect())
    await consumer.subscribe({ topic: 'orders' })
    await consumer.run(options(consumer))
    return consumer
  }
  const send = (...numbers: number[]) =>
    cluster.send(
      'orders',
      numbers.map((partition) => ({ partition, value: 'order' })),
    )
  return { cluster, kafka, start, send }
}

test.each(['automatically', 'by itself', 'in transactions'])(
  'a new member reads an added partition from its start if the group commits %s',
  async (how) => {
    const { cluster, kafka, start, send } = await setUp(1)
    const producer = kafka.producer({ transactionalId: 'billing' })
    onTestFinished(() => producer.disconnect())
    await producer.connect()
    const seen: number[] = []
    const options = (consumer: Consumer): ConsumerRunConfig => ({
      autoCommit: how === 'automatically',
      async eachMessage({ topic, partition }) {
        seen.push(partition)
        const position = { partition, offset: '1' }
        if (how === 'by itself') await consumer.commitOffsets([{ topic, ...position }])
        if (how !== 'in transactions') return
        const transaction = await producer.transaction()
        await transaction.sendOffsets({ consumerGroupId: 'billing', topics: [{ topic, partitions: [position] }] })
        await transaction.commit()
      },
    })
    const first = await start(options)
    await send(0)
    await cluster.caughtUp('billing')
    await first.disconnect()
    await cluster.client.admin.createPartitions('orders', 2)
    await send(1)
    await start(options)
    await expect.poll(() => seen, LONG).toEqual([0, 1])
  },
)

test('without autoCommit, a rebalance before the first commit skips nothing', async () => {
  const { start, send } = await setUp(2)
  const seen = new Set<string>()
  const options = (): ConsumerRunConfig => ({
    autoCommit: false,
    eachMessage: async ({ partition, message }) => void seen.add(`${partition}@${message.offset}`),
  })
  await send(0, 1)
  const first = await start(options)
  first.pause([{ topic: 'orders' }])
  await send(0, 1)
  await start(options)
  first.resume([{ topic: 'orders' }])
  await expect.poll(() => [...seen].sort(), LONG).toEqual(['0@1', '1@1'])
})

test.each([
  ['skips nothing in a partition without a commit', true, {}, ['0@0', '1@1', '1@2']],
  ['skips nothing before the first commit', false, {}, ['0@0', '0@0', '1@1', '1@2']],
  ['starts at the end with commitStart: false', false, { commitStart: false }, ['0@0', '1@2']],
])('without autoCommit, a restart %s', async (_, commits, config, expected) => {
  const { start, send } = await setUp(2)
  const seen: string[] = []
  const options = (consumer: Consumer): ConsumerRunConfig => ({
    autoCommit: false,
    ...config,
    async eachMessage({ topic, partition, message: { offset } }) {
      if (commits) await consumer.commitOffsets([{ topic, partition, offset: String(Number(offset) + 1) }])
      seen.push(`${partition}@${offset}`)
    },
  })
  await send(1)
  const first = await start(options)
  await send(0)
  await expect.poll(() => seen, LONG).toHaveLength(1)
  await first.disconnect()
  await send(1)
  await start(options)
  await send(1)
  await expect.poll(() => seen, LONG).toContain('1@2')
  await expect.poll(() => seen.toSorted(), LONG).toEqual(expected)
})

test('without autoCommit, the restart after a crash does not skip the first message', async () => {
  const { start, send } = await setUp(1)
  const seen: string[] = []
  let isDown = true
  await send(0)
  const consumer = await start(() => ({
    autoCommit: false,
    async eachMessage({ message }) {
      if (isDown) throw new Error('the database is down')
      seen.push(message.offset)
    },
  }))
  consumer.on(consumer.events.CRASH, () => (isDown = false))
  const rejoined = new Promise((resolve) => consumer.on(consumer.events.GROUP_JOIN, resolve))
  await send(0)
  await rejoined
  await send(0)
  await expect.poll(() => seen, LONG).toContain('2')
  expect(seen).toEqual(['1', '2'])
})

test('a group whose topic is recreated reads the new topic from its start', async () => {
  const { cluster, start, send } = await setUp(1)
  const seen: string[] = []
  const consumer = await start(() => ({ eachMessage: async ({ message }) => void seen.push(message.offset) }))
  await send(0, 0, 0)
  await cluster.caughtUp('billing')
  consumer.pause([{ topic: 'orders' }])
  await cluster.client.admin.deleteTopic('orders')
  await cluster.client.admin.createTopic({ name: 'orders', partitions: 1 })
  await send(0)
  consumer.resume([{ topic: 'orders' }])
  await expect.poll(() => seen, LONG).toEqual(['0', '1', '2', '0'])
})

test('a crash at the first message does not skip it', async () => {
  const { start, send } = await setUp(1)
  const first = await start(() => ({ eachMessage: () => Promise.reject(new TypeError('a bug')) }))
  expect(first.health?.()).toMatchObject({ live: true })
  await send(0)
  await expect
    .poll(() => first.health?.(), LONG)
    .toMatchObject({ live: false, reason: 'group billing: crashed: a bug' })
  const offsets: string[] = []
  await start(() => ({ eachMessage: async ({ message }) => void offsets.push(message.offset) }))
  await expect.poll(() => offsets, LONG).toEqual(['0'])
})

test.each(['0', '-2'])('the next owner gets a message after a seek to %s during a rebalance', async (offset) => {
  const { start, send } = await setUp(2)
  const stored = new Set<number>()
  let calls = 0
  const options = (consumer: Consumer): ConsumerRunConfig => ({
    partitionsConsumedConcurrently: 2,
    async eachMessage({ topic, partition, heartbeat }: EachMessagePayload) {
      if (++calls > 2) {
        stored.add(partition)
        return
      }
      await expect.poll(() => heartbeat().catch(() => 'rebalancing'), LONG).toBe('rebalancing')
      consumer.seek({ topic, partition, offset })
    },
  })
  await start(options)
  await send(0, 1)
  await expect.poll(() => calls, LONG).toBe(2)
  await start(options)
  await expect.poll(() => stored.size, LONG).toBe(2)
})

test('a throttle time above requestTimeout does not double a message', async () => {
  const { cluster, kafka } = await setUp(1, { requestTimeout: 3_000 })
  await cluster.client.admin.quotas.alter([{ entity: { clientId: 'kafkajs' }, quotas: { producer_byte_rate: 1_000 } }])
  const producer = kafka.producer({ retry: { retries: 0 } })
  await producer.connect()
  await producer.send({ topic: 'orders', messages: [{ key: 'burst', value: 'x'.repeat(15_000) }] })
  await producer.send({ topic: 'orders', messages: [{ key: 'next', value: '' }] })
  expect(producer.health?.()).toMatchObject({ ready: true, live: true })
  await producer.disconnect()
  expect((await cluster.records('orders')).map(({ key }) => key)).toEqual(['burst', 'next'])
})
