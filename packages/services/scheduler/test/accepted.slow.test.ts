// Every accepted record must be delivered, so undeliverable records must be rejected when they are sent.
import { randomBytes } from 'node:crypto'
import { createTestCluster } from '@millrace/testing'
import { afterAll, expect, test } from 'vitest'
import { release, ScheduleReader } from '../src/index.ts'

const cluster = await createTestCluster({ timeoutMs: 30_000, properties: { 'transaction.max.timeout.ms': '9000' } })
afterAll(() => cluster.close())
const { client } = cluster

const block = randomBytes(45_000).toString('base64')
const SMALL = { 'max.message.bytes': '100000' }
let count = 0

async function schedule(configs: Record<string, string>, fields: object): Promise<string> {
  const topic = `topic-${++count}`
  await client.admin.createTopic({ name: topic, configs })
  await client.producer({ compression: 'zstd' }).send({ topic, value: 'due', deliverAfter: '1h', ...fields })
  return topic
}

test.each([
  ['has no key', { 'cleanup.policy': 'compact' }, {}],
  ['message.timestamp.before.max.ms', { 'message.timestamp.before.max.ms': '600000' }, { timestamp: Date.now() }],
  ['message.timestamp.after.max.ms', { 'message.timestamp.after.max.ms': '600000' }, { timestamp: Date.now() + 1e9 }],
  ['compression.type', { ...SMALL, 'compression.type': 'uncompressed' }, { value: block.repeat(5) }],
  ['compression.type', { ...SMALL, 'compression.type': 'gzip' }, { value: block.repeat(5) }],
  [
    'max.decompressed.message.bytes',
    { ...SMALL, 'max.decompressed.message.bytes': '200000' },
    { value: block.repeat(5) },
  ],
])('the send is refused with "%s" for a target with %j', async (message, configs, fields) => {
  await expect(schedule(configs, fields)).rejects.toThrow(message)
})

test('a record that fits only with zstd is delivered, and so is one for a topic with a codec of its own', async () => {
  const topics = [await schedule(SMALL, { value: block.repeat(5) }), await schedule({ 'compression.type': 'lz4' }, {})]
  await cluster.advance('1h')
  for (const topic of topics) expect(await cluster.records(topic, { count: 1 })).toHaveLength(1)
})

test('a record can be released although transactions are limited to a few seconds', async () => {
  const topic = await schedule({}, { scheduleId: 'a', deliverAfter: '1d' })
  using reader = await ScheduleReader.open(client, topic, { timeoutMs: 30_000 })
  for await (const { outcome } of release(client, reader, ['a'])) expect(outcome).toBe('released')
  expect(await cluster.records(topic, { count: 1 })).toHaveLength(1)
})

test('groups whose names differ only in "." and "_" each get their own retries', async () => {
  await client.admin.createTopic({ name: 'jobs' })
  await client.producer().send({ topic: 'jobs', value: 'job' })
  const retried: string[] = []
  for (const group of ['mail.eu', 'mail_eu']) {
    await using consumer = client.consumer({ group, topics: ['jobs'], from: 'earliest' })
    void consumer.run({ retry: { delays: [1] } }, (_, { attempt }) => {
      if (attempt === 1) throw new Error('down')
      retried.push(group)
    })
    await expect.poll(() => retried, { timeout: 30_000 }).toContain(group)
  }
  expect(retried).toEqual(['mail.eu', 'mail_eu'])
})

test('a replica that is being added neither stops the delivery nor counts for a new companion', async () => {
  await using three = await createTestCluster({ nodes: 3, timeoutMs: 60_000 })
  const { admin } = three.client
  await admin.createTopic({ name: 'mail', assignments: [[1]], configs: { 'min.insync.replicas': '2' } })
  await three.stop(3)
  await admin.reassign('mail', [{ partition: 0, replicas: [1, 3] }])
  await three.client.producer().send({ topic: 'mail', value: 'due', deliverAfter: 0 })
  expect(await three.records('mail', { count: 1 })).toHaveLength(1)
  expect(await admin.reassignments('mail')).toHaveLength(1)
  expect((await admin.describeTopic('__scheduled.mail')).partitions[0]?.replicas).toHaveLength(1)
})
