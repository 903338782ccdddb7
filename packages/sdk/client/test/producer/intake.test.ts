import { ErrorCode } from '@millrace/base'
import { MetadataApi, ProduceApi } from '@millrace/protocol'
import { describe, expect, it } from 'vitest'
import { createClientIn } from '../../src/client.ts'
import { json, text } from '../../src/index.ts'
import { answerAll, produced, recordsOf } from '../fake-answers.ts'
import { FakeCluster, type FakeTopic } from '../fake-cluster.ts'
import { watchedWorld } from '../open-timers.ts'
import { within } from '../promises.ts'
import { SequencedLogs } from '../sequenced-log.ts'

const TOPIC = 'orders'
const ALWAYS = Number.POSITIVE_INFINITY

describe('the data passed to send', () => {
  it('can be reused immediately, even while the record waits for the topic, a new partition or the buffer', async () => {
    await using cluster = await FakeCluster.start()
    const topic = cluster.topic(TOPIC)
    const producer = cluster.client().producer({ bufferBytes: 300 })
    const buffer = Buffer.from('0')
    const record = { topic: TOPIC, partition: 0, key: buffer, value: buffer, headers: { at: buffer } }
    const sent: Promise<unknown>[] = []
    const sendNext = (): void => {
      sent.push(producer.send(record))
      buffer.write(String(sent.length))
    }
    for (let at = 0; at < 5; at++) sendNext()
    await Promise.all(sent)
    topic.partitions.push({ leader: 1, epoch: 0, start: 0, batches: [] })
    record.partition = 1
    sendNext()
    await Promise.all(sent)
    const written = [0, 1].flatMap((partition) => cluster.partition(TOPIC, partition).batches.flatMap(recordsOf))
    const all = written.map(({ key, value, headers }) => [key, value, headers[0]?.value].map(String).join())
    expect(all).toEqual(['0,0,0', '1,1,1', '2,2,2', '3,3,3', '4,4,4', '5,5,5'])
  })

  it('can be used again while its format loads something', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    const loaded = Promise.withResolvers<void>()
    const format = { ...json<{ lines: number[] }>(), prepareEncode: () => loaded.promise }
    const producer = cluster.client().producer({ value: format })
    const value = { lines: [1] }
    const first = producer.send({ topic: TOPIC, value })
    value.lines.push(2)
    const second = producer.send({ topic: TOPIC, value })
    loaded.resolve()
    await Promise.all([first, second])
    expect(cluster.values(TOPIC)).toEqual(['{"lines":[1]}', '{"lines":[1,2]}'])
  })

  it('fills the buffer also while its format loads something', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    const loaded = Promise.withResolvers<void>()
    const value = { ...text, prepareEncode: () => loaded.promise }
    const producer = cluster.client().producer({ value, bufferBytes: 1_000_000, onDelivery: () => undefined })
    let written = 0
    while (written < 200 && producer.write({ topic: TOPIC, value: 'x'.repeat(100_000) })) written++
    loaded.resolve()
    await producer.close()
    expect(written).toBeLessThan(20)
  })
})

describe('a record that waits for buffer space', () => {
  it('outlives a moment in which its topic is unknown', async () => {
    await using cluster = await FakeCluster.start()
    const orders: FakeTopic = cluster.topic(TOPIC)
    cluster.topic('others')
    const client = cluster.client()
    const producer = client.producer({ bufferBytes: 1_000 })
    await producer.sendAll([TOPIC, 'others'].map((topic) => ({ topic, value: 'first' })))
    const answered = Promise.withResolvers<'pass'>()
    cluster.script(ProduceApi, () => answered.promise)
    const large = producer.send({ topic: 'others', value: 'x'.repeat(2_000) })
    const waiting = [2, 3].map((at) => producer.send({ topic: TOPIC, value: `${at}` }))
    // Simulate a metadata response from a restarted broker that does not know the topic yet.
    cluster.topics.delete(TOPIC)
    const requested = cluster.count(MetadataApi)
    await client.admin.partitionOffsets([{ topic: TOPIC, partition: 0 }], 'latest').catch(() => undefined)
    expect(cluster.count(MetadataApi)).toBeGreaterThan(requested)
    cluster.topics.set(TOPIC, orders)
    answered.resolve('pass')
    await large
    expect(await Promise.all(waiting)).toMatchObject([{ offset: 1 }, { offset: 2 }])
  })
})

describe('a withdrawn record', () => {
  it.each(['while its batch is refused as too large', 'after its batch was split'])(
    '%s is not written',
    async (when) => {
      await using cluster = await FakeCluster.with(TOPIC)
      const taking = new AbortController()
      let requests = 0
      cluster.script(
        ProduceApi,
        ({ request }) => {
          if (requests++ === (when.startsWith('while') ? 0 : 1)) taking.abort()
          if (requests > 2) return 'pass'
          const code = requests === 1 ? ErrorCode.MESSAGE_TOO_LARGE : ErrorCode.NOT_ENOUGH_REPLICAS
          return answerAll(request, (_, index) => produced(index, code))
        },
        ALWAYS,
      )
      const producer = cluster.client().producer()
      const kept = ['a', 'b'].map((value) => producer.send({ topic: TOPIC, value }))
      const taken = producer.send({ topic: TOPIC, value: 'taken back' }, { signal: taking.signal })
      await expect(taken).rejects.toMatchObject({ name: 'AbortError' })
      await Promise.all(kept)
      expect(cluster.values(TOPIC)).toEqual(['a', 'b'])
    },
  )

  it('does not make the broker write the batch before it twice', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    const logs = new SequencedLogs(cluster)
    const isRefused = Promise.withResolvers<void>()
    let isShrunk = false
    let requests = 0
    cluster.script(
      ProduceApi,
      async ({ request }) => {
        if (!isShrunk) return logs.produce(request)
        const refuse = (code: ErrorCode): ReturnType<typeof answerAll> =>
          answerAll(request, (_, index) => produced(index, code))
        // As in Kafka: the ISR shrinks after the first batch was appended, and the next one is refused at once.
        if (++requests > 1) return refuse(ErrorCode.NOT_ENOUGH_REPLICAS)
        logs.produce(request)
        await isRefused.promise
        return refuse(ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND)
      },
      ALWAYS,
    )
    const producer = cluster.client().producer({ lingerMs: 0, batchBytes: 1 })
    await producer.send({ topic: TOPIC, value: 'first' })
    isShrunk = true
    const taking = new AbortController()
    const a = producer.send({ topic: TOPIC, value: 'a' })
    await expect.poll(() => requests).toBe(1)
    const b = producer.send({ topic: TOPIC, value: 'b' }, { signal: taking.signal })
    const withdrawn = b.catch((error: Error) => error.name)
    await expect.poll(() => producer.stats.recordsInFlight).toBe(2)
    isRefused.resolve()
    await expect.poll(() => requests).toBeGreaterThan(2)
    taking.abort()
    const c = producer.send({ topic: TOPIC, value: 'c' })
    expect(await withdrawn).toBe('AbortError')
    isShrunk = false
    await Promise.all([a, c])
    expect(cluster.values(TOPIC)).toEqual(['first', 'a', 'c'])
  })
})

it('a producer whose buffer was full leaves no timer behind', async () => {
  await using cluster = await FakeCluster.with(TOPIC)
  const world = watchedWorld()
  const client = createClientIn(world, { bootstrap: [`127.0.0.1:${cluster.ports[0]}`] })
  const producer = client.producer({ bufferBytes: 200 })
  await Promise.all(['a', 'b', 'c'].map((value) => producer.send({ topic: TOPIC, value })))
  await client.close()
  expect(world.timers.size).toBe(0)
})

it('a producer frees the buffer space of records that expire while waiting for metadata', async () => {
  await using cluster = await FakeCluster.start()
  cluster.script(MetadataApi, () => 'silence', Number.POSITIVE_INFINITY)
  const producer = cluster.client().producer({ bufferBytes: 200, deliveryTimeoutMs: 100 })
  const sent = Promise.allSettled(['a', 'b', 'c'].map((value) => producer.send({ topic: TOPIC, value })))
  expect(producer.writable).toBe(false)
  await within(5_000, producer.drained())
  expect((await sent).map(({ status }) => status)).toEqual(['rejected', 'rejected', 'rejected'])
})

it('a producer ends in time although the partition of its records has lost its leader', async () => {
  await using cluster = await FakeCluster.with(TOPIC)
  const producer = cluster.client({ metadataMaxAgeMs: 1 }).producer({ batchBytes: 1, lingerMs: 0 })
  const send = (value: string): Promise<unknown> => producer.send({ topic: TOPIC, value })
  await send('written')
  cluster.script(ProduceApi, () => 'silence', Number.POSITIVE_INFINITY)
  const sent = [send('a')]
  await expect.poll(() => cluster.count(ProduceApi)).toBe(2)
  cluster.partition(TOPIC, 0).leader = -1
  const requested = cluster.count(MetadataApi)
  sent.push(send('b'))
  await expect.poll(() => cluster.count(ProduceApi)).toBe(3)
  await expect.poll(() => cluster.count(MetadataApi)).toBeGreaterThan(requested + 1)
  await within(5_000, producer.close({ timeoutMs: 10 }))
  expect((await Promise.allSettled(sent)).map(({ status }) => status)).toEqual(['rejected', 'rejected'])
})

it('a producer that was idle hashes keys with the current partition count, also after an outage', async () => {
  await using cluster = await FakeCluster.start()
  const { partitions } = cluster.topic('orders', 2)
  const records = Array.from({ length: 20 }, (_, at) => ({ topic: 'orders', key: `customer-${at}`, value: 'x' }))
  const idle = cluster.client({ retryTimeoutMs: 0 }).producer()
  await idle.sendAll(records)
  partitions.push({ leader: 1, epoch: 0, start: 0, batches: [] })
  cluster.script(MetadataApi, () => 'close', 3)
  cluster.time.skip(3_600_000)
  const sent = await idle.sendAll(records)
  const expected = await cluster.client().producer().sendAll(records)
  expect(sent.map(({ partition }) => partition)).toEqual(expected.map(({ partition }) => partition))
})
