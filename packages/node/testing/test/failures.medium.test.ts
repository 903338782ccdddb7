import { createClient } from '@millrace/client'
import { Kafka, logLevel, Partitioners } from 'kafkajs'
import { expect, it } from 'vitest'
import { createTestCluster, type TestCluster } from '../src/index.ts'

const values = async (cluster: TestCluster): Promise<unknown> =>
  (await cluster.records('orders')).map(({ value }) => value)

it.each([false, true])('a rejected request has no effect, and the next one works (secured: %s)', async (secured) => {
  await using cluster = await createTestCluster({ topics: { orders: {} }, secured })
  await using client = createClient({ ...cluster.connection, clientId: 'billing' })
  const producer = client.producer()
  await producer.send({ topic: 'orders', value: 'first' })
  const fault = cluster.reject('Produce', 'MESSAGE_TOO_LARGE', { clientId: 'billing' })
  await cluster.client.producer().send({ topic: 'orders', value: 'other' })
  await expect(producer.send({ topic: 'orders', value: 'rejected' })).rejects.toMatchObject({
    codeName: 'MESSAGE_TOO_LARGE',
    maybeWritten: false,
  })
  await fault.arrived()
  await producer.send({ topic: 'orders', value: 'last' })
  expect(await values(cluster)).toEqual(['first', 'other', 'last'])
  expect(() => cluster.reject('Produce', 'TOO_LARGE' as never)).toThrow('error code')
})

it.each([
  [true, ['a']],
  [false, ['a', 'a', 'a']],
])('a request whose response is lost has been applied (idempotent: %s)', async (idempotent, expected) => {
  await using cluster = await createTestCluster({ topics: { orders: {} } })
  const fault = cluster.loseResponse('Produce', { times: 2 })
  await cluster.client.producer({ idempotent }).send({ topic: 'orders', value: 'a' })
  await fault.arrived()
  expect(await values(cluster)).toEqual(expected)
})

it.each([
  'Metadata',
  'CreateTopics',
  'FindCoordinator',
  'InitProducerId',
  'Produce',
  'TxnOffsetCommit',
  'EndTxn',
  'OffsetFetch',
  'ListOffsets',
  'Fetch',
  'DeleteTopics',
])('the client reports the error of %s', async (api) => {
  await using cluster = await createTestCluster()
  const { client } = cluster
  cluster.reject(api, 'POLICY_VIOLATION', { times: Infinity })
  const useAll = async (): Promise<void> => {
    await client.admin.createTopic({ name: 'orders', partitions: 1 })
    await client.producer({ transactionalId: 'billing' }).transaction(async (tx) => {
      await tx.send({ topic: 'orders', value: 'a' })
      tx.commitOffsets({ group: 'billing', offsets: [{ topic: 'orders', partition: 0, offset: 1 }] })
    })
    await client.admin.groups.offsets('billing')
    for await (const { offset } of client.consumer({ assign: [{ topic: 'orders', to: 1 }] })) expect(offset).toBe(0)
    await client.admin.deleteTopic('orders')
  }
  await expect(useAll()).rejects.toMatchObject({ codeName: 'POLICY_VIOLATION' })
})

it.each(['AddPartitionsToTxn', 'Produce', 'AddOffsetsToTxn', 'TxnOffsetCommit', 'EndTxn'])(
  'KafkaJS reports the error of %s',
  async (api) => {
    await using cluster = await createTestCluster({ topics: { orders: {} } })
    const kafka = new Kafka({ brokers: cluster.bootstrap, logLevel: logLevel.NOTHING })
    const producer = kafka.producer({ transactionalId: 'billing', createPartitioner: Partitioners.DefaultPartitioner })
    await producer.connect()
    cluster.reject(api, 44)
    const useAll = async (): Promise<void> => {
      const tx = await producer.transaction()
      await tx.send({ topic: 'orders', messages: [{ value: 'a' }] })
      const topics = [{ topic: 'orders', partitions: [{ partition: 0, offset: '1' }] }]
      await tx.sendOffsets({ consumerGroupId: 'billing', topics })
      await tx.commit()
    }
    await using _ = { [Symbol.asyncDispose]: () => producer.disconnect() }
    await expect(useAll()).rejects.toThrow('policy')
  },
)
