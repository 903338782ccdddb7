import { aclsFor, createClient, text } from '@millrace/client'
import { Kafka, logLevel } from 'kafkajs'
import { setTimeout as sleep } from 'node:timers/promises'
import { describe, expect, it } from 'vitest'
import { signIamToken } from '../src/imitation/iam-tokens.ts'
import { createTestCluster } from '../src/index.ts'

const topics = { orders: { partitions: 8 } }
const order = { topic: 'orders', value: 'x' }

describe.each(['event-hubs', 'msk-iam', 'kafka-2.8'] as const)('an imitation of %s', (imitate) => {
  it('serves a producer, a group and the admin API with their defaults', async () => {
    await using cluster = await createTestCluster({ imitate, topics })
    const { client } = cluster
    const records = Array.from({ length: 4_000 }, (_, at) => ({ ...order, key: `${at}`, value: 'x'.repeat(1_000) }))
    const producer = client.producer()
    // Send in two calls. By the second call, the producer has adapted its request size to this broker.
    for (const part of [records.slice(0, 1_500), records.slice(1_500)]) await producer.sendAll(part)
    const keys: unknown[] = []
    const consumer = client.consumer({ group: 'billing', topics: ['orders'], from: 'earliest', key: text })
    for await (const { key } of consumer) if (keys.push(key) === records.length) break
    await consumer.close()
    expect(new Set(keys).size).toBe(records.length)

    const { admin } = client
    expect(await admin.describeCluster()).toMatchObject({
      clusterId: expect.stringMatching(/./) as string,
      brokers: [{ id: 1 }],
    })
    expect(await admin.groups.list({ states: ['Empty'] })).toMatchObject([{ groupId: 'billing' }])
    const [configs] = await admin.configs.describe([{ type: 'topic', name: 'orders' }])
    expect(configs?.map(({ name }) => name)).toContain('retention.ms')
    await admin.deleteTopic('orders')
  })
})

describe('an imitation of Event Hubs', () => {
  const options = {
    imitate: 'event-hubs',
    topics: { orders: { configs: { 'max.message.bytes': '5000000' } } },
  } as const
  const large = { ...order, value: 'x'.repeat(1_046_528) }

  it('closes the connection at a large request, which maxRequestBytes prevents', async () => {
    await using cluster = await createTestCluster(options)
    await expect(cluster.client.producer({ deliveryTimeoutMs: 500 }).send(large)).rejects.toMatchObject({
      name: 'TimeoutError',
    })
    const producer = cluster.client.producer({ maxRequestBytes: 1_046_528 })
    await producer.send(order)
    expect(await Promise.allSettled([order, large, order].map((record) => producer.send(record)))).toMatchObject([
      { value: { offset: 1 } },
      { reason: { codeName: 'MESSAGE_TOO_LARGE', maybeWritten: false } },
      { value: { offset: 2 } },
    ])
  })

  it('refuses an API that it lacks', async () => {
    await using cluster = await createTestCluster(options)
    await expect(cluster.client.admin.alterTopicConfigs('orders', { 'retention.ms': '1' })).rejects.toMatchObject({
      codeName: 'UNSUPPORTED_VERSION',
    })
  })

  it('has no transactions', async () => {
    await using cluster = await createTestCluster(options)
    const producer = cluster.client.producer({ transactionalId: 'billing' })
    await expect(producer.transaction((transaction) => transaction.send(order))).rejects.toMatchObject({
      codeName: 'UNSUPPORTED_VERSION',
    })
  })

  it('serves kafkajs', async () => {
    await using cluster = await createTestCluster({ ...options, secured: false })
    const producer = new Kafka({ brokers: cluster.bootstrap, logLevel: logLevel.NOTHING }).producer()
    await producer.connect()
    await producer.send({ topic: 'orders', messages: [{ value: 'x' }] })
    await producer.disconnect()
    expect(await cluster.records('orders')).toHaveLength(1)
  })
})

describe('an imitation of MSK with IAM', () => {
  const options = { imitate: 'msk-iam', topics: { orders: {} }, users: { billing: 'secret' } } as const

  it('rejects re-authentications, which a producer and a group survive without losses or duplicates', async () => {
    await using cluster = await createTestCluster({ ...options, properties: { 'connections.max.reauth.ms': '700' } })
    const { client } = cluster
    const read: unknown[] = []
    const consumer = client.consumer({ group: 'billing', topics: ['orders'], from: 'earliest', value: text })
    const running = consumer.run(({ value }) => void read.push(value))
    const producer = client.producer()
    const sent: string[] = []
    while (client.metrics().produceRetries < 3) {
      sent.push(`${sent.length}`)
      await producer.send({ ...order, value: `${sent.length - 1}` })
      await sleep(50)
    }
    await expect.poll(() => read, { timeout: 20_000 }).toEqual(sent)
    await consumer.close()
    await running
  })

  it('requires a permission for idempotent writes, which the error names', async () => {
    const acls = aclsFor({ kind: 'producer', user: 'billing', topics: ['orders'] })
    await using cluster = await createTestCluster({ ...options, acls })
    await using client = createClient(cluster.login('billing').connection)
    await expect(client.producer().send(order)).rejects.toThrow('kafka-cluster:WriteDataIdempotently')
    expect(await client.producer({ idempotent: false }).send(order)).toMatchObject({ offset: 0 })
  })

  it('rejects a wrong signature, and PLAIN', async () => {
    await using cluster = await createTestCluster(options)
    await using wrong = createClient({
      ...cluster.connection,
      sasl: { mechanism: 'OAUTHBEARER', token: () => signIamToken('billing', 'wrong') },
    })
    await expect(wrong.admin.listTopics()).rejects.toThrow('Access denied')
    await using plain = createClient({
      ...cluster.connection,
      sasl: { mechanism: 'PLAIN', username: 'billing', password: 'secret' },
    })
    await expect(plain.admin.listTopics()).rejects.toThrow('enabled mechanisms: OAUTHBEARER, SCRAM-SHA-512')
  })
})
