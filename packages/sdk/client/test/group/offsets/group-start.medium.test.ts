import { encodeBatch } from '@millrace/records'
import { describe, expect, it } from 'vitest'
import { type GroupConsumer, type GroupConsumerOptions, text } from '../../../src/index.ts'
import { FakeCluster } from '../../fake-cluster.ts'
import { ScriptedGroup } from '../scripted-group.ts'

const TOPIC = 'orders'

interface Reader {
  readonly consumer: GroupConsumer<Uint8Array, string | null>
  readonly seen: (string | null)[]
  close(): Promise<void>
}

/** Adds a partition that has a record already. */
function grow(cluster: FakeCluster, value: string): void {
  const partitions = cluster.topics.get(TOPIC)?.partitions ?? []
  partitions.push({ leader: 1, epoch: 0, start: 0, batches: [] })
  cluster.write(TOPIC, partitions.length - 1, value)
}

/** Starts a consumer at `latest`, with a short metadata age so that it finds new partitions quickly. */
function read(cluster: FakeCluster, options: Partial<GroupConsumerOptions<Uint8Array, string>> = {}): Reader {
  const consumer = cluster.client({ metadataMaxAgeMs: 50 }).consumer({
    group: 'billing',
    topics: [TOPIC],
    from: 'latest',
    commitIntervalMs: 10,
    maxWaitMs: 20,
    value: text,
    ...options,
  })
  const seen: (string | null)[] = []
  const running = consumer.run(({ value }) => void seen.push(value))
  const close = async (): Promise<void> => {
    await consumer.close()
    await running
  }
  return { consumer, seen, close }
}

describe("a group that begins with 'latest'", () => {
  it('reads a partition that is added later from its first record', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    cluster.write(TOPIC, 0, 'old')
    const group = ScriptedGroup.on(cluster)
    const reader = read(cluster)
    await expect.poll(() => group.committed.get(`${TOPIC}/0`)).toBe(1)
    grow(cluster, 'new')
    group.assign([0, 1])
    await expect.poll(() => reader.seen).toEqual(['new'])
    await reader.close()
  })

  it.each([
    ['matches its pattern', [/orders.*/]],
    ['did not exist', [TOPIC, 'orders-2']],
  ])('reads a topic that is created later, and %s before, from its first record', async (_, topics) => {
    await using cluster = await FakeCluster.with(TOPIC)
    cluster.write(TOPIC, 0, 'old')
    const group = ScriptedGroup.on(cluster)
    const reader = read(cluster, { topics })
    await expect.poll(() => group.committed.get(`${TOPIC}/0`)).toBe(1)
    cluster.topic('orders-2')
    cluster.write('orders-2', 0, 'new')
    await expect
      .poll(() => {
        group.assign([0])
        return reader.seen
      })
      .toEqual(['new'])
    await reader.close()
  })

  it('reads what is written as soon as a partition has a leader, if it had none at the start', async () => {
    await using cluster = await FakeCluster.with(TOPIC, 2)
    cluster.write(TOPIC, 1, 'old')
    cluster.partition(TOPIC, 1).leader = -1
    const group = ScriptedGroup.on(cluster)
    const reader = read(cluster)
    await expect.poll(() => group.committed.get(`${TOPIC}/0`)).toBe(0)
    Object.assign(cluster.partition(TOPIC, 1), { leader: 1, epoch: 1 })
    cluster.append(TOPIC, 1, encodeBatch([{ timestamp: Date.now(), key: null, value: Buffer.from('new') }]))
    await expect.poll(() => group.committed.get(`${TOPIC}/1`)).toBe(2)
    await reader.close()
    expect(reader.seen).toEqual(['new'])
  })

  it('reads a partition from its first record that was added while no member ran', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    cluster.write(TOPIC, 0, 'old')
    const group = ScriptedGroup.on(cluster)
    const first = read(cluster)
    await expect.poll(() => group.committed.get(`${TOPIC}/0`)).toBe(1)
    await first.close()
    grow(cluster, 'new')
    const second = read(cluster)
    await expect.poll(() => second.seen).toEqual(['new'])
    await expect.poll(() => group.committed.get(`${TOPIC}/1`)).toBe(1)
    await second.close()
    grow(cluster, 'newer')
    const third = read(cluster)
    await expect.poll(() => third.seen).toEqual(['newer'])
    await third.close()
  })

  it('reads such a partition from its first record although the program has committed one of the others with metadata of its own', async () => {
    await using cluster = await FakeCluster.with(TOPIC, 2)
    for (const partition of [0, 1]) cluster.write(TOPIC, partition, 'old')
    const group = ScriptedGroup.on(cluster)
    const first = read(cluster, { commit: 'manual' })
    await expect.poll(() => first.consumer.assignment).toHaveLength(2)
    await first.consumer.commit([
      { topic: TOPIC, partition: 0, offset: 1, metadata: 'mine' },
      { topic: TOPIC, partition: 1, offset: 1 },
    ])
    await first.close()
    expect([...group.metadata.values()]).toEqual(['mine', 'partitions=2'])
    grow(cluster, 'new')
    const second = read(cluster)
    await expect.poll(() => second.seen).toEqual(['new'])
    await second.close()
  })

  it('starts at the end of each existing partition, even if another member committed its start first', async () => {
    await using cluster = await FakeCluster.with(TOPIC, 2)
    for (const partition of [0, 1]) cluster.write(TOPIC, partition, 'old')
    const group = ScriptedGroup.on(cluster)
    group.assign([0])
    const first = read(cluster)
    await expect.poll(() => group.committed.get(`${TOPIC}/0`)).toBe(1)
    await first.close()
    group.assign([1])
    const second = read(cluster)
    await expect.poll(() => group.committed.get(`${TOPIC}/1`)).toBe(1)
    cluster.write(TOPIC, 1, 'new')
    await expect.poll(() => second.seen).toEqual(['new'])
    await second.close()
  })

  it('reads a topic of its pattern from the first record that was created while no member ran', async () => {
    await using cluster = await FakeCluster.with('orders-a')
    const group = ScriptedGroup.on(cluster)
    const first = read(cluster, { topics: [/orders-.*/] })
    await expect.poll(() => group.committed.get('orders-a/0')).toBe(0)
    await first.close()
    cluster.topic('orders-b')
    cluster.append('orders-b', 0, encodeBatch([{ timestamp: Date.now(), key: null, value: Buffer.from('new') }]))
    const second = read(cluster, { topics: [/orders-.*/] })
    await expect.poll(() => group.committed.get('orders-b/0')).toBe(1)
    await second.close()
    expect(second.seen).toEqual(['new'])
  })

  it('reads each partition of such a topic, even if another member committed its start first', async () => {
    await using cluster = await FakeCluster.with('orders-a', 2)
    const group = ScriptedGroup.on(cluster)
    const first = read(cluster, { topics: [/orders-.*/] })
    await expect.poll(() => group.committed.size).toBe(2)
    await first.close()
    cluster.topic('orders-b', 2)
    for (const partition of [0, 1]) {
      const record = { timestamp: Date.now(), key: null, value: Buffer.from('new') }
      cluster.append('orders-b', partition, encodeBatch([record]))
      group.assign([partition])
      const member = read(cluster, { topics: [/orders-.*/] })
      await expect.poll(() => group.committed.get(`orders-b/${partition}`)).toBe(1)
      await member.close()
      expect(member.seen).toEqual(['new'])
    }
  })

  it.each([
    ['its name', [/orders-.*/, 'payments']],
    ['a wider pattern', [/orders-.*|payments/]],
  ])('begins at the end of an old topic that the program adds later with %s', async (_, topics) => {
    await using cluster = await FakeCluster.with('orders-a')
    cluster.topic('payments')
    const group = ScriptedGroup.on(cluster)
    const first = read(cluster, { topics: [/orders-.*/] })
    await expect.poll(() => group.committed.get('orders-a/0')).toBe(0)
    await first.close()
    cluster.append('payments', 0, encodeBatch([{ timestamp: Date.now(), key: null, value: Buffer.from('old') }]))
    const second = read(cluster, { topics })
    await expect.poll(() => group.committed.get('payments/0')).toBe(1)
    await second.close()
    expect(second.seen).toEqual([])
  })
})
