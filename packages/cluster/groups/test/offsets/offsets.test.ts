import { ErrorCode, LONG_MAX } from '@millrace/base'
import { describe, expect, test } from 'vitest'
import { encodeGroupRecord } from '../../src/index.ts'
import { SESSION_MS } from '../requests.ts'
import { ShardHarness } from '../shard-harness.ts'
import type { JoinGroupResponse, OffsetCommitResponse, OffsetFetchResponse } from '../shapes.ts'

const WEEK_MS = 604_800_000
const CHECK_MS = 600_000

describe('OffsetCommit', () => {
  test('without a member creates a group that has only offsets', () => {
    const harness = new ShardHarness()
    expect(harness.commit({ 't:0': 5, 't:1': 6 })).toEqual([0, 0])
    expect(harness.fetch()).toEqual({ 't:0': 5, 't:1': 6 })
    expect(harness.shard.group('g')).toMatchObject({ type: 'classic', state: 'Empty', protocolType: '', members: 0 })
    expect(harness.records).toEqual([])
    harness.reload()
    expect(harness.fetch(['t:1', 't:2', 'u:0'])).toEqual({ 't:1': 6, 't:2': -1, 'u:0': -1 })
  })

  test("writes one record per partition with the coordinator's time", () => {
    const harness = new ShardHarness()
    harness.commit({ 't:3': 42 })
    expect(harness.records).toMatchObject([
      {
        name: 'offsetCommit',
        key: { groupId: 'g', topic: 't', partition: 3 },
        value: { offset: 42, leaderEpoch: 3, metadata: 'm', commitMs: harness.nowMs, expireMs: -1 },
      },
    ])
  })

  test('is accepted from a member only in its generation', () => {
    const harness = new ShardHarness()
    const [leader] = harness.stable(1) as [JoinGroupResponse]
    const { memberId, generation } = leader
    expect(harness.commit({ 't:0': 1 }, { memberId, generation })).toEqual([0])
    expect(harness.commit({ 't:0': 2 }, { memberId, generation: 0 })).toEqual([ErrorCode.ILLEGAL_GENERATION])
    expect(harness.commit({ 't:0': 2 }, { memberId: 'x', generation })).toEqual([ErrorCode.UNKNOWN_MEMBER_ID])
    expect(harness.commit({ 't:0': 2 })).toEqual([ErrorCode.UNKNOWN_MEMBER_ID])
    expect(harness.fetch()).toEqual({ 't:0': 1 })
    harness.leave({ memberId })
    expect(harness.commit({ 't:0': 2 }, { memberId, generation })).toEqual([ErrorCode.UNKNOWN_MEMBER_ID])
    expect(harness.commit({ 't:0': 2 })).toEqual([0])
  })

  test('fails with FENCED_INSTANCE_ID for a replaced static member', () => {
    const harness = new ShardHarness()
    const [old] = harness.stable(1, { groupInstanceId: 'i' }) as [JoinGroupResponse]
    harness.join({ groupInstanceId: 'i' })
    const { memberId, generation } = old
    expect(harness.commit({ 't:0': 2 }, { memberId, generation, groupInstanceId: 'i' })).toEqual([
      ErrorCode.FENCED_INSTANCE_ID,
    ])
  })

  test('is accepted while members join a rebalance, but not before they have their assignments', () => {
    const harness = new ShardHarness()
    const [leader, follower] = harness.stable(2) as [JoinGroupResponse, JoinGroupResponse]
    const { memberId, generation } = follower
    harness.join({ memberId: leader.memberId })
    expect(harness.commit({ 't:0': 1 }, { memberId, generation })).toEqual([0])
    harness.join({ memberId })
    expect(harness.state).toBe('CompletingRebalance')
    expect(harness.commit({ 't:0': 2 }, { memberId, generation: generation + 1 })).toEqual([
      ErrorCode.REBALANCE_IN_PROGRESS,
    ])
    expect(harness.commit({ 't:0': 2 }, { memberId, generation })).toEqual([ErrorCode.ILLEGAL_GENERATION])
  })

  test('keeps its member in the group', () => {
    const harness = new ShardHarness()
    const [{ memberId, generation }] = harness.stable(1) as [JoinGroupResponse]
    for (let at = 0; at < 4; at++) {
      harness.advance(SESSION_MS - 1)
      expect(harness.commit({ 't:0': at }, { memberId, generation })).toEqual([0])
    }
  })

  test('with a generation for an unknown group is refused with an error that the version knows', () => {
    const harness = new ShardHarness()
    const said = { memberId: 'm', generation: 1 }
    expect(harness.commit({ 't:0': 1 }, said)).toEqual([ErrorCode.GROUP_ID_NOT_FOUND])
    expect(harness.commit({ 't:0': 1 }, { ...said, knowsMemberEpochs: false })).toEqual([ErrorCode.ILLEGAL_GENERATION])
    expect([...harness.shard.groups()]).toEqual([])
  })

  test('without a group id is refused', () => {
    const harness = new ShardHarness()
    expect(harness.commit({ 't:0': 1 }, { groupId: '' })).toEqual([ErrorCode.INVALID_GROUP_ID])
  })

  test('of a member without a group id gets the error for a missing group', () => {
    const harness = new ShardHarness()
    const commit = (knowsMemberEpochs: boolean): readonly ErrorCode[] =>
      harness.commit({ 't:0': 1 }, { groupId: '', memberId: 'm', generation: 1, knowsMemberEpochs })
    expect([commit(true), commit(false)]).toEqual([[ErrorCode.GROUP_ID_NOT_FOUND], [ErrorCode.ILLEGAL_GENERATION]])
    expect([...harness.shard.groups()]).toEqual([])
  })

  test('with too much metadata is refused for that partition only', () => {
    const harness = new ShardHarness({ maxMetadataBytes: 4 })
    const partition = { offset: 1, leaderEpoch: -1 }
    const partitions = [
      { ...partition, partition: 0, metadata: '12345' },
      { ...partition, partition: 1, metadata: '1234' },
    ]
    const topics = [{ name: 't', id: 'AAAAAAAAAAAAAAAAAAAAAA', partitions }]
    expect(harness.commit({}, { topics })).toEqual([ErrorCode.OFFSET_METADATA_TOO_LARGE, 0])
    expect(harness.fetch()).toEqual({ 't:1': 1 })
  })

  test.each([LONG_MAX, -1, 0])('stores the offset %d unchanged', (offset) => {
    const harness = new ShardHarness()
    harness.commit({ 't:0': offset })
    harness.reload()
    expect(harness.fetch()).toEqual({ 't:0': offset })
  })
})

test('OffsetFetch returns -1 and no error for offsets that were never committed', () => {
  const harness = new ShardHarness()
  const asked = harness.ask<OffsetFetchResponse>((reply) => ({
    kind: 'offsetFetch',
    groupId: 'unknown',
    memberId: 'm',
    memberEpoch: 3,
    topics: [{ name: 't', partitions: [0] }],
    reply,
  }))
  const partition = { partition: 0, offset: -1, leaderEpoch: -1, metadata: '', error: 0 }
  expect(asked.response).toEqual({ error: 0, topics: [{ name: 't', partitions: [partition] }] })
  expect(harness.fetch(null, 'unknown')).toEqual({})
})

describe('OffsetDelete', () => {
  const remove = (harness: ShardHarness, ...ats: string[]): unknown =>
    harness.ask<OffsetCommitResponse & { readonly error: ErrorCode }>((reply) => ({
      kind: 'offsetDelete',
      groupId: 'g',
      topics: ats.map((at) => ({ name: at.split(':')[0] ?? '', partitions: [Number(at.split(':')[1])] })),
      reply,
    })).response

  test('removes offsets, and a group without members after its last offset', () => {
    const harness = new ShardHarness()
    harness.commit({ 't:0': 1, 't:1': 1 })
    expect(remove(harness, 't:0', 'u:9')).toMatchObject({
      error: 0,
      topics: [{ partitions: [{ error: 0 }] }, { name: 'u' }],
    })
    expect(harness.fetch()).toEqual({ 't:1': 1 })
    expect(harness.records).toEqual([])
    remove(harness, 't:1')
    expect(harness.records).toMatchObject([{ name: 'offsetCommit', value: null }])
    expect(harness.state).toBe('none')
    harness.reload()
    expect(harness.state).toBe('none')
  })

  test('is refused for topics that members subscribe to', () => {
    const harness = new ShardHarness()
    harness.commit({ 't:0': 1, 'u:0': 1 })
    harness.stable(1)
    expect(remove(harness, 't:0', 'u:0')).toMatchObject({
      error: 0,
      topics: [
        { name: 't', partitions: [{ error: ErrorCode.GROUP_SUBSCRIBED_TO_TOPIC }] },
        { name: 'u', partitions: [{ error: 0 }] },
      ],
    })
    expect(harness.fetch()).toEqual({ 't:0': 1 })
  })

  test('is refused for all topics when a subscription cannot be decoded', () => {
    const harness = new ShardHarness()
    harness.commit({ 't:0': 1 })
    harness.stable(1, { protocols: [{ name: 'range', metadata: new Uint8Array([0, 1, 0x7f]) }] })
    expect(remove(harness, 't:0')).toMatchObject({
      topics: [{ partitions: [{ error: ErrorCode.GROUP_SUBSCRIBED_TO_TOPIC }] }],
    })
  })

  test('is refused when the group does not exist or its members are not consumers', () => {
    const harness = new ShardHarness()
    expect(remove(harness, 't:0')).toEqual({ error: ErrorCode.GROUP_ID_NOT_FOUND, topics: [] })
    const nameless = { kind: 'offsetDelete', groupId: '', topics: [] } as const
    const { response } = harness.ask<{ error: ErrorCode }>((reply) => ({ ...nameless, reply }))
    expect(response.error).toBe(ErrorCode.INVALID_GROUP_ID)
    harness.stable(1, { protocolType: 'connect' })
    expect(remove(harness, 't:0')).toEqual({ error: ErrorCode.NON_EMPTY_GROUP, topics: [] })
  })
})

describe('offsets expire', () => {
  test('without members: the retention time after each commit', () => {
    const harness = new ShardHarness()
    harness.commit({ 't:0': 1 })
    harness.advance(WEEK_MS / 2)
    harness.commit({ 't:1': 1 })
    harness.advance(WEEK_MS / 2 + CHECK_MS)
    expect(harness.fetch()).toEqual({ 't:1': 1 })
    harness.advance(WEEK_MS / 2)
    expect(harness.state).toBe('none')
    harness.reload()
    expect(harness.state).toBe('none')
  })

  test('in a group that became empty: the retention time after that, together with the group', () => {
    const harness = new ShardHarness()
    const [{ memberId, generation }] = harness.stable(1) as [JoinGroupResponse]
    harness.commit({ 't:0': 1 }, { memberId, generation })
    for (let at = 0; at < 3000; at++) {
      harness.heartbeat({ memberId, generation })
      harness.advance(SESSION_MS / 2)
    }
    const emptySinceMs = harness.nowMs
    harness.leave({ memberId })
    harness.advance(WEEK_MS - 1)
    expect(harness.fetch()).toEqual({ 't:0': 1 })
    harness.advance(CHECK_MS + 1)
    expect(harness.nowMs - emptySinceMs).toBe(WEEK_MS + CHECK_MS)
    expect(harness.state).toBe('none')
    expect(harness.log.slice(-2).map(({ value }) => value)).toEqual([null, null])
    harness.reload()
    expect(harness.state).toBe('none')
  })

  test('in a stable group of consumers: for topics without subscribers', () => {
    const harness = new ShardHarness({ offsetsRetentionMs: 20_000, offsetsCheckMs: 1000 })
    harness.commit({ 't:0': 1, 'u:0': 1 })
    const [{ memberId, generation }] = harness.stable(1) as [JoinGroupResponse]
    for (let at = 0; at < 5; at++) {
      harness.advance(SESSION_MS / 2)
      harness.heartbeat({ memberId, generation })
    }
    expect(harness.fetch()).toEqual({ 't:0': 1 })
  })

  test('not during a rebalance', () => {
    const harness = new ShardHarness({ offsetsRetentionMs: 20_000, offsetsCheckMs: 1000 })
    harness.commit({ 'u:0': 1 })
    const [{ memberId }] = harness.stable(1) as [JoinGroupResponse]
    harness.join()
    harness.join({ memberId, sessionTimeoutMs: 100_000 })
    for (let at = 0; at < 10; at++) {
      harness.join()
      harness.advance(SESSION_MS / 2)
    }
    expect([harness.state, harness.fetch()]).toEqual(['CompletingRebalance', { 'u:0': 1 }])
  })

  test('in a group that never had members but has a record: the retention time after each commit', () => {
    const harness = new ShardHarness()
    harness.commit({ 't:0': 1 })
    const stateMs = harness.nowMs - 2 * WEEK_MS
    const value = { protocolType: '', generation: 0, protocol: null, leader: null, stateMs, members: [] }
    harness.reload([...harness.log, encodeGroupRecord({ name: 'groupMetadata', key: { groupId: 'g' }, value })])
    harness.advance(CHECK_MS)
    expect(harness.fetch()).toEqual({ 't:0': 1 })
  })

  test('but groups without offsets stay while they have members', () => {
    const harness = new ShardHarness({ offsetsCheckMs: 1000 })
    harness.stable(1)
    harness.advance(SESSION_MS - 1)
    expect(harness.state).toBe('Stable')
    harness.advance(1000)
    expect(harness.state).toBe('none')
  })

  test('not when the members are not consumers', () => {
    const harness = new ShardHarness({ offsetsRetentionMs: 20_000, offsetsCheckMs: 1000 })
    harness.commit({ 't:0': 1 })
    const connect = { protocolType: 'connect' }
    const [{ memberId, generation }] = harness.stable(1, connect) as [JoinGroupResponse]
    for (let at = 0; at < 10; at++) {
      harness.advance(SESSION_MS / 2)
      harness.heartbeat({ memberId, generation })
    }
    expect(harness.fetch()).toEqual({ 't:0': 1 })
  })

  test('at the time requested by the commit, in versions that support it', () => {
    const harness = new ShardHarness({ offsetsCheckMs: 1000 })
    harness.commit({ 't:0': 1 }, { retentionMs: 5000 })
    harness.commit({ 't:1': 1 }, { retentionMs: LONG_MAX })
    harness.commit({ 't:2': 1 }, { retentionMs: -9 })
    harness.reload()
    harness.advance(4000)
    expect(harness.fetch()).toEqual({ 't:0': 1, 't:1': 1 })
    harness.advance(1000)
    expect(harness.fetch()).toEqual({ 't:1': 1 })
    harness.nowMs += 10 * WEEK_MS
    harness.advance(1000)
    expect(harness.fetch()).toEqual({ 't:1': 1 })
  })

  test('in several steps when there are very many', () => {
    const harness = new ShardHarness()
    for (let group = 0; group < 5; group++)
      for (let at = 0; at < 700; at++) harness.commit({ [`t:${at}`]: 1 }, { groupId: `g${group}` })
    const written = harness.log.length
    harness.nowMs += WEEK_MS + CHECK_MS
    const turns: number[] = []
    while (harness.shard.nextDueMs <= harness.nowMs) {
      harness.took(harness.shard.tick(harness.nowMs))
      turns.push(harness.records.length)
    }
    expect(Math.max(...turns)).toBeLessThanOrEqual(1000)
    expect(harness.log.length - written).toBe(3500)
    expect([...harness.shard.groups()]).toEqual([])
  })

  test('with their topic in all groups', () => {
    const harness = new ShardHarness()
    harness.commit({ 't:0': 1, 't:1': 1, 'u:0': 1 })
    harness.commit({ 't:0': 1 }, { groupId: 'other' })
    harness.took(harness.shard.partitionsDeleted([{ topic: 't', from: 0 }]))
    expect(harness.records).toHaveLength(3)
    expect(harness.fetch()).toEqual({ 'u:0': 1 })
    expect([...harness.shard.groups()].map(({ groupId }) => groupId)).toEqual(['g'])
  })

  test('with the partitions that do not exist, and no others', () => {
    const harness = new ShardHarness()
    harness.commit({ 't:0': 1, 't:3': 2, 't:4': 3, 't:9': 4, 'u:9': 5 })
    harness.took(harness.shard.partitionsDeleted([{ topic: 't', from: 4 }]))
    expect(harness.fetch()).toEqual({ 't:0': 1, 't:3': 2, 'u:9': 5 })
  })
})
