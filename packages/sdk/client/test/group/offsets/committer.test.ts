import { ErrorCode } from '@millrace/base'
import { ConsumerGroupHeartbeatApi, ListOffsetsApi, OffsetCommitApi } from '@millrace/protocol'
import { describe, expect, it } from 'vitest'
import { text } from '../../../src/index.ts'
import { FakeCluster } from '../../fake-cluster.ts'
import { ScriptedGroup } from '../scripted-group.ts'

const TOPIC = 'orders'

describe('a commit that is repeated', () => {
  it('is given up when the group has given the partitions to others meanwhile, although the member has joined again', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    cluster.write(TOPIC, 0, 'a')
    const joins = (): number =>
      cluster.seen.filter(({ api, request }) => {
        const { memberEpoch } = request as { readonly memberEpoch?: number }
        return api === 'ConsumerGroupHeartbeat' && memberEpoch === 0
      }).length
    // The coordinator cannot be reached until the member has joined again.
    cluster.script(OffsetCommitApi, () => (joins() < 2 ? 'close' : 'pass'), Number.POSITIVE_INFINITY)
    const group = ScriptedGroup.on(cluster)
    const consumer = cluster.client().consumer({ group: 'billing', topics: [TOPIC], commit: 'manual', value: text })
    let commits = 0
    for await (const { value } of consumer) {
      expect(value).toBe('a')
      // The record is redelivered after the member rejoins.
      if (commits++ > 0) break
      group.refusal = ErrorCode.FENCED_MEMBER_EPOCH
      await expect(consumer.commit()).rejects.toMatchObject({ code: ErrorCode.UNKNOWN_MEMBER_ID })
    }
    expect(group.committed.size).toBe(0)
  })
})

describe('a commit that the program does not wait for', () => {
  it('is made before the partition is given to another member, whose commits it would undo', async () => {
    await using cluster = await FakeCluster.with(TOPIC, 2)
    cluster.write(TOPIC, 0, null)
    let isAway = true
    cluster.script(OffsetCommitApi, () => (isAway ? 'close' : 'pass'), Number.POSITIVE_INFINITY)
    const group = ScriptedGroup.on(cluster)
    const consumer = cluster.client().consumer({ group: 'billing', topics: [TOPIC], commit: 'manual' })
    const commits: Promise<void>[] = []
    const running = consumer.run(({ topic, partition }) => {
      commits.push(consumer.commit([{ topic, partition, offset: 1 }]))
    })
    await expect.poll(() => cluster.count(OffsetCommitApi)).toBeGreaterThan(0)
    group.assign([1])
    const beats = cluster.count(ConsumerGroupHeartbeatApi)
    await expect.poll(() => cluster.count(ConsumerGroupHeartbeatApi)).toBeGreaterThan(beats + 3)
    expect(consumer.assignment).toHaveLength(2)
    isAway = false
    await expect.poll(() => consumer.assignment).toHaveLength(1)
    expect(group.committed.get(`${TOPIC}/0`)).toBe(1)
    await Promise.all(commits)
    await consumer.close()
    await running
  })
})

describe('a commit of offsets that the program has kept', () => {
  it("does not undo another member's commit in a regained partition, unless the application seeks back", async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    cluster.write(TOPIC, 0, 'a', 'b', 'c', 'd')
    const group = ScriptedGroup.on(cluster)
    const topicPartition = { topic: TOPIC, partition: 0 }
    const name = `${TOPIC}/0`
    group.committed.set(name, 2)
    const reasons: string[] = []
    const consumer = cluster.client().consumer({
      group: 'billing',
      topics: [TOPIC],
      commit: 'manual',
      onRebalance: ({ reason }) => {
        reasons.push(reason)
        // Simulate another member briefly owning the partition and committing offset 3.
        if (reason === 'fenced') group.committed.set(name, 3)
      },
    })
    const running = consumer.run(() => undefined)
    await expect.poll(() => reasons).toEqual(['rebalance'])
    // Kafka lets a member commit any offset of its partitions.
    await consumer.commit([{ ...topicPartition, offset: 1 }])
    expect(group.committed.get(name)).toBe(1)
    group.refusal = ErrorCode.UNKNOWN_MEMBER_ID
    await expect.poll(() => reasons).toEqual(['rebalance', 'fenced', 'rebalance'])
    await consumer.commit([{ ...topicPartition, offset: 2 }])
    expect(group.committed.get(name)).toBe(3)
    await consumer.commit([{ ...topicPartition, offset: 4 }])
    await consumer.commit([{ ...topicPartition, offset: 3 }])
    expect(group.committed.get(name)).toBe(3)
    await consumer.seek(topicPartition, { offset: 2 })
    await consumer.commit([{ ...topicPartition, offset: 2 }])
    expect(group.committed.get(name)).toBe(2)
    await consumer.close()
    await running
  })
})

describe('a commit whose answer is missing', () => {
  it('does not prevent committing the previous offset again', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    cluster.write(TOPIC, 0, 'a', 'b')
    let isLost = false
    cluster.script(
      OffsetCommitApi,
      () => {
        if (isLost) group.committed.set(`${TOPIC}/0`, 2)
        return isLost ? 'close' : 'pass'
      },
      Number.POSITIVE_INFINITY,
    )
    const group = ScriptedGroup.on(cluster)
    const topicPartition = { topic: TOPIC, partition: 0 }
    const consumer = cluster
      .client({ retryTimeoutMs: 100 })
      .consumer({ group: 'billing', topics: [TOPIC], commit: 'manual', value: text })
    for await (const { value } of consumer) {
      await consumer.commit([{ ...topicPartition, offset: 1 }])
      if (value === 'a') continue
      isLost = true
      await expect(consumer.commit([{ ...topicPartition, offset: 2 }])).rejects.toThrow('closed by the broker')
      isLost = false
      await consumer.commit([{ ...topicPartition, offset: 1 }])
      break
    }
    expect(group.committed.get(`${TOPIC}/0`)).toBe(1)
  })
})

describe('a commit in onRevoke', () => {
  it('leaves out the record that the loop is handling in another partition', async () => {
    await using cluster = await FakeCluster.with(TOPIC, 2)
    cluster.write(TOPIC, 0, 'handled', 'fails')
    const group = ScriptedGroup.on(cluster)
    const onRevoke = (): Promise<void> => consumer.commit()
    const consumer = cluster.client().consumer({ group: 'billing', topics: [TOPIC], commit: 'manual', onRevoke })
    for await (const { offset } of consumer) {
      if (offset === 0) continue
      group.assign([0])
      await expect.poll(() => consumer.assignment).toHaveLength(1)
      break
    }
    expect(group.committed.get(`${TOPIC}/0`)).toBe(1)
  })

  it('gives a recreated topic no offset of the old one, although its start is found meanwhile', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    cluster.write(TOPIC, 0, 'old 0', 'old 1')
    const group = ScriptedGroup.on(cluster)
    const revoking = Promise.withResolvers<void>()
    const onRevoke = async (): Promise<void> => {
      revoking.resolve()
      await group.heartbeats(3)
      await consumer.commit()
      await consumer.commit([{ topic: TOPIC, partition: 0, offset: 2 }])
    }
    const consumer = cluster.client().consumer({ group: 'billing', topics: [TOPIC], commit: 'manual', onRevoke })
    let handled = 0
    const running = consumer.run(() => void handled++)
    await expect.poll(() => handled).toBe(2)
    cluster.script(ListOffsetsApi, async () => {
      group.assign([])
      await revoking.promise
      return 'pass' as const
    })
    cluster.topic(TOPIC)
    cluster.write(TOPIC, 0, 'new 0', 'new 1', 'new 2')
    await expect.poll(() => consumer.assignment).toEqual([])
    await consumer.close()
    await running
    expect({ handled, committed: [...group.committed] }).toEqual({ handled: 2, committed: [] })
  })
})
