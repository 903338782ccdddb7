import { setImmediate as nextTurn } from 'node:timers/promises'
import { ErrorCode } from '@millrace/base'
import { OffsetCommitApi } from '@millrace/protocol'
import { describe, expect, it } from 'vitest'
import { CommitQueue } from '../../../src/group/offsets/commit-queue.ts'
import type { GroupConsumer, NewOffset } from '../../../src/index.ts'
import { FakeCluster } from '../../fake-cluster.ts'
import { ScriptedGroup } from '../scripted-group.ts'

const topic = 'orders'
const at = (partition: number, offset: number): NewOffset => ({ topic, partition, offset })

it.each([
  { partitions: [0, 0, 1, 0], inFlight: [[0]], next: [1, 2, 3] },
  { partitions: [0, 1, 2, 3, 4, 5, 6], inFlight: [[0], [1], [2], [3], [4]], next: [5, 6] },
])('commits of the partitions $partitions wait only if they must, and then share a request', async (expected) => {
  const requests: (readonly number[])[] = []
  const response = Promise.withResolvers<void>()
  const queue = new CommitQueue<number>((commits) => {
    requests.push(commits)
    return response.promise
  })
  for (const [index, partition] of expected.partitions.entries()) {
    queue.merge([{ topic, partition }], index)
    await nextTurn()
  }
  expect(requests).toEqual(expected.inFlight)
  response.resolve()
  await nextTurn()
  expect(requests).toEqual([...expected.inFlight, expected.next])
})

describe('commits that share a request', () => {
  async function join(cluster: FakeCluster): Promise<GroupConsumer> {
    const consumer = cluster.client().consumer({ group: 'billing', topics: [topic], commit: 'manual' })
    void consumer.run(() => undefined)
    await expect.poll(() => consumer.assignment).toHaveLength(2)
    await consumer.positionsKnown()
    return consumer
  }

  /** Fails partition 1 of the first commit with this error. The scripted group sees only later commits. */
  function refuseOnce(cluster: FakeCluster, code: ErrorCode): void {
    const partitions = [ErrorCode.NONE, code].map((errorCode, partitionIndex) => ({ partitionIndex, errorCode }))
    cluster.script(OffsetCommitApi, ({ request }) => ({
      throttleTimeMs: 0,
      topics: request.topics.map((requested) => ({ ...requested, partitions })),
    }))
  }

  it('store the last offset of each partition, even if it returns to the committed one', async () => {
    await using cluster = await FakeCluster.with(topic, 2)
    const group = ScriptedGroup.on(cluster)
    const consumer = await join(cluster)
    await consumer.commit([at(0, 5)])
    await Promise.all([at(0, 7), at(1, 1), at(1, 2), at(0, 5)].map((offset) => consumer.commit([offset])))
    expect(Object.fromEntries(group.committed)).toEqual({ 'orders/0': 5, 'orders/1': 2 })
    expect(cluster.count(OffsetCommitApi)).toBe(2)
  })

  it('fail only for their own errors', async () => {
    await using cluster = await FakeCluster.with(topic, 2)
    refuseOnce(cluster, ErrorCode.OFFSET_METADATA_TOO_LARGE)
    const group = ScriptedGroup.on(cluster)
    const consumer = await join(cluster)
    const offsets = [at(0, 1), at(1, 1), { ...at(1, 2), metadata: 'too large' }]
    const outcomes = await Promise.allSettled(offsets.map((offset) => consumer.commit([offset])))
    expect(outcomes.map(({ status }) => status)).toEqual(['fulfilled', 'fulfilled', 'rejected'])
    expect(Object.fromEntries(group.committed)).toEqual({ 'orders/1': 1 })
  })

  it('do not rewind the next owner of a lost partition', async () => {
    await using cluster = await FakeCluster.with(topic, 2)
    let isAway = true
    cluster.script(OffsetCommitApi, () => (isAway ? 'close' : 'pass'), Number.POSITIVE_INFINITY)
    const group = ScriptedGroup.on(cluster)
    const consumer = await join(cluster)
    const stale = Promise.allSettled([consumer.commit([at(0, 1)]), consumer.commit([at(0, 2)])])
    await expect.poll(() => cluster.count(OffsetCommitApi)).toBeGreaterThan(0)
    group.refusal = ErrorCode.FENCED_MEMBER_EPOCH
    group.assign([1])
    group.committed.set('orders/0', 500)
    await expect.poll(() => consumer.assignment).toHaveLength(1)
    isAway = false
    expect((await stale).map(({ status }) => status)).toEqual(['rejected', 'rejected'])
    await consumer.close()
    expect(group.committed.get('orders/0')).toBe(500)
  })

  it.each(['positions', 'offsets'])('still store the kept partitions if their %s race a revocation', async (kind) => {
    await using cluster = await FakeCluster.with(topic, 2)
    const group = ScriptedGroup.on(cluster)
    const consumer = await join(cluster)
    for (const partition of [0, 1]) consumer.pause({ topic, partition })
    let offset = 0
    // The chains overlap, so that a commit is always waiting when the partition is released.
    const chain = async (): Promise<void> => {
      while (consumer.assignment.length === 2) {
        const offsets = [at(0, ++offset), at(1, offset)]
        if (kind === 'positions')
          await Promise.all([0, 1].map((partition) => consumer.seek({ topic, partition }, { offset })))
        await consumer.commit(kind === 'offsets' ? offsets : undefined)
      }
    }
    group.assign([1])
    await Promise.all([chain(), nextTurn().then(chain)])
    expect(group.committed.get('orders/1')).toBe(offset)
  })

  it('are retried while the coordinator does not know an existing topic, but not for a deleted one', async () => {
    await using cluster = await FakeCluster.with(topic, 2)
    refuseOnce(cluster, ErrorCode.UNKNOWN_TOPIC_ID)
    const group = ScriptedGroup.on(cluster)
    const consumer = await join(cluster)
    await consumer.commit([at(1, 1)])
    expect(group.committed.get('orders/1')).toBe(1)
    cluster.topics.delete(topic)
    await consumer.commit([at(1, 2)])
    expect(cluster.count(OffsetCommitApi)).toBe(3)
  })

  it('do not undo a later one when they are retried', async () => {
    await using cluster = await FakeCluster.with(topic, 2)
    refuseOnce(cluster, ErrorCode.STALE_MEMBER_EPOCH)
    const group = ScriptedGroup.on(cluster)
    const consumer = await join(cluster)
    await Promise.all([consumer.commit([at(0, 1), at(1, 1)]), consumer.commit([at(0, 2)])])
    expect(Object.fromEntries(group.committed)).toEqual({ 'orders/1': 1 })
  })
})
