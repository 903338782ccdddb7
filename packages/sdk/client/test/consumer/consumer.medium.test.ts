import { FetchApi, MetadataApi } from '@millrace/protocol'
import { encodeBatch, encodeMarker } from '@millrace/records'
import { describe, expect, it } from 'vitest'
import type { ConsumedRecord, Consumer } from '../../src/index.ts'
import { FakeCluster } from '../fake-cluster.ts'
import { numbered } from '../numbered-records.ts'
import { failureOf, within } from '../promises.ts'
import { batch, END, fill, readAll, take, text, TOPIC } from './reading.ts'

describe('a consumer', () => {
  it('reads every partition in the order of offsets and stops at the end', async () => {
    await using cluster = await FakeCluster.with(TOPIC, 4, 2)
    for (let partition = 0; partition < 4; partition++) fill(cluster, 20, 10, partition)
    const consumer = cluster.client().consumer({ ...END, maxPartitionBytes: 1_000 })
    const records = await readAll(consumer)
    for (let partition = 0; partition < 4; partition++)
      expect(records.filter((record) => record.partition === partition).map(text)).toEqual(numbered(200))
    expect(consumer.position.map(({ offset }) => offset)).toEqual([200, 200, 200, 200])
  })

  it('ends at once if there are no records, or none from the start position on', async () => {
    await using cluster = await FakeCluster.with(TOPIC, 3)
    const client = cluster.client()
    expect(await readAll(client.consumer(END))).toEqual([])
    fill(cluster, 1, 5)
    for (const from of ['latest', { offset: 5 }, { offset: 9 }, { timestamp: 5_000 }] as const)
      expect(await readAll(client.consumer({ assign: [{ topic: TOPIC, partition: 0, from }], until: 'end' }))).toEqual(
        [],
      )
    expect(cluster.count(FetchApi)).toBe(0)
    expect(await readAll(client.consumer({ assign: [] }))).toEqual([])
  })

  it('starts at an offset within a batch, and at a time', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    cluster.append(TOPIC, 0, batch(numbered(10), {}, 1_000))
    cluster.append(TOPIC, 0, batch(numbered(10, 10), {}, 2_000))
    const read = async (from: { offset: number } | { timestamp: number }): Promise<string[]> =>
      (await readAll(cluster.client().consumer({ assign: [{ topic: TOPIC, from }], until: 'end' }))).map(text)
    expect(await read({ offset: 7 })).toEqual(numbered(13, 7))
    expect(await read({ timestamp: 1_500 })).toEqual(numbered(10, 10))
    expect(await read({ timestamp: 2_004 })).toEqual(numbered(6, 14))
  })

  it('stops at the end that was known at the start, although more records are written', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    cluster.append(TOPIC, 0, batch(numbered(10)))
    cluster.script(FetchApi, () => {
      cluster.write(TOPIC, 0, 'late')
      return 'pass'
    })
    const consumer = cluster.client().consumer(END)
    expect((await readAll(consumer)).map(text)).toEqual(numbered(10))
    expect(consumer.position[0]?.offset).toBe(10)
  })

  it('stops before the offset that is given for a partition, with and without an end', async () => {
    await using cluster = await FakeCluster.with(TOPIC, 2)
    for (const partition of [0, 1]) fill(cluster, 2, 10, partition)
    const assign = [
      { topic: TOPIC, partition: 0, from: { offset: 3 }, to: 7 },
      { topic: TOPIC, partition: 1, from: { offset: 12 }, to: 14 },
    ]
    for (const until of [{}, { until: 'end' as const }]) {
      const records = await readAll(cluster.client().consumer({ assign, ...until }))
      expect(records.map(({ partition, offset }) => `${partition}:${offset}`).toSorted()).toEqual([
        '0:3',
        '0:4',
        '0:5',
        '0:6',
        '1:12',
        '1:13',
      ])
    }
    const beyond = { assign: [{ topic: TOPIC, partition: 0, to: 1_000 }], until: 'end' as const }
    expect(await readAll(cluster.client().consumer(beyond))).toHaveLength(20)
  })

  it('skips control records and gaps of compaction, also at the end', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    const marker = {
      type: 'commit' as const,
      offset: 0,
      leaderEpoch: 0,
      producerId: 7,
      producerEpoch: 0,
      coordinatorEpoch: 0,
      timestamp: 1,
    }
    const own = { transactional: true, producerId: 7, producerEpoch: 0, baseSequence: 0 }
    cluster.append(TOPIC, 0, batch(['a', 'b'], own))
    cluster.append(TOPIC, 0, encodeMarker(marker))
    // Simulate compaction: the first batch keeps one of its ten records, and the second none of its five.
    cluster.append(
      TOPIC,
      0,
      encodeBatch([{ timestamp: 1, key: null, value: Buffer.from('c'), offsetDelta: 4 }], { lastOffsetDelta: 9 }),
    )
    cluster.append(TOPIC, 0, encodeBatch([], { lastOffsetDelta: 4, baseTimestamp: 1 }))
    cluster.append(TOPIC, 0, encodeMarker(marker))
    const consumer = cluster.client().consumer(END)
    const records = await readAll(consumer)
    expect(records.map((record) => [record.offset, text(record)])).toEqual([
      [0, 'a'],
      [1, 'b'],
      [7, 'c'],
    ])
    expect(consumer.position[0]?.offset).toBe(19)
  })

  it('skips records of aborted transactions unless committedOnly is false', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    const marker = (type: 'abort' | 'commit', producerId: number): Uint8Array =>
      encodeMarker({ type, offset: 0, leaderEpoch: 0, producerId, producerEpoch: 0, coordinatorEpoch: 0, timestamp: 1 })
    const of = (producerId: number) => ({ transactional: true, producerId, producerEpoch: 0, baseSequence: 0 })
    cluster.append(TOPIC, 0, batch(['aborted'], of(1)))
    cluster.append(TOPIC, 0, batch(['kept'], of(2)))
    cluster.write(TOPIC, 0, 'plain')
    cluster.append(TOPIC, 0, marker('abort', 1))
    cluster.append(TOPIC, 0, batch(['later'], of(1)))
    cluster.append(TOPIC, 0, marker('commit', 2))
    cluster.append(TOPIC, 0, marker('commit', 1))
    cluster.script(
      FetchApi,
      async ({ request, broker }) => {
        const answer = await cluster.fetch(request, broker)
        const abortedTransactions = [{ producerId: 1, firstOffset: 0 }]
        return {
          ...answer,
          responses: answer.responses.map((topic) => ({
            ...topic,
            partitions: topic.partitions.map((partition) => ({ ...partition, abortedTransactions })),
          })),
        }
      },
      100,
    )
    const client = cluster.client()
    expect((await readAll(client.consumer(END))).map(text)).toEqual(['kept', 'plain', 'later'])
    const all = await readAll(client.consumer({ ...END, committedOnly: false }))
    expect(all.map(text)).toEqual(['aborted', 'kept', 'plain', 'later'])
    // Start between the aborted transaction's records and its marker.
    const behind = client.consumer({ assign: [{ topic: TOPIC, partition: 0, from: { offset: 3 } }], until: 'end' })
    expect((await readAll(behind)).map(text)).toEqual(['later'])
  })

  it('reads a batch that is larger than any limit of a fetch', async () => {
    await using cluster = await FakeCluster.with(TOPIC, 3)
    for (let partition = 0; partition < 3; partition++) cluster.write(TOPIC, partition, 'x'.repeat(100_000))
    const records = await readAll(cluster.client().consumer({ ...END, maxPartitionBytes: 10, prefetchBytes: 10 }))
    expect(records.map(text)).toEqual(['x'.repeat(100_000), 'x'.repeat(100_000), 'x'.repeat(100_000)])
  })

  it.each([
    [{}, [50]],
    [{ maxBatchRecords: 23 }, [23, 23, 4]],
    [{ maxPartitionBytes: 1 }, [10, 10, 10, 10, 10]],
  ])('returns what has arrived as one batch, within the limits %j', async (limits, expected) => {
    await using cluster = await FakeCluster.with(TOPIC)
    fill(cluster, 5, 10)
    const consumer = cluster.client().consumer({ ...END, ...limits })
    const sizes: number[] = []
    for await (const records of consumer.batches()) {
      sizes.push(records.length)
      expect(consumer.position[0]?.offset).toBe((records.at(-1)?.offset ?? -2) + 1)
    }
    expect(sizes).toEqual(expected)
  })

  it('merges the records of all fetches that have ended while the loop was busy', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    cluster.write(TOPIC, 0, 'first')
    const client = cluster.client()
    const consumer = client.consumer({ assign: [{ topic: TOPIC }] })
    const batches = consumer.batches()[Symbol.asyncIterator]()
    await batches.next()
    for (const value of numbered(5)) {
      const { bytesRead } = client.metrics()
      cluster.write(TOPIC, 0, value)
      await expect.poll(() => client.metrics().bytesRead, { interval: 1 }).toBeGreaterThan(bytesRead)
    }
    expect((await batches.next()).value).toHaveLength(5)
  })

  it('has the position after the last returned record, not after the last fetched one', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    fill(cluster, 2, 10)
    const consumer = cluster.client().consumer(END)
    for await (const record of consumer) expect(consumer.position[0]?.offset).toBe(record.offset + 1)
  })

  it('answers concurrent calls of next in order', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    fill(cluster, 3, 4)
    const iterator = cluster.client().consumer(END)[Symbol.asyncIterator]()
    const results = await Promise.all(Array.from({ length: 14 }, () => iterator.next()))
    expect(results.slice(0, 12).map(({ value }) => text(value as ConsumedRecord))).toEqual(numbered(12))
    expect(results.slice(12)).toEqual([
      { value: undefined, done: true },
      { value: undefined, done: true },
    ])
  })

  it('can be iterated only once', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    const consumer = cluster.client().consumer(END)
    await readAll(consumer)
    expect((await failureOf(readAll(consumer))).message).toContain('can be iterated only once')
  })

  it('refuses invalid options', async () => {
    await using cluster = await FakeCluster.with(TOPIC, 2)
    const client = cluster.client()
    const consumer = (assign: object[]): Consumer => client.consumer({ assign: assign as never, until: 'end' })
    expect(() => consumer([{ topic: TOPIC }, { topic: TOPIC, partition: 1 }])).toThrow('assigned twice')
    expect(() => consumer([{ topic: TOPIC, partition: 1 }, { topic: TOPIC }])).toThrow('assigned twice')
    expect(() =>
      consumer([
        { topic: TOPIC, partition: 1 },
        { topic: TOPIC, partition: 1 },
      ]),
    ).toThrow('assigned twice')
    expect(() => consumer([{ topic: TOPIC, partition: -1 }])).toThrow(
      'assign[0].partition must be an integer of at least 0, not -1',
    )
    expect(() => consumer([{ topic: TOPIC, from: { offset: -5 } }])).toThrow('assign[0].from.offset must be')
    expect(() => client.consumer({ assign: [], maxWaitMs: -1 })).toThrow(
      'maxWaitMs must be a number of at least 0, not -1',
    )
    cluster.time.hurry()
    expect((await failureOf(readAll(consumer([{ topic: TOPIC, partition: 2 }])))).message).toContain(
      'partitions 0 to 1',
    )
    expect((await failureOf(readAll(consumer([{ topic: 'nowhere' }])))).message).toContain('the topic does not exist')
  })
})

describe('a consumer without an end', () => {
  it('returns records that are written while it waits', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    const consumer = cluster.client().consumer({ assign: [{ topic: TOPIC }], maxWaitMs: 10_000 })
    const reading = take(consumer, 6)
    for (const value of [0, 2, 4]) {
      await new Promise((resolve) => setTimeout(resolve, 20))
      cluster.append(TOPIC, 0, batch(numbered(2, value)))
    }
    expect((await reading).map(text)).toEqual(numbered(6))
  })

  it.each(['return', 'close', 'client'] as const)('ends at once during a long poll with %s', async (how) => {
    await using cluster = await FakeCluster.with(TOPIC)
    cluster.write(TOPIC, 0, 'a')
    const client = cluster.client()
    const consumer = client.consumer({ assign: [{ topic: TOPIC }], maxWaitMs: 20_000 })
    const iterator = consumer[Symbol.asyncIterator]()
    await iterator.next()
    const waiting = iterator.next()
    await new Promise((resolve) => setTimeout(resolve, 50))
    const end = async (): Promise<unknown> => {
      if (how === 'return') await iterator.return?.()
      else if (how === 'close') consumer.close()
      else await client.close()
      return waiting
    }
    expect(await within(500, end())).toEqual({ value: undefined, done: true })
    expect(consumer.position[0]?.offset).toBe(1)
    expect(await iterator.next()).toEqual({ value: undefined, done: true })
  })

  it('ends at once during the look-up of its topic', async () => {
    await using cluster = await FakeCluster.start()
    cluster.script(MetadataApi, () => 'silence', 100)
    const consumer = cluster.client({ requestTimeoutMs: 20_000 }).consumer({ assign: [{ topic: TOPIC }] })
    const waiting = consumer[Symbol.asyncIterator]().next()
    await new Promise((resolve) => setTimeout(resolve, 50))
    consumer.close()
    expect(await within(1_000, waiting)).toEqual({ value: undefined, done: true })
  })

  it('fetches no more than prefetchBytes while the records are not read', async () => {
    await using cluster = await FakeCluster.with(TOPIC, 4, 2)
    for (let partition = 0; partition < 4; partition++)
      for (let at = 0; at < 50; at++) cluster.write(TOPIC, partition, 'x'.repeat(10_000))
    let brought = 0
    cluster.script(
      FetchApi,
      async ({ request, broker }) => {
        const answer = await cluster.fetch(request, broker)
        for (const { partitions } of answer.responses)
          for (const { records } of partitions) brought += records?.length ?? 0
        return answer
      },
      10_000,
    )
    const consumer = cluster.client().consumer({ ...END, prefetchBytes: 200_000 })
    const iterator = consumer[Symbol.asyncIterator]()
    await iterator.next()
    await new Promise((resolve) => setTimeout(resolve, 200))
    expect(brought).toBeLessThan(250_000)
    let count = 1
    while ((await iterator.next()).done !== true) count++
    expect(count).toBe(200)
  })

  it('does not request metadata in a tight loop while its buffer is full and no broker answers', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    fill(cluster, 50, 100)
    const client = cluster.client({ metadataMaxAgeMs: 20 })
    const iterator = client.consumer({ assign: [{ topic: TOPIC }], prefetchBytes: 5_000 })[Symbol.asyncIterator]()
    await iterator.next()
    cluster.script(MetadataApi, () => 'close', 100_000)
    const before = cluster.count(MetadataApi)
    const began = performance.now()
    for (let at = 0; at < 300; at++) {
      await iterator.next()
      await new Promise((resolve) => setTimeout(resolve, 1))
    }
    const requested = cluster.count(MetadataApi) - before
    expect(requested).toBeGreaterThan(0)
    // About one request per 20 ms is expected. A tight loop would send one per record.
    expect(requested).toBeLessThan((performance.now() - began) / 5)
  })

  it('reads partitions that are added to its topic', async () => {
    await using cluster = await FakeCluster.start()
    const topic = cluster.topic(TOPIC, 1)
    const client = cluster.client({ metadataMaxAgeMs: 50 })
    const consumer = client.consumer({ assign: [{ topic: TOPIC, from: 'latest' }], maxWaitMs: 20 })
    const reading = take(consumer, 2)
    // Add the partition only after the consumer has started. If the partition existed at startup, the consumer would
    // begin at its end and miss the records.
    await expect.poll(() => consumer.position[0]?.offset).toBe(0)
    topic.partitions.push({ leader: 1, epoch: 0, start: 0, batches: [] })
    cluster.append(TOPIC, 1, batch(['a', 'b']))
    expect((await reading).map((record) => [record.partition, text(record)])).toEqual([
      [1, 'a'],
      [1, 'b'],
    ])
  })

  it('seeks to offsets, times and ends, and discards fetched records', async () => {
    await using cluster = await FakeCluster.with(TOPIC, 2)
    for (let at = 0; at < 5; at++) cluster.append(TOPIC, 0, batch(numbered(10, at * 10), {}, at * 1_000))
    const consumer = cluster.client().consumer({ assign: [{ topic: TOPIC, partition: 0 }], maxWaitMs: 20 })
    const iterator = consumer[Symbol.asyncIterator]()
    const next = async (): Promise<string> => text((await iterator.next()).value as ConsumedRecord)
    const topicPartition = { topic: TOPIC, partition: 0 }
    expect([await next(), await next()]).toEqual(['r0', 'r1'])
    expect(await consumer.seek(topicPartition, { offset: 33 })).toBe(33)
    expect(consumer.position[0]?.offset).toBe(33)
    expect([await next(), await next()]).toEqual(['r33', 'r34'])
    expect(await consumer.seek(topicPartition, 'earliest')).toBe(0)
    expect(await next()).toBe('r0')
    expect(await consumer.seek(topicPartition, { timestamp: 2_005 })).toBe(25)
    expect(await next()).toBe('r25')
    expect(await consumer.seek(topicPartition, 'latest')).toBe(50)
    const waiting = next()
    cluster.write(TOPIC, 0, 'new')
    expect(await waiting).toBe('new')
    expect((await failureOf(consumer.seek({ topic: TOPIC, partition: 1 }, 'latest'))).message).toContain(
      'is not assigned',
    )
    consumer.close()
  })
})
