import { type ConsumedRecord, json, partitionOfKey } from '@millrace/client'
import { createTestCluster, type TestCluster } from '@millrace/testing'
import { afterAll, beforeAll, expect, test } from 'vitest'

let cluster: TestCluster
beforeAll(async () => void (cluster = await createTestCluster({ timeoutMs: 30_000 })))
afterAll(() => cluster.close())

let topics = 0
async function newTopic(partitions = 1, configs: Record<string, string> = {}) {
  const name = `topic-${++topics}`
  await cluster.client.admin.createTopic({ name, partitions, configs })
  return name
}
const values = async (topic: string, count = 0) => (await cluster.records(topic, { count })).map(({ value }) => value)
const headers = (record?: ConsumedRecord<unknown, unknown>) =>
  record?.headers.map(({ key, value }) => [key, value === null ? null : Buffer.from(value).toString()])

test('a record arrives when it is due, with its key, value and headers, and the time of the delivery', async () => {
  const topic = await newTopic()
  const producer = cluster.client.producer({ value: json<{ order: number }>() })
  const own = [
    { key: 'a', value: '1' },
    { key: 'a', value: null },
  ]
  await producer.send({ topic, key: 'ada', value: { order: 7 }, headers: own, deliverAfter: '30m' })
  await cluster.advance('29m')
  expect(await values(topic)).toEqual([])
  await cluster.advance('1m')
  const [record, ...others] = await cluster.records(topic, { count: 1 })
  expect(record).toMatchObject({ key: 'ada', value: '{"order":7}' })
  expect(headers(record)).toEqual([
    ['a', '1'],
    ['a', null],
  ])
  expect(cluster.now() - (record?.timestamp ?? 0)).toBeLessThan(60_000)
  expect(others).toEqual([])
})

test('a later record with the same ID replaces it, and cancel removes it', async () => {
  const topic = await newTopic()
  const producer = cluster.client.producer()
  await Promise.all([
    producer.send({ topic, value: 'first', scheduleId: 'a', deliverAfter: '1m' }),
    producer.send({ topic, value: 'second', scheduleId: 'a', deliverAt: new Date(cluster.now() + 600_000) }),
    producer.send({ topic, value: 'cancelled', scheduleId: 'b', deliverAfter: '1m' }),
    producer.cancel({ topic, scheduleId: 'b' }),
    producer.cancel({ topic, scheduleId: 'unknown' }),
  ])
  await cluster.advance('5m')
  expect(await values(topic)).toEqual([])
  await cluster.advance('5m')
  expect(await values(topic, 1)).toEqual(['second'])
})

test('only committed transactions schedule and cancel', async () => {
  const topic = await newTopic()
  const producer = cluster.client.producer({ transactionalId: topic })
  await producer.transaction(async (tx) => {
    await tx.sendAll(['kept', 'cancelled'].map((value) => ({ topic, value, scheduleId: value, deliverAfter: '1m' })))
  })
  const aborted = producer.transaction(async (tx) => {
    await tx.send({ topic, value: 'aborted', deliverAfter: '1m' })
    await tx.cancel({ topic, scheduleId: 'kept' })
    throw new Error('abort')
  })
  await expect(aborted).rejects.toThrow('abort')
  await producer.transaction((tx) => tx.cancel({ topic, scheduleId: 'cancelled' }))
  await cluster.advance('1m')
  expect(await values(topic, 1)).toEqual(['kept'])
})

test('records with one key and due time keep their order, across transactions', async () => {
  const topic = await newTopic(3)
  const sent = Array.from({ length: 1_200 }, (_, at) => String(at))
  const deliverAt = cluster.now() + 60_000
  await cluster.client.producer().sendAll(sent.map((value) => ({ topic, key: 'k', value, deliverAt })))
  await cluster.advance('1m')
  expect(await values(topic, sent.length)).toEqual(sent)
})

test('a key is hashed at the delivery with the hash of its producer, and a custom partitioner at the send', async () => {
  const topic = await newTopic(2)
  const later = { topic, key: 'customer-3', deliverAfter: '1m' } as const
  await cluster.client.producer().send({ ...later, value: 'murmur2' })
  await cluster.client.producer({ partitioner: 'crc32' }).send({ ...later, value: 'crc32' })
  await cluster.client.producer({ partitioner: (_, count) => count - 1 }).send({ ...later, value: 'custom' })
  await cluster.client.producer().send({ ...later, value: null, partition: 0, timestamp: 1_234 })
  await cluster.client.admin.createPartitions(topic, 11)
  await cluster.advance('1m')
  const records = await cluster.records(topic, { count: 4 })
  const key = Buffer.from(later.key)
  expect(Object.fromEntries(records.map(({ value, partition }) => [value, partition]))).toEqual({
    murmur2: partitionOfKey(key, 11),
    crc32: partitionOfKey(key, 11, 'crc32'),
    custom: 1,
    null: 0,
  })
  expect(records.find(({ value }) => value === null)?.timestamp).toBe(1_234)
})

test('a record that its target rejects becomes a dead letter that can be sent back, and blocks no other', async () => {
  const topic = await newTopic()
  const large = Buffer.from(crypto.getRandomValues(new Uint8Array(3_000))).toString('base64')
  await cluster.client.producer().sendAll([
    { topic, value: 'no key', deliverAfter: '1m' },
    { topic, key: 'large', value: large, deliverAfter: '1m' },
    { topic, key: 'compressible', value: 'x'.repeat(5_000), deliverAfter: '1m' },
    { topic, key: 'small', value: 'fine', deliverAfter: '1m' },
  ])
  const change = (changes: Record<string, string>) =>
    cluster.client.admin.configs.alter([{ type: 'topic', name: topic, changes }])
  await change({ 'cleanup.policy': 'compact', 'max.message.bytes': '2000' })
  await cluster.advance('1m')
  expect((await cluster.records(topic, { count: 2 })).map(({ key }) => key)).toEqual(['compressible', 'small'])
  const dead = []
  for await (const letter of cluster.client.deadLetters.read(`__undeliverable.${topic}`)) dead.push(letter)
  expect(dead.map(({ origin, message }) => [origin, message])).toEqual([
    [topic, 'the topic is compacted, and the record has no key'],
    [topic, 'the record is larger than max.message.bytes (2000)'],
  ])
  await change({ 'cleanup.policy': 'delete', 'max.message.bytes': '1000000' })
  await cluster.client.deadLetters.sendBack(`__undeliverable.${topic}`, { origin: topic })
  expect((await values(topic, 4)).slice(2)).toEqual(['no key', large])
})

test('a rejection that the settings do not predict also ends as a dead letter', async () => {
  const topic = await newTopic(1, { 'compression.type': 'uncompressed' })
  const sent = ['before', 'x'.repeat(5_000), 'after']
  await cluster.client.producer().sendAll(sent.map((value) => ({ topic, value, deliverAfter: '1m' })))
  await cluster.client.admin.configs.alter([{ type: 'topic', name: topic, changes: { 'max.message.bytes': '2000' } }])
  await cluster.advance('1m')
  expect(await values(topic, 2)).toEqual(['before', 'after'])
  expect(await values(`__undeliverable.${topic}`, 1)).toEqual([sent[1]])
})

test.each([
  [{ deliverAfter: '30 minutes' }, "deliverAfter must be milliseconds, or a duration such as '30m'"],
  [{ deliverAfter: -1 }, 'deliverAfter must be milliseconds'],
  [{ deliverAfter: '367d' }, 'the delay is 367 days, but at most 366 days are allowed'],
  [{ deliverAt: new Date(Number.NaN) }, 'deliverAt must be a valid Date'],
  [{ deliverAt: '2030-01-01' }, 'deliverAt must be a valid Date'],
  [{ deliverAt: 1_900_000_000 }, 'is before 1973; use milliseconds'],
  [{ deliverAt: 2e12, deliverAfter: '1m' }, 'exactly one of deliverAt and deliverAfter'],
  [{ scheduleId: 'a' }, 'exactly one of deliverAt and deliverAfter'],
  [{ deliverAfter: '1m', scheduleId: '' }, 'scheduleId must be a string of 1 to 255 bytes'],
  [{ deliverAfter: '1m', headers: { 'millrace-deliver-key': 'x' } }, 'are reserved'],
  [{ deliverAfter: '1m', topic: '__consumer_offsets' }, 'it is an internal topic'],
])('the client refuses %j', async (fields, message) => {
  const record = { topic: await newTopic(), value: 'x', ...fields }
  await expect(cluster.client.producer().send(record as never)).rejects.toThrow(message)
})

test('a client that writes the headers itself can schedule, and the broker refuses invalid ones', async () => {
  const topic = await newTopic()
  const producer = cluster.client.producer()
  const send = (own: Record<string, string>) =>
    producer.send({ topic: `__scheduled.${topic}`, key: 'id', value: 'raw', headers: own })
  await expect(send({})).rejects.toThrow('exactly one of the headers')
  await expect(send({ 'millrace-deliver-at': 'tomorrow' })).rejects.toThrow('must have 1 to 15 decimal digits')
  await expect(send({ 'millrace-deliver-aftr': '1' })).rejects.toThrow('header millrace-deliver-aftr is unknown')
  await expect(send({ 'millrace-deliver-after': '99999999999' })).rejects.toThrow('at most 366 days')
  await expect(send({ 'millrace-deliver-after': '1', 'millrace-deliver-partition': '1' })).rejects.toThrow(
    'no partition 1',
  )
  await send({ 'millrace-deliver-after': '60000', 'millrace-deliver-key': 'ada' })
  await cluster.advance('1m')
  expect(await cluster.records(topic, { count: 1 })).toMatchObject([{ key: 'ada', value: 'raw', headers: [] }])
})

test('scheduler.enable pauses the delivery, and scheduler.max.records bounds what waits', async () => {
  const topic = await newTopic(1, { 'scheduler.max.records': '1' })
  const producer = cluster.client.producer()
  const enable = (value: string) =>
    cluster.client.admin.configs.alter([{ type: 'topic', name: topic, changes: { 'scheduler.enable': value } }])
  await producer.send({ topic, value: 'first', deliverAfter: '1m' })
  await cluster.advance(0)
  await expect(producer.send({ topic, value: 'second', deliverAfter: '1m' })).rejects.toThrow('scheduler.max.records')
  await enable('false')
  await cluster.advance('1m')
  expect(await values(topic)).toEqual([])
  await enable('true')
  expect(await values(topic, 1)).toEqual(['first'])
})

test('the scheduled records of a deleted topic do not reach a new one with its name', async () => {
  const topic = await newTopic()
  const { admin } = cluster.client
  const producer = cluster.client.producer()
  await producer.send({ topic, value: 'old', deliverAfter: '1m' })
  await admin.deleteTopic(topic)
  expect((await admin.listTopics()).map(({ name }) => name)).not.toContain(`__scheduled.${topic}`)
  await admin.createTopic({ name: topic })
  await producer.send({ topic, value: 'new', deliverAfter: '1m' })
  await cluster.advance('1m')
  expect(await values(topic, 1)).toEqual(['new'])
})

test('a record that is too large for its target is refused at the send', async () => {
  const topic = await newTopic(1, { 'max.message.bytes': '2000' })
  const sent = [1_000, 3_000, 1_000].map((bytes) =>
    cluster.client
      .producer()
      .send({ topic, value: 'x'.repeat(bytes), deliverAfter: '1h' })
      .then(() => 'sent', String),
  )
  expect(await Promise.all(sent)).toEqual([
    'sent',
    expect.stringContaining(`max.message.bytes of topic ${topic}`),
    'sent',
  ])
})

test('a delivery waits for the transactions that were open before it, and not for later ones', async () => {
  const topic = await newTopic()
  const schedule = `__scheduled.${topic}`
  const open = async (transactionalId: string) => {
    const [isSent, mayCommit] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    const committed = cluster.client
      .producer({ transactionalId, transactionTimeoutMs: 900_000 })
      .transaction(async (tx) => {
        await tx.send({ topic, value: 'other', deliverAfter: '1d' })
        isSent.resolve()
        await mayCommit.promise
      })
    await isSent.promise
    return () => (mayCommit.resolve(), committed)
  }
  await cluster.client.producer().send({ topic, value: 'due', deliverAfter: '10m' })
  const commitFirst = await open(`${topic}-1`)
  // Do not await `advance`, because it waits for the delivery.
  void cluster.advance('10m')
  const end = async () =>
    (await cluster.client.admin.partitionOffsets([{ topic: schedule, partition: 0 }], 'latest'))[0]
  await expect.poll(end, { timeout: 30_000, interval: 5 }).toBe(3)
  const commitSecond = await open(`${topic}-2`)
  void cluster.advance('20s')
  await commitFirst()
  expect(await values(topic, 1)).toEqual(['due'])
  await commitSecond()
})
