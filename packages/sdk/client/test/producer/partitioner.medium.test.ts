import { setTimeout as sleep } from 'node:timers/promises'
import { ProduceApi } from '@millrace/protocol'
import { Partitioners } from 'kafkajs'
import { describe, expect, it } from 'vitest'
import { murmur2, partitionOfKey, type Partitioner } from '../../src/index.ts'
import { InFlightRequests } from '../../src/producer/in-flight-requests.ts'
import { PartitionChooser } from '../../src/producer/partitioner.ts'
import { FakeCluster } from '../fake-cluster.ts'

const bytes = (text: string): Uint8Array => new TextEncoder().encode(text)

/** Keys that cover many lengths and every byte value. */
const KEYS = Array.from({ length: 400 }, (_, length) =>
  Buffer.from(Array.from({ length: length % 200 }, (__, at) => (at * 31 + length * 17) & 0xff)),
)

/** The partitions that a producer chooses for the keys. */
async function chosen(
  keys: readonly (string | Uint8Array)[],
  count: number,
  partitioner?: Partitioner,
): Promise<number[]> {
  await using cluster = await FakeCluster.with('t', count)
  const producer = cluster.client().producer(partitioner === undefined ? {} : { partitioner })
  const sent = await producer.sendAll(keys.map((key) => ({ topic: 't', key, value: 'x' })))
  return sent.map(({ partition }) => partition)
}

describe('the hash of a key', () => {
  it('matches the test vectors of Kafka’s Java client', () => {
    const known = { '21': -973932308, foobar: -790332482, 'a-little-bit-long-string': -985981536, abc: 479470107 }
    for (const [text, hash] of Object.entries(known)) expect(murmur2(bytes(text))).toBe(hash)
  })

  it.each([
    [undefined, Partitioners.DefaultPartitioner],
    ['kafkajs-legacy', Partitioners.LegacyPartitioner],
  ] as const)('of the partitioner %s gives the partitions of kafkajs', async (partitioner, theirs) => {
    const partitionMetadata = Array.from({ length: 7 }, (_, partitionId) => ({ partitionId, leader: 1 }) as never)
    const choose = theirs()
    const expected = KEYS.map((key) => choose({ topic: 't', partitionMetadata, message: { key, value: null } }))
    expect(await chosen(KEYS, 7, partitioner)).toEqual(expected)
  })

  it('gives the partition of a key without a producer', async () => {
    expect(KEYS.map((key) => partitionOfKey(key, 7))).toEqual(await chosen(KEYS, 7))
  })

  // The expected partitions come from the delivery reports of librdkafka 2.16.0, using confluent-kafka for Python:
  // `Producer({'partitioner': …}).produce(topic, key=…)`.
  const keys = ['a', 'ab', 'abc', 'abcd', 'customer-7', 'schlüssel', '€😀', 'x'.repeat(300), 'key 0', 'key 1', 'key 2']
  it.each([
    ['crc32', 'consistent_random', 7, [4, 5, 5, 4, 5, 6, 5, 3, 4, 5, 5]],
    ['crc32', 'consistent_random', 12, [3, 5, 6, 1, 8, 6, 8, 11, 9, 3, 1]],
    ['murmur2', 'murmur2_random', 7, [5, 0, 4, 5, 6, 5, 3, 0, 2, 6, 4]],
    ['murmur2', 'murmur2_random', 12, [4, 2, 3, 8, 7, 0, 4, 4, 7, 8, 8]],
  ] as const)(
    "with the partitioner %s matches librdkafka's %s for %i partitions",
    async (partitioner, _, count, theirs) => {
      expect(await chosen(keys, count, partitioner)).toEqual(theirs)
      expect(await chosen(keys.map(bytes), count, partitioner)).toEqual(theirs)
    },
  )
})

describe('a partitioner', () => {
  it('round-robin uses the partitions with a leader in turn, whatever the key', async () => {
    await using cluster = await FakeCluster.start()
    const topic = cluster.topic('t', 4)
    ;(topic.partitions[2] as { leader: number }).leader = -1
    const producer = cluster.client().producer({ partitioner: 'round-robin' })
    const sent = await producer.sendAll(Array.from({ length: 9 }, () => ({ topic: 't', key: 'same', value: 'x' })))
    const partitions = sent.map(({ partition }) => partition)
    expect([...new Set(partitions)].toSorted((a, b) => a - b)).toEqual([0, 1, 3])
    expect(partitions.slice(3)).toEqual(partitions.slice(0, -3))
  })

  it('that is a function gets the record as it was sent, unless the record names its partition', async () => {
    await using cluster = await FakeCluster.with('t', 3)
    const order = { encode: (id: number) => Buffer.of(id), decode: ([id = 0]: Uint8Array) => id }
    const producer = cluster
      .client()
      .producer({ value: order, partitioner: ({ value }, count) => (value ?? 0) % count })
    const sent = await producer.sendAll([
      { topic: 't', value: 4 },
      { topic: 't', value: 5 },
      { topic: 't', value: 5, partition: 0 },
    ])
    expect(sent.map(({ partition }) => partition)).toEqual([1, 2, 0])
  })

  it('that fails, or returns no partition, fails only its record', async () => {
    await using cluster = await FakeCluster.with('t', 3)
    const producer = cluster.client().producer({
      partitioner: ({ key }) => {
        if (key === 'bad') throw new Error('a bug')
        return key === 'far' ? 3 : 1
      },
    })
    const outcomes = await Promise.allSettled(
      ['bad', 'good', 'far'].map((key) => producer.send({ topic: 't', key, value: key })),
    )
    expect(
      outcomes.map((outcome) => (outcome.status === 'rejected' ? (outcome.reason as Error).message : null)),
    ).toEqual(['topic t: the partitioner failed: a bug', null, 'partition 3 of topic t: it has partitions 0 to 2'])
    expect(cluster.values('t', 1)).toEqual(['good'])
  })
})

describe('records without a key', () => {
  /** Sends a record every 2 ms to three brokers, and returns the share of the first. The others respond at once. */
  function shareOfSlowBroker(latencyMs: number, slow: readonly number[] = [1]): number {
    let nowMs = 0
    let draws = 0
    const world = { now: () => nowMs, random: () => (++draws * 0.618_034) % 1 }
    const requests = new InFlightRequests(world)
    const load = { isFilling: () => false, latencyMs: (broker: number) => requests.latencyMs(broker) }
    const chooser = new PartitionChooser(world, 'murmur2', load)
    const topic = { name: 't', partitions: [0, 1, 2].map((partition) => ({ partition, leader: partition + 1 })) }
    let count = 0
    for (; nowMs < 20_000; nowMs += 2) {
      const leader = chooser.choose({ topic: 't', value: 'x' }, topic as never) + 1
      if (leader === 1) count++
      requests.begin(leader, [])
      for (const request of [1, 2, 3].flatMap((broker) => requests.to(broker)))
        if (!slow.includes(request.broker) || nowMs - request.startedAt >= latencyMs) requests.end(request)
    }
    return count / 10_000
  }

  it('avoid a slow broker, but try it again from time to time', () => {
    expect(shareOfSlowBroker(300)).toBeLessThan(0.03)
    expect(shareOfSlowBroker(300)).toBeGreaterThan(3 * shareOfSlowBroker(Number.POSITIVE_INFINITY))
  })

  it('are spread evenly if a broker is merely distant, or if all are slow', () => {
    expect(shareOfSlowBroker(70)).toBeCloseTo(1 / 3, 1)
    expect(shareOfSlowBroker(300, [1, 2, 3])).toBeCloseTo(1 / 3, 1)
  })

  it('go to one partition for batchBytes at a time, even if all partitions have full batches', async () => {
    await using cluster = await FakeCluster.with('t', 3)
    const producer = cluster.client({}, { now: () => 0 }).producer({ batchBytes: 10_000 })
    const sent = await producer.sendAll(Array.from({ length: 3_000 }, () => ({ topic: 't', value: 'x'.repeat(100) })))
    const changes = sent.filter(({ partition }, at) => at > 0 && partition !== sent[at - 1]?.partition).length
    expect(changes).toBeGreaterThan(2)
    expect(changes).toBeLessThan(40)
  })

  it('do not pile up behind a request that gets no response', async () => {
    await using cluster = await FakeCluster.with('t', 3, 3)
    let nowMs = 0
    const producer = cluster.client({}, { now: () => nowMs }).producer({ lingerMs: 0, acks: 1 })
    const released = Promise.withResolvers<'pass'>()
    cluster.script(ProduceApi, () => released.promise)
    const sends = [producer.send({ topic: 't', partition: 0, value: 'held' })]
    await expect.poll(() => cluster.count(ProduceApi)).toBe(1)
    for (; nowMs < 900; nowMs += 10) {
      sends.push(producer.send({ topic: 't', value: 'x' }))
      await Promise.race([sends.at(-1), sleep(20)])
    }
    released.resolve('pass')
    await Promise.all(sends)
    expect(cluster.values('t', 0).length).toBeLessThan(30)
  })
})
