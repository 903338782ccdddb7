import { type Client, type ConsumedRecord } from '@millrace/client'
import { CompressionTypes } from 'kafkajs'
import { describe, expect, it } from 'vitest'
import { connectTarget } from './target.ts'
import { retryingKafka } from '../../../../node/testing/test/retrying-kafka.ts'

const { connection, client, newTopic } = await connectTarget()
const kafka = retryingKafka({ ...connection, connection })
const text = (bytes: Uint8Array | null): string | null => (bytes === null ? null : Buffer.from(bytes).toString())

async function readAll(client: Client, topic: string): Promise<ConsumedRecord[]> {
  const records: ConsumedRecord[] = []
  for await (const record of client.consumer({ assign: [{ topic }], until: 'end' })) records.push(record)
  return records
}

describe('the client against a cluster', () => {
  it.each(['none', 'gzip', 'snappy', 'lz4', 'zstd'] as const)('reads what it wrote with %s', async (compression) => {
    const topic = await newTopic(3)
    const producer = client.producer({ compression })
    await producer.sendAll(
      Array.from({ length: 3_000 }, (_, at) => ({
        topic,
        key: `k${at % 50}`,
        value: `välue ${at}`,
        headers: { h: `${at}` },
      })),
    )
    const records = await readAll(client, topic)
    expect(records).toHaveLength(3_000)
    for (let key = 0; key < 50; key++) {
      const mine = records.filter((record) => text(record.key) === `k${key}`)
      expect(new Set(mine.map(({ partition }) => partition)).size).toBe(1)
      expect(mine.map(({ value }) => text(value))).toEqual(
        Array.from({ length: 60 }, (_, at) => `välue ${at * 50 + key}`),
      )
    }
    expect(text(records[0]?.headers[0]?.value ?? null)).toMatch(/^\d+$/)
  })

  it.each(['none', 'gzip'] as const)('exchanges records with kafkajs, with %s', async (compression) => {
    const topic = await newTopic(1)
    const theirs = kafka.producer({ allowAutoTopicCreation: false })
    await theirs.connect()
    await theirs.send({
      topic,
      compression: compression === 'gzip' ? CompressionTypes.GZIP : CompressionTypes.None,
      messages: [
        { key: 'k', value: 'from kafkajs', headers: { h: 'x' } },
        { key: null, value: null },
      ],
    })
    await theirs.disconnect()
    await client.producer({ compression }).sendAll([
      { topic, key: 'k', value: 'from millrace', headers: { h: 'y' }, timestamp: 1_700_000_000_000 },
      { topic, value: null },
    ])
    expect((await readAll(client, topic)).map(({ value }) => text(value))).toEqual([
      'from kafkajs',
      null,
      'from millrace',
      null,
    ])
    const consumer = kafka.consumer({ groupId: topic, maxWaitTimeInMs: 100 })
    await consumer.connect()
    await consumer.subscribe({ topic, fromBeginning: true })
    const seen: [string | null, string | undefined][] = []
    await new Promise<void>((resolve, reject) => {
      consumer
        .run({
          eachMessage: async ({ message }) => {
            seen.push([message.value?.toString() ?? null, message.headers?.['h']?.toString()])
            if (seen.length === 4) resolve()
          },
        })
        .catch(reject)
    })
    await consumer.disconnect()
    expect(seen).toEqual([
      ['from kafkajs', 'x'],
      [null, undefined],
      ['from millrace', 'y'],
      [null, undefined],
    ])
  })

  it('skips transaction markers and aborted records', async () => {
    const topic = await newTopic(1)
    const theirs = kafka.producer({ transactionalId: topic, idempotent: true, maxInFlightRequests: 1 })
    await theirs.connect()
    for (const outcome of ['commit', 'abort', 'commit', 'abort'] as const) {
      const transaction = await theirs.transaction()
      await transaction.send({ topic, messages: [{ value: outcome }] })
      await (outcome === 'commit' ? transaction.commit() : transaction.abort())
    }
    await theirs.disconnect()
    const read = async (): Promise<object> => {
      const consumer = client.consumer({ assign: [{ topic }], until: 'end' })
      const values: (string | null)[] = []
      for await (const { value } of consumer) values.push(text(value))
      return { values, end: consumer.position[0]?.offset }
    }
    // Poll, because the producer gets its response before the markers are written.
    await expect.poll(read).toEqual({ values: ['commit', 'commit'], end: 8 })
  })

  it('splits a batch that is too large for the topic, and fails only the record that is too large itself', async () => {
    const topic = await newTopic(1, { 'max.message.bytes': '5000' })
    const producer = client.producer()
    const values = Array.from({ length: 500 }, (_, at) => (at === 250 ? 'x'.repeat(20_000) : `r${at}`))
    const outcomes = await Promise.allSettled(values.map((value) => producer.send({ topic, partition: 0, value })))
    const failed = outcomes.filter(({ status }) => status === 'rejected') as PromiseRejectedResult[]
    expect(failed.map(({ reason }) => (reason as { codeName: string }).codeName)).toEqual(['MESSAGE_TOO_LARGE'])
    const read = (await readAll(client, topic)).map(({ value }) => text(value))
    expect(read).toEqual(values.filter((value) => value.length < 100))
  })

  it('fails only the records without a key on a compacted topic', async () => {
    const topic = await newTopic(1, { 'cleanup.policy': 'compact' })
    const producer = client.producer({ lingerMs: 20 })
    const outcomes = await Promise.allSettled(
      ['a', null, 'b'].map((key) => producer.send({ topic, partition: 0, key, value: 'v' })),
    )
    expect(outcomes.map(({ status }) => status)).toEqual(['fulfilled', 'rejected', 'fulfilled'])
  })
})
