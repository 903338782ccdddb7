import { setImmediate } from 'node:timers/promises'
import { createTestCluster, type TestCluster } from '@millrace/testing'
import original from 'kafkajs'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { Kafka, logLevel, Partitioners, type Producer, type ProducerConfig, type RecordMetadata } from '../src/index.ts'

let cluster: TestCluster

beforeAll(async () => {
  cluster = await createTestCluster({
    secured: false,
    timeoutMs: 60_000,
    properties: { 'auto.create.topics.enable': 'true' },
    topics: {
      three: { partitions: 3 },
      stamped: { configs: { 'message.timestamp.type': 'LogAppendTime' } },
      batched: {},
      small: { configs: { 'max.message.bytes': '200' } },
    },
  })
})
afterAll(() => cluster.close())

async function connect(config?: ProducerConfig): Promise<Producer> {
  const producer = new Kafka({ brokers: [...cluster.bootstrap], logLevel: logLevel.NOTHING }).producer(config)
  onTestFinished(() => producer.disconnect())
  await producer.connect()
  return producer
}

const one = (topic: string, value: string) => ({ topic, messages: [{ value }] })
const values = async (topic: string, count: number) =>
  (await cluster.records(topic, { count })).map(({ value }) => value)

describe('a producer', () => {
  it('reports the first offset in each partition', async () => {
    const producer = await connect()
    const messages = [2, 0, 2].map((partition) => ({ partition, value: 'x' }))
    await producer.send({ topic: 'three', messages })
    const common = { topicName: 'three', errorCode: 0, logAppendTime: '-1', logStartOffset: '0' }
    expect(await producer.sendBatch({ topicMessages: [{ topic: 'three', messages }, one('stamped', 'x')] })).toEqual([
      { ...common, partition: 0, baseOffset: '1' },
      { ...common, partition: 2, baseOffset: '2' },
      {
        ...common,
        topicName: 'stamped',
        partition: 0,
        baseOffset: '0',
        logAppendTime: expect.stringMatching(/^\d{13}$/),
      },
    ])
  })

  it('sends concurrent calls in one request', async () => {
    const producer = await connect()
    const requests: string[] = []
    producer.on(producer.events.REQUEST, ({ payload }) => requests.push(payload.apiName))
    const sent = await Promise.all(Array.from({ length: 200 }, () => producer.send(one('batched', 'x'))))
    expect(sent.map(([result]) => Number(result?.baseOffset))).toEqual([...sent.keys()])
    expect(requests.filter((name) => name === 'Produce')).toHaveLength(1)
  })

  it('keeps the order across acks and codecs in a new topic, and disconnects after the last send', async () => {
    const producer = await connect()
    const expected = Array.from({ length: 15 }, (_, at) => `${at}`)
    const sent = expected.map((value, at) =>
      producer.send({ ...one('mixed', value), acks: (at % 3) - 1, compression: at % 5 }),
    )
    await Promise.all([...sent, producer.disconnect()])
    expect(await values('mixed', 15)).toEqual(expected)
    await expect(producer.send(one('mixed', 'late'))).rejects.toThrow('The producer is disconnected')
  })

  it('lets the application reuse a message while the first send waits for metadata', async () => {
    const producer = await connect()
    const message = { value: '' }
    const sends = ['a', 'b'].map((value) => {
      message.value = value
      return producer.send({ topic: 'reused', messages: [message] })
    })
    await Promise.all(sends)
    expect(await values('reused', 2)).toEqual(['a', 'b'])
  })

  it('writes nothing of a call with an invalid message or option', async () => {
    const producer = await connect()
    await expect(producer.send({ topic: 'valid', messages: [{ value: 'a' }, { value: 1 as never }] })).rejects.toThrow(
      'The value',
    )
    await expect(producer.send({ ...one('valid', 'a'), compression: 7 })).rejects.toThrow('option compression')
    await expect(producer.send({ ...one('valid', 'a'), acks: 2 })).rejects.toThrow('option acks')
    await producer.send(one('valid', 'b'))
    expect(await values('valid', 1)).toEqual(['b'])
  })

  it('settles a send of one message as it does a batch of that message', async () => {
    const producer = await connect()
    // Only a topic with cached metadata takes the fast path.
    for (const topic of ['single', 'small']) await producer.native?.().metadata(topic, { create: true })
    const outcome = (sending: Promise<RecordMetadata[]>): Promise<unknown> =>
      sending.then(
        (sent) => sent.map((metadata) => ({ ...metadata, baseOffset: typeof metadata.baseOffset })),
        (error: Error) => [error.name, error.message, Object.entries(error)],
      )
    for (const record of [
      one('single', 'x'),
      one('small', 'x'.repeat(500)),
      one('single', 1 as never),
      one('single', undefined as never),
    ])
      expect(await outcome(producer.send(record))).toEqual(
        await outcome(producer.sendBatch({ topicMessages: [record] })),
      )
  })

  it('forwards a consumed message that has no timestamp', async () => {
    const producer = await connect()
    expect(await producer.send({ topic: 'stamped', messages: [{ value: 'a', timestamp: '-1' }] })).toHaveLength(1)
  })

  it('stays disconnected if disconnect was the last call', async () => {
    const producer = await connect()
    await Promise.allSettled([producer.disconnect(), producer.connect(), producer.disconnect()])
    await expect(producer.send(one('stamped', 'late'))).rejects.toThrow('The producer is disconnected')
  })

  it.each(['DefaultPartitioner', 'LegacyPartitioner'] as const)('maps keys like the %s of kafkajs', (name) => {
    const partitionMetadata = Array.from({ length: 31 }, (_, partitionId) => ({
      partitionId,
      partitionErrorCode: 0,
      leader: 1,
      replicas: [],
      isr: [],
    }))
    const inputs = Array.from({ length: 60 }, (_, at) => ({
      topic: 't',
      partitionMetadata,
      message: { key: `é${at}`.repeat(at), value: null },
    }))
    expect(inputs.map(Partitioners[name]())).toEqual(inputs.map(original.Partitioners[name]()))
  })
})

describe('a transaction', () => {
  it('commits unawaited sends and the latest offsets, or nothing', async () => {
    const producer = await connect({ transactionalId: 'commit' })
    const committed = await producer.transaction()
    await expect(producer.transaction()).rejects.toThrow('already an ongoing transaction')
    for (const offset of ['1', '2'])
      await committed.sendOffsets({
        consumerGroupId: 'billing',
        topics: [{ topic: 'three', partitions: [{ partition: 0, offset }] }],
      })
    await Promise.all([committed.send(one('atomic', 'committed')), committed.commit()])
    await expect(committed.abort()).rejects.toThrow('once ended')
    const aborted = await producer.transaction()
    await aborted.send(one('atomic', 'aborted'))
    await aborted.abort()
    await producer.send(one('atomic', 'outside'))
    expect(await values('atomic', 2)).toEqual(['committed', 'outside'])
    expect(await cluster.client.admin.groups.offsets('billing')).toMatchObject([{ offset: 2 }])
  })

  it('cannot be committed after a rejected message, and the next one can', async () => {
    const producer = await connect({ transactionalId: 'rejected' })
    const failed = await producer.transaction()
    await failed.send(one('small', 'a'))
    await expect(failed.send(one('small', 'x'.repeat(500)))).rejects.toMatchObject({ type: 'MESSAGE_TOO_LARGE' })
    await expect(failed.commit()).rejects.toMatchObject({ name: 'KafkaJSProtocolError' })
    // `abort` must reject too. Otherwise a handler that catches the error and calls `abort` without rethrowing would
    // appear to have succeeded.
    await expect(failed.abort()).rejects.toMatchObject({ type: 'MESSAGE_TOO_LARGE' })
    const next = await producer.transaction()
    await Promise.all([next.send(one('small', 'b')), next.commit(), producer.disconnect()])
    expect(await values('small', 1)).toEqual(['b'])
  })

  it('does not begin during a disconnect, which would wait for its end', async () => {
    const producer = await connect({ transactionalId: 'late' })
    const beginning = producer.transaction()
    await setImmediate()
    await Promise.all([expect(beginning).rejects.toThrow('disconnecting'), producer.disconnect()])
  })

  it.each(['commit', 'abort'] as const)('reports in %s that a newer producer has fenced it', async (end) => {
    const old = await (await connect({ transactionalId: 'fenced' })).transaction()
    await old.send(one('fenced', 'a'))
    await (await connect({ transactionalId: 'fenced' })).transaction()
    await expect(old[end]()).rejects.toMatchObject({ type: 'INVALID_PRODUCER_EPOCH', retriable: false })
  })
})
