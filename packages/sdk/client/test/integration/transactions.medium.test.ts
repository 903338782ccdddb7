// Tests what `read_committed` consumers see of kafkajs's transactions, which use the old transaction protocol.
import type { Producer } from 'kafkajs'
import { afterAll, describe, expect, test } from 'vitest'
import { connectTarget } from './target.ts'
import { retryingKafka } from '../../../../node/testing/test/retrying-kafka.ts'

const { connection, client, newName, newTopic } = await connectTarget()
const kafka = retryingKafka({ ...connection, connection })
const producers: Producer[] = []

afterAll(() => Promise.all(producers.map((producer) => producer.disconnect())))

async function transactionalProducer(transactionalId = newName()): Promise<Producer> {
  const producer = kafka.producer({ transactionalId, idempotent: true, maxInFlightRequests: 1 })
  producers.push(producer)
  await producer.connect()
  return producer
}

async function read(topic: string, committedOnly = true): Promise<string[]> {
  const values: string[] = []
  for await (const { value } of client.consumer({ assign: [{ topic }], until: 'end', committedOnly }))
    values.push(Buffer.from(value ?? []).toString())
  return values.toSorted()
}

describe('a transaction', () => {
  test('becomes visible in all of its partitions when it is committed, and never when it is aborted', async () => {
    const [orders, invoices] = [await newTopic(3), await newTopic(1)]
    const producer = await transactionalProducer()
    for (const outcome of ['aborted', 'committed']) {
      const transaction = await producer.transaction()
      const messages = [0, 1, 2].map((partition) => ({ partition, value: `${outcome} ${partition}` }))
      await transaction.send({ topic: orders, messages })
      await transaction.send({ topic: invoices, messages: [{ value: outcome }] })
      expect(await read(orders)).toEqual([])
      await (outcome === 'aborted' ? transaction.abort() : transaction.commit())
    }
    await expect.poll(() => read(orders)).toEqual(['committed 0', 'committed 1', 'committed 2'])
    await expect.poll(() => read(invoices)).toEqual(['committed'])
    expect(await read(invoices, false)).toEqual(['aborted', 'committed'])
  })

  test('holds back the committed records behind it until it ends', async () => {
    const topic = await newTopic(1)
    const transaction = await (await transactionalProducer()).transaction()
    await transaction.send({ topic, messages: [{ value: 'open' }] })
    await client.producer().send({ topic, value: 'plain' })
    expect(await read(topic)).toEqual([])
    expect(await read(topic, false)).toEqual(['open', 'plain'])
    await transaction.abort()
    await expect.poll(() => read(topic)).toEqual(['plain'])
  })

  test('is aborted when another producer takes over its transactional id', async () => {
    const topic = await newTopic(1)
    const transactionalId = newName()
    const old = await (await transactionalProducer(transactionalId)).transaction()
    await old.send({ topic, messages: [{ value: 'old' }] })
    const young = await (await transactionalProducer(transactionalId)).transaction()
    await young.send({ topic, messages: [{ value: 'young' }] })
    await expect(old.commit()).rejects.toThrow('newer producer with the same transactionalId')
    await young.commit()
    await expect.poll(() => read(topic)).toEqual(['young'])
  })

  test('commits the offsets of a group together with its records, or neither', async () => {
    const topic = await newTopic(1)
    const group = newName()
    // Make the broker create `__consumer_offsets` first, because KafkaJS gives up instead of waiting for that topic.
    await client.admin.groups.alterOffsets(group, [{ topic, partition: 0, offset: 1 }])
    const committed = async (): Promise<number | undefined> => (await client.admin.groups.offsets(group))[0]?.offset
    for (const [offset, commit] of [
      ['5', false],
      ['7', true],
    ] as const) {
      // Use a new transactional ID each time. Kafka rejects offsets while the previous transaction is completing, and
      // kafkajs does not retry.
      const transaction = await (await transactionalProducer()).transaction()
      await transaction.sendOffsets({
        consumerGroupId: group,
        topics: [{ topic, partitions: [{ partition: 0, offset }] }],
      })
      await (commit ? transaction.commit() : transaction.abort())
    }
    await expect.poll(committed).toBe(7)
  })
})
