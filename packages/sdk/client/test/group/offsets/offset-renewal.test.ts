import { ErrorCode } from '@millrace/base'
import { EndTxnApi, OffsetCommitApi, OffsetFetchApi, TxnOffsetCommitApi } from '@millrace/protocol'
import { describe, expect, it, vi } from 'vitest'
import type { GroupConsumer } from '../../../src/index.ts'
import { FakeCluster } from '../../fake-cluster.ts'
import { ScriptedGroup } from '../scripted-group.ts'

const topic = 'refunds'
const INTERVAL_MS = 20_000

/**
 * Starts a member that has handled records beyond the committed offset of partition 0. Partition 1 has no committed
 * offset.
 */
async function join(cluster: FakeCluster): Promise<{ group: ScriptedGroup; consumer: GroupConsumer }> {
  const group = ScriptedGroup.on(cluster)
  cluster.write(topic, 0, 'a', 'b', 'c')
  group.committed.set('refunds/0', 1)
  group.metadata.set('refunds/0', 'file 7')
  group.leaderEpochs.set('refunds/0', 0)
  const consumer = cluster.client().consumer({ group: 'billing', topics: [topic], commit: 'manual' })
  void consumer.run(() => undefined)
  await expect.poll(() => consumer.uncommitted).toContainEqual({ topic, partition: 0, offset: 3 })
  return { group, consumer }
}

/** Holds request number `count` of this API until the returned function is called. */
function hold(cluster: FakeCluster, api: typeof OffsetFetchApi | typeof OffsetCommitApi, count: number): () => void {
  const { promise, resolve } = Promise.withResolvers<'pass'>()
  const held = api as typeof OffsetFetchApi
  cluster.script(held, () => (cluster.count(held) === count ? promise : 'pass'), Number.POSITIVE_INFINITY)
  return () => resolve('pass')
}

/**
 * Skips time in small steps. One large step could time out a heartbeat, and the requests queued behind it would be
 * retried.
 */
async function skipUntil(cluster: FakeCluster, group: ScriptedGroup, isDone: () => boolean): Promise<void> {
  while (!isDone()) {
    cluster.time.skip(2_000)
    let hasHeartbeats = false
    void group.heartbeats(2).then(() => (hasHeartbeats = true))
    await expect.poll(() => hasHeartbeats || isDone(), { interval: 2 }).toBe(true)
  }
}

/**
 * Commits an offset in a transaction, using a separate client with a logger. The scripted group does not see that
 * offset.
 */
function commitInTransaction(cluster: FakeCluster): Promise<void> {
  const success = { throttleTimeMs: 0, errorCode: ErrorCode.NONE }
  cluster.features.set('transaction.version', 2)
  cluster.script(TxnOffsetCommitApi, () => ({ ...success, topics: [] }))
  cluster.script(EndTxnApi, ({ request: { producerId } }) => ({ ...success, producerId, producerEpoch: 1 }))
  const logger = {
    debug: vi.fn<() => void>(),
    info: vi.fn<() => void>(),
    warn: vi.fn<() => void>(),
    error: vi.fn<() => void>(),
  }
  const offsets = [{ topic, partition: 0, offset: 3 }]
  const producer = cluster.client({ logger }).producer({ transactionalId: 'billing-1' })
  return producer.transaction((transaction) => transaction.commitOffsets({ group: 'billing', offsets }))
}

describe('the renewal of offsets', () => {
  it('commits what the group has stored again, at each interval and when the member closes', async () => {
    await using cluster = await FakeCluster.with(topic, 2)
    const { group, consumer } = await join(cluster)
    consumer.pause({ topic, partition: 0 })
    for (const commits of [1, 2]) {
      cluster.time.skip(INTERVAL_MS)
      await expect.poll(() => cluster.count(OffsetCommitApi)).toBe(commits)
      await group.heartbeats(2)
    }
    await consumer.close()
    expect(cluster.count(OffsetCommitApi)).toBe(3)
    const stored = [group.committed, group.metadata, group.leaderEpochs].flatMap((values) => [...values.values()])
    expect(stored).toEqual([1, 'file 7', 0])
  })

  it.each([
    { kind: 'a commit', requests: 1 },
    { kind: 'a transaction', requests: 0 },
  ])('leaves out an offset that $kind changes while it is being read', async ({ kind, requests }) => {
    await using cluster = await FakeCluster.with(topic, 2)
    const release = hold(cluster, OffsetFetchApi, 2)
    const { group, consumer } = await join(cluster)
    await skipUntil(cluster, group, () => cluster.count(OffsetFetchApi) >= 2)
    const committing = kind === 'a commit' ? consumer.commit() : await commitInTransaction(cluster)
    release()
    await committing
    await group.heartbeats(3)
    expect(cluster.count(OffsetCommitApi)).toBe(requests)
  })

  it.each([
    { writer: 'an unanswered commit of its own', stored: 2, renewed: 3 },
    { writer: 'somebody else', stored: 1, renewed: 1 },
  ])('commits $renewed if $writer has replaced 3 with $stored', async ({ stored, renewed }) => {
    await using cluster = await FakeCluster.with(topic, 2)
    cluster.script(OffsetCommitApi, () => 'close')
    const { group, consumer } = await join(cluster)
    for (const offset of [2, 3]) await consumer.commit([{ topic, partition: 0, offset }])
    group.committed.set('refunds/0', stored)
    await skipUntil(cluster, group, () => cluster.count(OffsetCommitApi) > 3)
    await consumer.close()
    expect(group.committed.get('refunds/0')).toBe(renewed)
  })

  it('rejoins after the rebalance timeout if it gets no response while a handler hangs', async () => {
    await using cluster = await FakeCluster.with(topic, 2)
    cluster.script(OffsetCommitApi, () => 'close')
    const group = ScriptedGroup.on(cluster)
    group.committed.set('refunds/0', 0)
    cluster.write(topic, 0, 'a')
    const options = { group: 'billing', topics: [topic], commit: 'manual', rebalanceTimeoutMs: 3_000 } as const
    const consumer = cluster.client().consumer(options)
    const hanging = Promise.withResolvers<void>()
    const started: number[] = []
    void consumer.run({ concurrency: 2 }, async ({ partition }) => {
      if (started.push(partition) === 1) await hanging.promise
    })
    try {
      await expect.poll(() => started).toEqual([0])
      for (let ms = 0; ms < INTERVAL_MS + 10_000; ms += 2_000) {
        cluster.time.skip(2_000)
        await group.heartbeats(2)
      }
      expect(cluster.count(OffsetCommitApi)).toBeGreaterThan(0)
      cluster.write(topic, 1, 'b')
      await expect.poll(() => started).toContain(1)
    } finally {
      hanging.resolve()
    }
  })

  it('completes before a transaction commits the same partition', async () => {
    await using cluster = await FakeCluster.with(topic, 2)
    const release = hold(cluster, OffsetCommitApi, 1)
    const { group } = await join(cluster)
    await skipUntil(cluster, group, () => cluster.count(OffsetCommitApi) >= 1)
    const committing = commitInTransaction(cluster)
    // Let a few round trips pass. If the transaction were not blocked, it would send TxnOffsetCommit in this time.
    for (let round = 0; round < 5; round++) await cluster.client().admin.listTopics()
    expect(cluster.count(TxnOffsetCommitApi)).toBe(0)
    release()
    await committing
    expect(cluster.count(TxnOffsetCommitApi)).toBe(1)
  })
})
