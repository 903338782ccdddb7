// The defaults with which KafkaJS loses or repeats messages, and this package does not. The manual lists them.
import { createTestCluster } from '@millrace/testing'
import type { Consumer, ConsumerRunConfig, ProducerConfig } from 'kafkajs'
import { afterAll, describe, expect, onTestFinished, test } from 'vitest'
import { createKafka, GROUP_TIMES, LIBRARIES } from './libraries.ts'

const LONG = { timeout: 30_000 }
const properties = { 'offsets.topic.num.partitions': '1', 'group.initial.rebalance.delay.ms': '0' }
const cluster = await createTestCluster({ properties, secured: false, timeoutMs: 30_000 })
const { admin } = cluster.client
afterAll(() => cluster.close())

describe.each(['kafkajs', 'facade'] as const)('%s', (library) => {
  const kafka = createKafka(LIBRARIES[library], cluster, { clientId: library })
  let topics = 0

  async function createTopic(...values: string[]): Promise<string> {
    const name = `${library}-${topics++}`
    await admin.createTopic({ name, partitions: 1 })
    for (const value of values) await cluster.send(name, [{ value }])
    return name
  }

  /** Reads a topic until a message that is written after the start arrives, and returns the earlier messages. */
  async function read(topic: string, config: ConsumerRunConfig = {}): Promise<string[]> {
    const consumer: Consumer = kafka.consumer({ ...GROUP_TIMES, groupId: topic })
    onTestFinished(() => consumer.disconnect())
    const seen: string[] = []
    await consumer.subscribe({ topic })
    await consumer.run({ ...config, eachMessage: async ({ message }) => void seen.push(String(message.value)) })
    const last = `last of ${String(await admin.partitionOffsets([{ topic, partition: 0 }], 'latest'))}`
    await expect.poll(() => cluster.send(topic, [{ value: last }]).then(() => seen), LONG).toContain(last)
    await consumer.disconnect()
    return seen.filter((value) => !value.startsWith('last'))
  }

  test.each([
    ['below the start of the log', 1, { kafkajs: [], facade: ['c', 'd'] }],
    ['beyond the end of the log', 1_000, { kafkajs: [], facade: [] }],
  ])('continues after a committed offset %s', async (_, offset, expected) => {
    const topic = await createTopic('a', 'b', 'c', 'd')
    await admin.groups.alterOffsets(topic, [{ topic, partition: 0, offset }])
    await admin.deleteRecords(topic, 0, 2)
    expect(await read(topic)).toEqual(expected[library])
  })

  test.each([
    [{}, { kafkajs: [], facade: ['meanwhile'] }],
    [{ commitStart: false }, { kafkajs: [], facade: [] }],
  ])('restarts before its first manual commit, with %j', async (config, expected) => {
    const topic = await createTopic('old')
    await read(topic, { autoCommit: false, ...config })
    await cluster.send(topic, [{ value: 'meanwhile' }])
    expect(await read(topic, { autoCommit: false, ...config })).toEqual(expected[library])
  })

  test.each<[ProducerConfig, number, Record<typeof library, number>]>([
    [{}, -1, { kafkajs: 2, facade: 1 }],
    [{}, 1, { kafkajs: 2, facade: 2 }],
    [{ idempotent: false }, -1, { kafkajs: 2, facade: 2 }],
  ])('retries a send whose response is lost, with %j and acks %i', async (config, acks, expected) => {
    const topic = await createTopic()
    const producer = kafka.producer(config)
    onTestFinished(() => producer.disconnect())
    await producer.connect()
    cluster.loseResponse('Produce', { clientId: library })
    await producer.send({ topic, acks, messages: [{ value: 'pay 10' }] })
    expect(await cluster.records(topic)).toHaveLength(expected[library])
  })
})
