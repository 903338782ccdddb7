import { expect, test } from 'vitest'
import { createTestCluster } from '../src/index.ts'
import { retryingKafka } from './retrying-kafka.ts'

const TOPIC = 'orders'

test('an idempotent kafkajs producer continues in a recreated topic, and loses nothing', async () => {
  await using cluster = await createTestCluster({ nodes: 1 })
  const { client } = cluster
  await client.admin.createTopic({ name: TOPIC, partitions: 3 })
  const producer = retryingKafka(cluster).producer({ idempotent: true, maxInFlightRequests: 1 })
  await producer.connect()
  const send = (...values: string[]) => producer.send({ topic: TOPIC, messages: values.map((value) => ({ value })) })
  await send('x', 'y', 'z')
  await client.admin.deleteTopic(TOPIC)
  await client.admin.createTopic({ name: TOPIC, partitions: 3 })
  for (const partition of [0, 1, 2]) await client.producer().send({ topic: TOPIC, partition, value: '' })
  await send('a', 'b')
  await send('c', 'd')
  await send('e', 'f')
  await producer.disconnect()
  const found: string[] = []
  for await (const { value } of client.consumer({ assign: [{ topic: TOPIC }], until: 'end' }))
    found.push(Buffer.from(value ?? []).toString())
  expect(found.toSorted().join('')).toBe('abcdef')
})
