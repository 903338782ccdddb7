import { ErrorCode } from '@millrace/base'
import { describe, expect, test } from 'vitest'
import type { CoordinatorRecord } from '@millrace/base'
import type { OffsetFetchResponse } from '../shapes.ts'
import { compacted, ShardHarness } from '../shard-harness.ts'

const CHECK_MS = 600_000

/** Commits an offset for topic `t`, and then deletes and recreates the topic. */
function recreated({ newPartitions = 1, retentionMs = -1 } = {}): ShardHarness {
  const harness = new ShardHarness()
  harness.topics.set('t', 1)
  expect(harness.commit({ 't:0': 1000 }, { retentionMs })).toEqual([ErrorCode.NONE])
  harness.topics.delete('t')
  harness.topics.set('t', newPartitions)
  return harness
}

describe('the offset of a deleted topic', () => {
  test.each([
    ['same coordinator', () => {}],
    ['new coordinator', (harness: ShardHarness) => harness.reload()],
    ['new coordinator, compacted log', (harness: ShardHarness) => harness.reload(compacted(harness.log))],
  ])('does not belong to a new topic of the same name (%s)', (_, change) => {
    const harness = recreated()
    change(harness)
    expect(harness.fetch(['t:0'])).toEqual({ 't:0': -1 })
    expect(harness.fetch()).toEqual({})
    expect([...(harness.shard.group('g')?.offsets() ?? [])]).toEqual([])
    expect(harness.commit({ 't:0': 5 })).toEqual([ErrorCode.NONE])
    change(harness)
    expect(harness.fetch()).toEqual({ 't:0': 5 })
  })

  test.each([false, true])(
    'does not belong to the new one if it has its own retention time (new coordinator: %s)',
    (isNew) => {
      const harness = recreated({ retentionMs: 10 * CHECK_MS })
      if (isNew) harness.reload()
      expect(harness.fetch(['t:0'])).toEqual({ 't:0': -1 })
    },
  )

  test('is removed soon, and the group with it', () => {
    const harness = recreated()
    harness.advance(2 * CHECK_MS)
    expect(harness.log.at(-1)).toMatchObject({ value: null })
    expect([...harness.shard.groups()]).toEqual([])
  })

  test('is removed without affecting the offset of the recreated topic', () => {
    const harness = new ShardHarness()
    const old = harness.topics.set('t', 1)
    harness.commit({ 't:0': 1000 })
    harness.topics.delete('t')
    harness.topics.set('t', 1)
    harness.commit({ 't:0': 5 })
    harness.took(harness.shard.partitionsDeleted([{ topic: 't', topicId: old, from: 0 }]))
    expect(harness.fetch()).toEqual({ 't:0': 5 })
  })

  test('is still known while the metadata does not contain any topic of this name', () => {
    const harness = new ShardHarness()
    harness.topics.set('t', 1)
    harness.commit({ 't:0': 1000 })
    harness.topics.delete('t')
    expect(harness.fetch()).toEqual({ 't:0': 1000 })
  })
})

test('an offset without a topic id, from an older version, belongs to the topic of its name until the next commit', () => {
  const harness = new ShardHarness()
  harness.commit({ 't:0': 7 })
  harness.topics.set('t', 1)
  expect(harness.fetch()).toEqual({ 't:0': 7 })
  harness.commit({ 't:0': 8 })
  harness.topics.delete('t')
  harness.topics.set('t', 1)
  expect(harness.fetch()).toEqual({})
})

test('an offset for a topic that the metadata do not contain yet is returned once they do', () => {
  const harness = new ShardHarness()
  harness.topics.set('t', 1)
  const newer = `u${harness.topics.byName('t')?.id.slice(1)}`
  const partitions = [{ partition: 0, offset: 5, leaderEpoch: -1, metadata: '' }]
  harness.commit({}, { topics: [{ name: 't', id: newer, partitions }] })
  expect(harness.fetch()).toEqual({})
  harness.topics.delete('t')
  harness.topics.set('t', 1, newer)
  expect(harness.fetch()).toEqual({ 't:0': 5 })
})

describe('an offset in a transaction that is open while its topic is deleted and created again', () => {
  const producer = { producerId: 7, producerEpoch: 0 }

  /** Commits an offset in a transaction and returns its records, which the harness does not add to its log. */
  function commit(harness: ShardHarness, offset: number, producerId = 7): readonly CoordinatorRecord[] {
    const partitions = [{ partition: 0, offset, leaderEpoch: -1, metadata: '' }]
    const { transactional } = harness.shard.handle(
      {
        kind: 'txnOffsetCommit',
        groupId: 'g',
        memberId: '',
        groupInstanceId: null,
        generation: -1,
        ...producer,
        producerId,
        topics: [{ name: 't', id: harness.topics.byName('t')?.id ?? '', partitions }],
        reply: () => {},
      },
      harness.nowMs,
    )
    return transactional?.records ?? []
  }

  function stable(harness: ShardHarness): unknown {
    const { topics } = harness.ask<OffsetFetchResponse>((reply) => ({
      kind: 'offsetFetch',
      groupId: 'g',
      memberId: null,
      memberEpoch: -1,
      topics: [{ name: 't', partitions: [0] }],
      requireStable: true,
      reply,
    })).response
    const [found] = topics[0]?.partitions ?? []
    return found?.error === ErrorCode.NONE ? found.offset : found?.error
  }

  test.each([false, true])('does not count for the new topic (new coordinator: %s)', (isNew) => {
    const harness = new ShardHarness()
    harness.topics.set('t', 1)
    const records = commit(harness, 1000)
    harness.topics.delete('t')
    harness.topics.set('t', 1)
    if (isNew) {
      harness.reload()
      for (const { key, value, headers } of records) harness.shard.replay(key, value, 7, headers)
    }
    expect(stable(harness)).toBe(-1)
    harness.shard.transactionEnded?.(7, true)
    expect(stable(harness)).toBe(-1)
  })

  test("is removed without affecting another transaction's offset for the new topic", () => {
    const harness = new ShardHarness()
    const old = harness.topics.set('t', 1)
    harness.commit({ 't:0': 1 })
    commit(harness, 1000)
    harness.topics.delete('t')
    harness.topics.set('t', 1)
    commit(harness, 5, 8)
    harness.took(harness.shard.partitionsDeleted([{ topic: 't', topicId: old, from: 0 }]))
    harness.shard.transactionEnded?.(7, false)
    harness.shard.transactionEnded?.(8, true)
    expect(stable(harness)).toBe(5)
  })
})
