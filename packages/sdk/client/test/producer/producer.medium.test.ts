import { ErrorCode } from '@millrace/base'
import { MetadataApi, ProduceApi } from '@millrace/protocol'
import { encodeBatch } from '@millrace/records'
import { describe, expect, it } from 'vitest'
import { ClosedError, SendAllError, type SentRecord } from '../../src/index.ts'
import { recordsOf, refusing } from '../fake-answers.ts'
import { FakeCluster } from '../fake-cluster.ts'
import { batchesSeen, numbered, sendNumbered } from '../numbered-records.ts'
import { failureOf, within } from '../promises.ts'

const TOPIC = 'orders'

describe('a producer', () => {
  it('returns the offset of each record', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    const sent = await sendNumbered(cluster.client().producer(), 100)
    expect(sent.map(({ offset }) => offset)).toEqual(Array.from({ length: 100 }, (_, at) => at))
    expect(cluster.values(TOPIC)).toEqual(numbered(100))
  })

  it('writes keys, values, headers and timestamps of every type correctly', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    const long = 'ü€😀x'.repeat(500)
    const list = [
      { key: 'twice', value: 'a' },
      { key: 'twice', value: null },
    ]
    await cluster
      .client()
      .producer()
      .sendAll([
        { topic: TOPIC, key: null, value: null, timestamp: 1_700_000_000_000 },
        { topic: TOPIC, key: '', value: '', timestamp: 1_600_000_000_000 },
        {
          topic: TOPIC,
          key: 'schlüssel',
          value: long,
          timestamp: 0,
          headers: { ü: long, none: null, bytes: Buffer.of(0, 255) },
        },
        { topic: TOPIC, value: new Uint8Array([1, 2, 255]), timestamp: 1_700_000_000_001, headers: list },
      ])
    const records = batchesSeen(cluster).flatMap((batch) => recordsOf(batch))
    const text = (bytes: Uint8Array | null): string | null => (bytes === null ? null : Buffer.from(bytes).toString())
    expect(records.map(({ timestamp, key, value }) => [timestamp, text(key), text(value)])).toEqual([
      [1_700_000_000_000, null, null],
      [1_600_000_000_000, '', ''],
      [0, 'schlüssel', long],
      [1_700_000_000_001, null, Buffer.of(1, 2, 255).toString()],
    ])
    expect(
      records[2]?.headers.map(({ key, value }) => [key, value === null ? null : Buffer.from(value).toString('hex')]),
    ).toEqual([
      ['ü', Buffer.from(long).toString('hex')],
      ['none', null],
      ['bytes', '00ff'],
    ])
    expect(records[3]?.headers.map(({ key, value }) => [key, text(value)])).toEqual([
      ['twice', 'a'],
      ['twice', null],
    ])
  })

  it('copies the bytes, so that the caller can reuse them', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    const producer = cluster.client().producer({ lingerMs: 20 })
    await producer.send({ topic: TOPIC, value: 'first' })
    const value = Buffer.from('mine')
    const sent = producer.send({ topic: TOPIC, value })
    value.fill(0)
    await sent
    expect(cluster.values(TOPIC)).toEqual(['first', 'mine'])
  })

  it('encodes the same bytes as the reference encoder', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    const records = Array.from({ length: 300 }, (_, at) => ({
      timestamp: 1_700_000_000_000 + ((at * 7_919) % 400) - 200,
      key: at % 3 === 0 ? null : Buffer.from(`key ${at}`),
      value: Buffer.alloc((at * 37) % 300, at),
      headers: at % 5 === 0 ? [{ key: 'h', value: Buffer.from(`${at}`) }] : [],
    }))
    await cluster
      .client()
      .producer()
      .sendAll(records.map((record) => ({ topic: TOPIC, partition: 0, ...record })))
    expect(
      Buffer.concat(batchesSeen(cluster)).equals(
        encodeBatch(records, { producerId: 1000, producerEpoch: 0, baseSequence: 0 }),
      ),
    ).toBe(true)
  })

  it('refuses an invalid record and sends the others', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    const producer = cluster.client().producer()
    for (const [record, problem] of [
      [{ topic: TOPIC, value: 5 }, /value must be a string, bytes or null, not 5/],
      [{ topic: TOPIC }, /value is missing/],
      [{ topic: TOPIC, value: 'x', key: {} }, /key must be a string, bytes or null, not an object/],
      [{ topic: '', value: 'x' }, /topic must be a topic name, not ""/],
      [{ topic: TOPIC, value: 'x', timestamp: 1.5 }, /1.5 is not a valid timestamp/],
      [{ topic: TOPIC, value: 'x', headers: { h: 7 } }, /headers.h must be/],
      [{ topic: TOPIC, value: 'x', partition: 1 }, /it has partitions 0 to 0/],
      [{ topic: TOPIC, value: 'x', partition: Number.NaN }, /it has partitions 0 to 0/],
      [{ topic: TOPIC, value: Buffer.alloc(101 * 1024 * 1024) }, /is larger than/],
    ] as const)
      expect((await failureOf(producer.send(record as never))).message).toMatch(problem)
    await producer.send({ topic: TOPIC, value: 'fine' })
    expect(cluster.values(TOPIC)).toEqual(['fine'])
  })

  it('keeps the order of send during look-ups and while the buffer is full', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    cluster.script(MetadataApi, async () => {
      await new Promise((resolve) => setTimeout(resolve, 30))
      return 'pass' as const
    })
    const producer = cluster.client().producer({ lingerMs: 0, bufferBytes: 2_000 })
    const sent: Promise<SentRecord>[] = []
    let next = 0
    const more = (): void => {
      // Sends records in a loop and from the callbacks of earlier ones.
      if (next < 400) sent.push(producer.send({ topic: TOPIC, partition: 0, value: `r${next++}` }))
    }
    for (let at = 0; at < 200; at++) more()
    for (let at = 0; at < 200; at++) {
      await sent[at]
      more()
    }
    await Promise.all(sent)
    expect(cluster.values(TOPIC)).toEqual(numbered(400))
  })

  it('uses no more memory than bufferBytes', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    let largest = 0
    cluster.script(
      ProduceApi,
      ({ request }) => {
        largest = Math.max(
          largest,
          ...request.topicData.flatMap(({ partitionData }) => partitionData.map(({ records }) => records?.length ?? 0)),
        )
        return 'pass'
      },
      10_000,
    )
    const producer = cluster.client().producer({ lingerMs: 0, bufferBytes: 50_000 })
    await Promise.all(
      Array.from({ length: 500 }, () => producer.send({ topic: TOPIC, partition: 0, value: Buffer.alloc(1_000) })),
    )
    expect(cluster.values(TOPIC)).toHaveLength(500)
    expect(largest).toBeLessThanOrEqual(52_000)
  })

  it('has one batch of a partition in flight without idempotence, and serves all partitions', async () => {
    await using cluster = await FakeCluster.with(TOPIC, 40)
    let under = 0
    let max = 0
    cluster.script(
      ProduceApi,
      async ({ request }) => {
        const indices = request.topicData.flatMap(({ partitionData }) => partitionData.map(({ index }) => index))
        expect(new Set(indices).size).toBe(indices.length)
        max = Math.max(max, ++under)
        await new Promise((resolve) => setTimeout(resolve, 1))
        under--
        return 'pass' as const
      },
      10_000,
    )
    const options = { idempotent: false, lingerMs: 0, batchBytes: 1_000, maxBatchBytes: 1_000 }
    const producer = cluster.client().producer(options)
    await Promise.all(
      Array.from({ length: 4_000 }, (_, at) =>
        producer.send({ topic: TOPIC, partition: at % 40, value: `r${Math.floor(at / 40)}` }),
      ),
    )
    for (let partition = 0; partition < 40; partition++) expect(cluster.values(TOPIC, partition)).toEqual(numbered(100))
    expect(max).toBe(1)
  })

  it('spreads records without a key over the partitions that have a leader', async () => {
    await using cluster = await FakeCluster.start()
    const topic = cluster.topic(TOPIC, 4)
    ;(topic.partitions[2] as { leader: number }).leader = -1
    const producer = cluster.client().producer({ lingerMs: 0, batchBytes: 500 })
    await Promise.all(Array.from({ length: 2_000 }, (_, at) => producer.send({ topic: TOPIC, value: `r${at}` })))
    const counts = [0, 1, 2, 3].map((partition) => cluster.values(TOPIC, partition).length)
    expect(counts[2]).toBe(0)
    for (const partition of [0, 1, 3]) expect(counts[partition]).toBeGreaterThan(200)
  })

  it.each(['none', 'gzip', 'snappy', 'lz4', 'zstd'] as const)('compresses with %s', async (compression) => {
    await using cluster = await FakeCluster.with(TOPIC)
    await sendNumbered(cluster.client().producer({ compression }), 2_000)
    expect(cluster.values(TOPIC)).toEqual(numbered(2_000))
    const bytes = batchesSeen(cluster).reduce((sum, batch) => sum + batch.length, 0)
    expect(bytes > 20_000).toBe(compression === 'none')
  })

  it('resolves sendAll with the offsets in order', async () => {
    await using cluster = await FakeCluster.with(TOPIC, 3)
    const producer = cluster.client().producer()
    expect(await producer.sendAll([])).toEqual([])
    const records = numbered(300).map((value, at) => ({ topic: TOPIC, partition: at % 3, value }))
    const sent = await producer.sendAll(records)
    expect(sent.map(({ partition, offset }) => offset * 3 + partition)).toEqual(records.map((_, at) => at))
  })

  it('rejects sendAll with the result of each record if some fail', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    const error = await failureOf<SendAllError>(
      cluster
        .client()
        .producer()
        .sendAll([
          { topic: TOPIC, value: 'a' },
          { topic: TOPIC, value: 7 as never },
          { topic: TOPIC, value: 'c' },
        ]),
    )
    expect(error).toBeInstanceOf(SendAllError)
    const { outcomes } = error
    expect(outcomes.map((outcome) => (outcome instanceof Error ? 'failed' : outcome.offset))).toEqual([0, 'failed', 1])
    expect(error.message).toContain('1 of 3 records')
  })

  it('refuses options that make no sense', async () => {
    await using cluster = await FakeCluster.start()
    const client = cluster.client()
    expect(() => client.producer({ lingerMs: -1 })).toThrow('lingerMs must be a number of at least 0, not -1')
    expect(() => client.producer({ bufferBytes: Number.NaN })).toThrow('bufferBytes must be a number of at least 1')
    expect(() => client.producer({ acks: undefined as never })).not.toThrow()
  })
})

describe('a producer whose topic changes', () => {
  it('says that a topic does not exist', async () => {
    await using cluster = await FakeCluster.start()
    cluster.time.hurry()
    const error = await failureOf(cluster.client().producer().send({ topic: 'nowhere', value: 'x' }))
    expect(error.code).toBe(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
    expect(error.fix).toContain('Create the topic')
  })

  it('waits a moment for a topic that the brokers do not know yet', async () => {
    await using cluster = await FakeCluster.start()
    const sent = sendNumbered(cluster.client().producer(), 3)
    await new Promise((resolve) => setTimeout(resolve, 100))
    cluster.topic(TOPIC)
    expect(await sent).toHaveLength(3)
  })

  it('fails records for a deleted topic long before the delivery timeout', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    const producer = cluster.client().producer({ lingerMs: 0 })
    await sendNumbered(producer, 1)
    cluster.topics.delete(TOPIC)
    cluster.time.hurry()
    const error = await within(800, failureOf(sendNumbered(producer, 5)))
    expect(error.code).toBe(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
  })

  it('fails records for a partition that the recreated topic does not have, and writes the others', async () => {
    await using cluster = await FakeCluster.with(TOPIC, 3)
    const producer = cluster.client().producer({ lingerMs: 0 })
    await producer.send({ topic: TOPIC, partition: 2, value: 'old' })
    cluster.topic(TOPIC, 1)
    const gone = failureOf(producer.send({ topic: TOPIC, partition: 2, value: 'gone' }))
    await producer.send({ topic: TOPIC, partition: 0, value: 'new' })
    cluster.time.hurry()
    expect((await gone).code).toBe(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
    expect(cluster.values(TOPIC, 0)).toEqual(['new'])
  })

  it('writes to added partitions after the metadata was refreshed', async () => {
    await using cluster = await FakeCluster.start()
    const topic = cluster.topic(TOPIC, 1)
    const producer = cluster.client({ metadataMaxAgeMs: 50 }).producer({ lingerMs: 0 })
    await sendNumbered(producer, 1)
    topic.partitions.push({ leader: 1, epoch: 0, start: 0, batches: [] })
    await expect
      .poll(
        async () => {
          await producer.send({ topic: TOPIC, value: 'x' })
          return cluster.values(TOPIC, 1).length
        },
        { interval: 10 },
      )
      .toBeGreaterThan(0)
  })
})

describe('flush and close', () => {
  it('flush sends waiting batches at once', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    const producer = cluster.client().producer({ lingerMs: 60_000 })
    await producer.flush()
    const sent = sendNumbered(producer, 5)
    await within(1_000, producer.flush())
    expect(cluster.values(TOPIC)).toEqual(numbered(5))
    await sent
  })

  it('flush does not wait for records that are sent later', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    const producer = cluster.client().producer({ lingerMs: 0 })
    const stop = new AbortController()
    const sent: Promise<unknown>[] = []
    const stream = (async () => {
      while (!stop.signal.aborted) {
        sent.push(producer.send({ topic: TOPIC, value: 'x' }))
        await new Promise((resolve) => setImmediate(resolve))
      }
    })()
    await new Promise((resolve) => setTimeout(resolve, 20))
    await producer.flush()
    stop.abort()
    await stream
    await Promise.all(sent)
    expect(cluster.values(TOPIC).length).toBe(sent.length)
  })

  it('flush also waits for failing records, and does not reject', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    cluster.script(ProduceApi, refusing(ErrorCode.TOPIC_AUTHORIZATION_FAILED))
    const producer = cluster.client().producer()
    const failed = failureOf(sendNumbered(producer, 1))
    await producer.flush()
    expect((await failed).name).toBe('KafkaError')
  })

  it('close flushes, and send fails afterwards', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    const producer = cluster.client().producer({ lingerMs: 60_000 })
    const sent = sendNumbered(producer, 5)
    await Promise.all([producer.close(), producer.close()])
    expect(await sent).toHaveLength(5)
    expect(await failureOf(producer.send({ topic: TOPIC, value: 'late' }))).toBeInstanceOf(ClosedError)
  })

  it('close with a timeout fails all records that are not acknowledged in time', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    cluster.script(ProduceApi, () => 'silence', 1_000)
    const producer = cluster.client().producer({ lingerMs: 0, bufferBytes: 400 })
    const outcomes = Promise.allSettled([
      ...numbered(20).map((value) => producer.send({ topic: TOPIC, partition: 0, value })),
      producer.send({ topic: 'nowhere', value: 'x' }),
    ])
    await new Promise((resolve) => setTimeout(resolve, 50))
    await within(1_000, producer.close({ timeoutMs: 100 }))
    for (const outcome of await outcomes) expect((outcome as PromiseRejectedResult).reason).toBeInstanceOf(ClosedError)
  })

  it('closes when mayWrite forbids a request', async () => {
    await using cluster = await FakeCluster.start()
    const [log] = cluster.topic(TOPIC).partitions
    let mayWrite = true
    const producer = cluster.client().producer({ mayWrite: () => mayWrite })
    await producer.send({ topic: TOPIC, value: 'in time' })
    const late = producer.send({ topic: TOPIC, value: 'late' })
    mayWrite = false
    await expect(late).rejects.toMatchObject({ name: 'ClosedError', maybeWritten: false })
    await expect(late).rejects.toThrow('mayWrite returned false')
    mayWrite = true
    await expect(producer.send({ topic: TOPIC, value: 'later' })).rejects.toBeInstanceOf(ClosedError)
    await producer.close()
    expect(log?.batches).toHaveLength(1)
  })

  it('closes when mayWrite throws', async () => {
    await using cluster = await FakeCluster.start()
    cluster.topic(TOPIC)
    const producer = cluster.client().producer({ mayWrite: () => Boolean(JSON.parse('')) })
    const failure = { name: 'ClosedError', message: expect.stringContaining('mayWrite threw SyntaxError') }
    await expect(producer.send({ topic: TOPIC, value: 'one' })).rejects.toMatchObject(failure)
    expect(cluster.count(ProduceApi)).toBe(0)
  })

  it('asks mayWrite again before it repeats a request', async () => {
    await using cluster = await FakeCluster.start()
    cluster.topic(TOPIC)
    cluster.script(ProduceApi, () => 'close')
    const producer = cluster.client().producer({ mayWrite: () => cluster.count(ProduceApi) === 0 })
    const sent = producer.send({ topic: TOPIC, value: 'once' })
    await expect(sent).rejects.toMatchObject({ name: 'ClosedError', maybeWritten: true })
    expect(cluster.count(ProduceApi)).toBe(1)
  })

  it('close with a zero timeout sends nothing more', async () => {
    await using cluster = await FakeCluster.start()
    const [log] = cluster.topic(TOPIC).partitions
    const producer = cluster.client().producer({ lingerMs: 60_000 })
    const sent = sendNumbered(producer, 5).catch((error: unknown) => error)
    await expect.poll(() => cluster.seen.length).toBeGreaterThan(0)
    await producer.close({ timeoutMs: 0 })
    expect(await sent).toBeInstanceOf(ClosedError)
    expect(log?.batches ?? []).toEqual([])
  })

  it('a closed client has no connections and cannot be used', async () => {
    await using cluster = await FakeCluster.with(TOPIC, 4, 2)
    const client = cluster.client()
    await client.producer().sendAll(numbered(40).map((value, at) => ({ topic: TOPIC, partition: at % 4, value })))
    const consumer = client.consumer({ assign: [{ topic: TOPIC }] })[Symbol.asyncIterator]()
    await consumer.next()
    await client.close()
    await client.close()
    await expect.poll(() => cluster.connections).toBe(0)
    expect((await failureOf(client.admin.listTopics())).name).toBe('ClosedError')
    expect((await failureOf(client.producer().send({ topic: TOPIC, value: 'x' }))).name).toBe('ClosedError')
  })
})
