// Tests transactions while nodes are killed.
import { expect, test } from 'vitest'
import { createTestCluster, type TestCluster } from '../src/index.ts'
import { retryingKafka } from './retrying-kafka.ts'
import { FEW_PARTITIONS } from './quick-groups.ts'

const OPTIONS = { nodes: 3, properties: FEW_PARTITIONS }

async function committedValues({ client }: TestCluster, topic: string): Promise<string[]> {
  const values: string[] = []
  for await (const { value } of client.consumer({ assign: [{ topic }], until: 'end', committedOnly: true }))
    values.push(Buffer.from(value ?? []).toString())
  return values
}

test('transactions are complete or invisible, whichever broker dies', async () => {
  await using cluster = await createTestCluster(OPTIONS)
  await cluster.client.admin.createTopic({ name: 'left', partitions: 1 })
  await cluster.client.admin.createTopic({ name: 'right', partitions: 1 })
  const kafka = retryingKafka(cluster)
  const producer = kafka.producer({ transactionalId: 'copy', idempotent: true, maxInFlightRequests: 1 })
  await producer.connect()
  const acknowledged: string[] = []
  for (let number = 0; number < 30; number++) {
    // Every tenth transaction kills a node: 1, 2, then 3.
    const victim = number % 10 === 0 ? number / 10 + 1 : 0
    const transaction = await producer.transaction()
    const messages = [{ value: `${number}` }]
    await transaction.send({ topic: 'left', messages })
    if (victim > 0) cluster.kill(victim)
    await transaction.send({ topic: 'right', messages })
    await transaction.commit()
    acknowledged.push(`${number}`)
    if (victim > 0) await cluster.start(victim)
  }
  await producer.disconnect()
  await expect.poll(() => committedValues(cluster, 'left')).toEqual(acknowledged)
  await expect.poll(() => committedValues(cluster, 'right')).toEqual(acknowledged)
})

test('a transaction whose producer is gone ends after its timeout', async () => {
  const properties = { ...FEW_PARTITIONS, 'transaction.abort.timed.out.transaction.cleanup.interval.ms': '200' }
  await using cluster = await createTestCluster({ nodes: 3, properties })
  await cluster.client.admin.createTopic({ name: 'orders', partitions: 1 })
  const kafka = retryingKafka(cluster)
  const producer = kafka.producer({ transactionalId: 'gone', transactionTimeout: 1_000, maxInFlightRequests: 1 })
  await producer.connect()
  const transaction = await producer.transaction()
  await transaction.send({ topic: 'orders', messages: [{ value: 'lost' }] })
  await producer.disconnect()
  await cluster.client.producer().send({ topic: 'orders', value: 'plain' })
  await expect.poll(() => committedValues(cluster, 'orders')).toEqual(['plain'])
})

test('a transaction ends although one of its topics was deleted', async () => {
  await using cluster = await createTestCluster(OPTIONS)
  for (const name of ['gone', 'stays']) await cluster.client.admin.createTopic({ name, partitions: 1 })
  const kafka = retryingKafka(cluster)
  const producer = kafka.producer({ transactionalId: 'copy', idempotent: true, maxInFlightRequests: 1 })
  await producer.connect()
  const transaction = await producer.transaction()
  for (const topic of ['gone', 'stays']) await transaction.send({ topic, messages: [{ value: 'x' }] })
  await cluster.client.admin.deleteTopic('gone')
  await transaction.commit()
  await expect.poll(() => committedValues(cluster, 'stays')).toEqual(['x'])
  const next = await producer.transaction()
  await next.send({ topic: 'stays', messages: [{ value: 'y' }] })
  await next.commit()
  await producer.disconnect()
  await expect.poll(() => committedValues(cluster, 'stays')).toEqual(['x', 'y'])
})
