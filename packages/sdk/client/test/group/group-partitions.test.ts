import { ErrorCode } from '@millrace/base'
import { ConsumerGroupHeartbeatApi, FetchApi, OffsetFetchApi } from '@millrace/protocol'
import { describe, expect, it } from 'vitest'
import { text } from '../../src/index.ts'
import { FakeCluster } from '../fake-cluster.ts'
import { answerOffsets, ScriptedGroup } from './scripted-group.ts'

const TOPIC = 'orders'

/** Reports a pending transactional commit for some partitions, and the committed offset 0 for the rest. */
function commitSoon(cluster: FakeCluster, isUnstable: (partition: number) => boolean): void {
  const unstable = { committedOffset: -1, errorCode: ErrorCode.UNSTABLE_OFFSET_COMMIT }
  const stable = { committedOffset: 0, errorCode: ErrorCode.NONE }
  cluster.script(
    OffsetFetchApi,
    ({ request }) => answerOffsets(request, (_, partition) => (isUnstable(partition) ? unstable : stable)),
    Number.POSITIVE_INFINITY,
  )
}

describe('a partition whose offset a transaction is about to commit', () => {
  it('does not keep the others from being read', async () => {
    await using cluster = await FakeCluster.with(TOPIC, 2)
    let isOpen = true
    commitSoon(cluster, (partition) => isOpen && partition === 0)
    ScriptedGroup.on(cluster)
    cluster.write(TOPIC, 0, 'waiting')
    cluster.write(TOPIC, 1, 'other')
    const seen: (string | null)[] = []
    const consumer = cluster.client().consumer({ group: 'billing', topics: [TOPIC], value: text })
    const running = consumer.run(({ value }) => void seen.push(value))
    await expect.poll(() => seen).toEqual(['other'])
    isOpen = false
    await expect.poll(() => seen).toEqual(['other', 'waiting'])
    await consumer.close()
    await running
  })

  it('is read once, although the member has lost it and got it again meanwhile', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    let isOpen = true
    commitSoon(cluster, () => isOpen)
    const group = ScriptedGroup.on(cluster)
    cluster.write(TOPIC, 0, 'a', 'b')
    const seen: (string | null)[] = []
    const options = { group: 'billing', topics: [TOPIC], value: text, maxWaitMs: 20 }
    const consumer = cluster.client().consumer(options)
    cluster.time.hurry()
    const running = consumer.run(({ value }) => void seen.push(value))
    await expect.poll(() => cluster.count(OffsetFetchApi)).toBeGreaterThan(0)
    group.refusal = ErrorCode.FENCED_MEMBER_EPOCH
    await expect.poll(() => group.refusal).toBe(ErrorCode.NONE)
    const requested = cluster.count(OffsetFetchApi)
    await expect.poll(() => cluster.count(OffsetFetchApi)).toBeGreaterThan(requested + 1)
    isOpen = false
    await expect.poll(() => seen.length).toBe(2)
    // Wait for several fetches. If the consumer had started reading the partition twice, duplicates would show by then.
    const fetches = cluster.count(FetchApi)
    await expect.poll(() => cluster.count(FetchApi)).toBeGreaterThan(fetches + 15)
    cluster.write(TOPIC, 0, 'c')
    await expect.poll(() => seen.at(-1)).toBe('c')
    await consumer.close()
    await running
    expect(seen).toEqual(['a', 'b', 'c'])
  })
})

describe('a member that the group removes while it gives a partition up', () => {
  it('reads its new partitions while a record of the lost one is in progress, and skips onRevoke for it', async () => {
    await using cluster = await FakeCluster.with(TOPIC, 2)
    const group = ScriptedGroup.on(cluster)
    cluster.write(TOPIC, 0, 'slow')
    const seen: (string | null)[] = []
    const revoked: number[] = []
    const { promise: released, resolve: release } = Promise.withResolvers<void>()
    const consumer = cluster.client().consumer({
      group: 'billing',
      topics: [TOPIC],
      value: text,
      onRevoke: (partitions) => void revoked.push(...partitions.map(({ partition }) => partition)),
    })
    const running = consumer.run({ concurrency: 2 }, ({ value }) => {
      seen.push(value)
      return value === 'slow' ? released : undefined
    })
    await expect.poll(() => seen).toEqual(['slow'])
    group.assign([1])
    const beats = cluster.count(ConsumerGroupHeartbeatApi)
    await expect.poll(() => cluster.count(ConsumerGroupHeartbeatApi)).toBeGreaterThan(beats + 2)
    group.refusal = ErrorCode.FENCED_MEMBER_EPOCH
    await expect.poll(() => group.refusal).toBe(ErrorCode.NONE)
    cluster.write(TOPIC, 1, 'next')
    await expect.poll(() => seen).toEqual(['slow', 'next'])
    release()
    await consumer.close()
    await running
    expect(revoked).toEqual([1])
  })
})

describe('a handler whose partition is being given up', () => {
  it('can still pause it, and seek back to the record at which the next member starts', async () => {
    await using cluster = await FakeCluster.with(TOPIC, 2)
    cluster.write(TOPIC, 0, 'a', 'b')
    const group = ScriptedGroup.on(cluster)
    const consumer = cluster.client().consumer({ group: 'billing', topics: [TOPIC] })
    const running = consumer.run(async ({ topic, partition, offset }) => {
      if (offset === 0) return
      group.assign([1])
      const beats = cluster.count(ConsumerGroupHeartbeatApi)
      await expect.poll(() => cluster.count(ConsumerGroupHeartbeatApi)).toBeGreaterThan(beats + 2)
      consumer.pause({ topic, partition })
      await consumer.seek({ topic, partition }, { offset })
    })
    await expect.poll(() => consumer.assignment).toHaveLength(1)
    await consumer.close()
    await running
    expect(group.committed.get(`${TOPIC}/0`)).toBe(1)
  })
})

describe('a member that is closed while the program gives a partition up', () => {
  it('calls onRevoke once per partition, and waits for it', async () => {
    await using cluster = await FakeCluster.with(TOPIC, 2)
    const group = ScriptedGroup.on(cluster)
    const revoked: number[] = []
    const { promise: stored, resolve: store } = Promise.withResolvers<void>()
    const consumer = cluster.client().consumer({
      group: 'billing',
      topics: [TOPIC],
      commit: 'manual',
      onRevoke: (partitions) => {
        revoked.push(...partitions.map(({ partition }) => partition))
        return stored
      },
    })
    const running = consumer.run(() => undefined)
    await expect.poll(() => consumer.assignment).toHaveLength(2)
    await expect.poll(() => cluster.count(FetchApi)).toBeGreaterThan(0)
    group.assign([1])
    await expect.poll(() => revoked).toEqual([0])
    const closed = consumer.close()
    await expect.poll(() => revoked).toEqual([0, 1])
    store()
    await closed
    await running
    expect(revoked).toEqual([0, 1])
  })
})

describe('records of paused partitions', () => {
  it('leave memory for other partitions, and are delivered after resume', async () => {
    await using cluster = await FakeCluster.with(TOPIC, 3)
    ScriptedGroup.on(cluster)
    const names = ['a', 'b', 'c', 'd', 'e', 'f']
    const pad = '.'.repeat(250)
    for (const partition of [0, 1]) for (const name of names) cluster.write(TOPIC, partition, name + pad)
    const consumer = cluster
      .client()
      .consumer({ group: 'billing', topics: [TOPIC], value: text, prefetchBytes: 4_000, maxWaitMs: 20 })
    const seen: string[][] = [[], [], []]
    let isOther = false
    for await (const { value, partition } of consumer) {
      seen[partition]?.push((value ?? '').slice(0, 1))
      if (partition === 2) {
        isOther = true
        for (const paused of [0, 1]) consumer.resume({ topic: TOPIC, partition: paused })
      }
      if (!isOther) consumer.pause({ topic: TOPIC, partition })
      if (!isOther && seen[0]?.length === 1 && seen[1]?.length === 1) cluster.write(TOPIC, 2, 'x')
      if (seen.flat().length === 13) break
    }
    expect(seen).toEqual([names, names, ['x']])
  })
})

describe('a program that is notified of its partitions', () => {
  it('can commit an offset for each', async () => {
    await using cluster = await FakeCluster.with(TOPIC, 2)
    const group = ScriptedGroup.on(cluster)
    const committed: Promise<void>[] = []
    const consumer = cluster.client().consumer({
      group: 'billing',
      topics: [TOPIC],
      commit: 'manual',
      onRebalance: ({ assigned }) => {
        if (assigned.length > 0)
          committed.push(consumer.commit(assigned.map((topicPartition) => ({ ...topicPartition, offset: 7 }))))
      },
    })
    const running = consumer.run(() => undefined)
    await expect.poll(() => committed).toHaveLength(1)
    await Promise.all(committed)
    expect([...group.committed.values()]).toEqual([7, 7])
    await consumer.close()
    await running
  })

  it('can pause each, and go to another offset, before it gets a record', async () => {
    await using cluster = await FakeCluster.with(TOPIC, 3)
    const group = ScriptedGroup.on(cluster)
    group.committed.set(`${TOPIC}/1`, 0)
    for (const partition of [0, 1, 2]) cluster.write(TOPIC, partition, `a${partition}`, `b${partition}`)
    const seen: string[] = []
    const consumer = cluster.client().consumer({
      group: 'billing',
      topics: [TOPIC],
      value: text,
      onRebalance: async ({ assigned }) => {
        for (const topicPartition of assigned)
          if (topicPartition.partition < 2) await consumer.seek(topicPartition, { offset: 1 })
          else consumer.pause(topicPartition)
      },
    })
    const running = consumer.run(({ value }) => void seen.push(value ?? ''))
    await expect.poll(() => seen.toSorted()).toEqual(['b0', 'b1'])
    consumer.resume({ topic: TOPIC, partition: 2 })
    await expect.poll(() => seen.toSorted()).toEqual(['a2', 'b0', 'b1', 'b2'])
    await consumer.close()
    await running
  })
})
