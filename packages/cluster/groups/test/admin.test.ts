import { ErrorCode } from '@millrace/base'
import { describe, expect, test } from 'vitest'
import { encodeGroupRecord } from '../src/index.ts'
import { assignment, subscription } from './consumer-bytes.ts'
import { ShardHarness } from './shard-harness.ts'
import type {
  ConsumerHeartbeatResponse,
  DescribeConsumerGroupResponse,
  DescribeGroupResponse,
  HeartbeatResponse,
  JoinGroupResponse,
  ListGroups,
} from './shapes.ts'

type Listed = Parameters<ListGroups['reply']>[0]

const describeGroup = (harness: ShardHarness, groupId = 'g'): DescribeGroupResponse =>
  harness.ask<DescribeGroupResponse>((reply) => ({ kind: 'describeGroup', groupId, reply })).response
const describeConsumer = (harness: ShardHarness, groupId = 'g'): DescribeConsumerGroupResponse =>
  harness.ask<DescribeConsumerGroupResponse>((reply) => ({ kind: 'describeConsumerGroup', groupId, reply })).response
const remove = (harness: ShardHarness, groupId = 'g'): ErrorCode =>
  harness.ask<HeartbeatResponse>((reply) => ({ kind: 'deleteGroup', groupId, reply })).response.error
const list = (harness: ShardHarness, states: string[] = [], types: string[] = []): unknown[] =>
  harness
    .ask<Listed>((reply) => ({ kind: 'listGroups', states, types, reply }))
    .response.groups.map(({ groupId, protocolType, state, type }) => [groupId, protocolType, state, type])

function beat(harness: ShardHarness, memberId: string, memberEpoch = 0): ConsumerHeartbeatResponse {
  return harness.ask<ConsumerHeartbeatResponse>((reply) => ({
    kind: 'consumerHeartbeat',
    groupId: 'g',
    memberId,
    memberEpoch,
    instanceId: null,
    rackId: null,
    rebalanceTimeoutMs: 60_000,
    topicNames: ['t'],
    topicRegex: null,
    serverAssignor: null,
    owned: [],
    clientId: 'c',
    clientHost: '/h',
    reply,
  })).response
}

describe('the description of a group', () => {
  test('is refused by ConsumerGroupDescribe if the group id is empty, as in Kafka', () => {
    const harness = new ShardHarness()
    expect(describeConsumer(harness, '').error).toBe(ErrorCode.INVALID_GROUP_ID)
    expect(describeGroup(harness, '').error).toBe(ErrorCode.GROUP_ID_NOT_FOUND)
  })

  test('contains the assignments while the group is stable', () => {
    const harness = new ShardHarness()
    const [{ memberId }] = harness.stable(1) as [JoinGroupResponse]
    expect(describeGroup(harness)).toEqual({
      error: 0,
      state: 'Stable',
      protocolType: 'consumer',
      protocol: 'range',
      members: [
        {
          memberId,
          groupInstanceId: null,
          clientId: 'client',
          clientHost: '/10.0.0.1',
          metadata: subscription(['t']),
          assignment: assignment({ t: [0] }),
        },
      ],
    })
  })

  test('contains the previous assignments, without metadata, until a rebalance completes', () => {
    const harness = new ShardHarness()
    harness.stable(1)
    harness.joinNew()
    expect(describeGroup(harness)).toMatchObject({ state: 'PreparingRebalance', protocol: '' })
    const members = describeGroup(harness).members.map(({ metadata, assignment: given }) => [metadata.length, given])
    expect(members).toEqual([
      [0, assignment({ t: [0] })],
      [0, new Uint8Array(0)],
    ])
  })

  test('is an error when the group does not exist or has the other type', () => {
    const harness = new ShardHarness()
    const none = { error: ErrorCode.GROUP_ID_NOT_FOUND, state: 'Dead', protocolType: '', protocol: '', members: [] }
    expect(describeGroup(harness)).toEqual(none)
    expect(describeConsumer(harness)).toMatchObject({ error: ErrorCode.GROUP_ID_NOT_FOUND, members: [] })
    harness.stable(1)
    expect(describeConsumer(harness)).toMatchObject({ error: ErrorCode.GROUP_ID_NOT_FOUND, members: [] })
    harness.leave(...describeGroup(harness).members.map(({ memberId }) => ({ memberId })))
    harness.topics.set('t', 2)
    beat(harness, 'm')
    expect(describeGroup(harness)).toEqual(none)
    expect(describeConsumer(harness)).toMatchObject({ error: 0, members: [{ memberId: 'm' }] })
  })
})

test('groups of both types are listed, filtered by state and type without regard to case', () => {
  const harness = new ShardHarness()
  harness.topics.set('t', 2)
  harness.commit({ 't:0': 1 }, { groupId: 'simple' })
  beat(harness, 'm')
  harness.join({ groupId: 'classic', requireKnownMemberId: false, protocolType: 'connect' })
  const simple = ['simple', '', 'Empty', 'classic']
  const consumer = ['g', 'consumer', 'Stable', 'consumer']
  const classic = ['classic', 'connect', 'CompletingRebalance', 'classic']
  expect(list(harness)).toEqual([simple, consumer, classic])
  expect(list(harness, ['eMPTY', 'completingrebalance'])).toEqual([simple, classic])
  expect(list(harness, [], ['Consumer'])).toEqual([consumer])
  expect(list(harness, ['Empty'], ['consumer'])).toEqual([])
})

describe('deleting a group', () => {
  test('removes it and its offsets permanently when it has no members', () => {
    const harness = new ShardHarness()
    const [{ memberId, generation }] = harness.stable(1) as [JoinGroupResponse]
    harness.commit({ 't:0': 1, 'u:1': 2 }, { memberId, generation })
    expect(remove(harness)).toBe(ErrorCode.NON_EMPTY_GROUP)
    harness.leave({ memberId })
    expect(remove(harness)).toBe(ErrorCode.NONE)
    expect(harness.records.map(({ name, value }) => [name, value])).toEqual([
      ['offsetCommit', null],
      ['offsetCommit', null],
      ['groupMetadata', null],
    ])
    expect(harness.fetch()).toEqual({})
    expect(remove(harness)).toBe(ErrorCode.GROUP_ID_NOT_FOUND)
    harness.reload()
    expect([...harness.shard.groups()]).toEqual([])
  })

  test('works for consumer groups too', () => {
    const harness = new ShardHarness()
    harness.topics.set('t', 2)
    beat(harness, 'm')
    expect(remove(harness)).toBe(ErrorCode.NON_EMPTY_GROUP)
    beat(harness, 'm', -1)
    harness.commit({ 't:0': 1 })
    expect(remove(harness)).toBe(ErrorCode.NONE)
    expect(harness.state).toBe('none')
    harness.reload()
    expect([...harness.shard.groups()]).toEqual([])
  })

  test('also removes its pending member ids', () => {
    const harness = new ShardHarness()
    const { memberId } = harness.join().response
    expect(remove(harness)).toBe(ErrorCode.NONE)
    expect(harness.join({ memberId }).response.error).toBe(ErrorCode.UNKNOWN_MEMBER_ID)
    expect(harness.log).toEqual([])
  })
})

describe('a group changes its type', () => {
  test('to consumer when a member of the consumer protocol joins the empty group; the offsets stay', () => {
    const harness = new ShardHarness()
    harness.topics.set('t', 2)
    const [{ memberId, generation }] = harness.stable(1) as [JoinGroupResponse]
    harness.commit({ 't:0': 9 }, { memberId, generation })
    harness.leave({ memberId })
    expect(beat(harness, 'm', 5)).toMatchObject({ error: ErrorCode.UNKNOWN_MEMBER_ID })
    expect(harness.shard.group('g')?.type).toBe('classic')
    expect(beat(harness, 'm')).toMatchObject({ error: 0 })
    expect(harness.shard.group('g')).toMatchObject({ type: 'consumer', members: 1 })
    expect(harness.records.at(-1)).toMatchObject({ name: 'groupMetadata', value: null })
    harness.reload()
    expect(harness.shard.group('g')).toMatchObject({ type: 'consumer', members: 1 })
    expect(harness.fetch()).toEqual({ 't:0': 9 })
  })

  test('to classic when a classic member joins the empty group; the offsets stay', () => {
    const harness = new ShardHarness()
    harness.topics.set('t', 2)
    beat(harness, 'm')
    beat(harness, 'm', -1)
    harness.commit({ 't:0': 9 })
    expect(harness.join({ protocols: [] }).response.error).toBe(ErrorCode.INCONSISTENT_GROUP_PROTOCOL)
    expect(harness.join({ memberId: 'x' }).response.error).toBe(ErrorCode.UNKNOWN_MEMBER_ID)
    expect(harness.shard.group('g')?.type).toBe('consumer')
    harness.stable(1)
    expect(harness.shard.group('g')).toMatchObject({ type: 'classic', state: 'Stable' })
    harness.reload()
    expect(harness.shard.group('g')).toMatchObject({ type: 'classic', state: 'Stable' })
    expect(harness.fetch()).toEqual({ 't:0': 9 })
  })

  test('and requests of the other protocol then fail with an unknown member', () => {
    const harness = new ShardHarness()
    harness.topics.set('t', 2)
    beat(harness, 'm')
    const claim = { memberId: 'm', generation: 1 }
    expect(harness.heartbeat(claim)).toBe(ErrorCode.UNKNOWN_MEMBER_ID)
    expect(harness.sync(claim).response.error).toBe(ErrorCode.UNKNOWN_MEMBER_ID)
    expect(harness.shard.group('g')?.members).toBe(1)
  })

  test('but operators can remove members of both types with LeaveGroup', () => {
    const harness = new ShardHarness()
    harness.topics.set('t', 2)
    beat(harness, 'm')
    expect(harness.leave({ memberId: 'm' }, { memberId: 'x' }).members.map(({ error }) => error)).toEqual([
      ErrorCode.NONE,
      ErrorCode.UNKNOWN_MEMBER_ID,
    ])
    expect(harness.shard.group('g')?.members).toBe(0)
  })
})

describe('a member of a consumer group', () => {
  test('commits and reads offsets in its own epoch', () => {
    const harness = new ShardHarness()
    harness.topics.set('t', 2)
    const { memberEpoch } = beat(harness, 'm')
    const said = { memberId: 'm', generation: memberEpoch }
    expect(harness.commit({ 't:0': 4 }, said)).toEqual([0])
    expect(harness.commit({ 't:0': 5 }, { ...said, generation: memberEpoch + 1 })).toEqual([
      ErrorCode.STALE_MEMBER_EPOCH,
    ])
    expect(harness.commit({ 't:0': 5 }, { ...said, memberId: 'x' })).toEqual([ErrorCode.UNKNOWN_MEMBER_ID])
    expect(harness.commit({ 't:0': 5 })).toEqual([ErrorCode.UNKNOWN_MEMBER_ID])
    expect(harness.commit({ 't:0': 5 }, { ...said, knowsMemberEpochs: false })).toEqual([ErrorCode.UNSUPPORTED_VERSION])
    const fetch = (memberId: string | null, epoch: number): unknown =>
      harness.ask<{ error: ErrorCode; topics: readonly unknown[] }>((reply) => ({
        kind: 'offsetFetch',
        groupId: 'g',
        memberId,
        memberEpoch: epoch,
        topics: null,
        reply,
      })).response
    expect(fetch('m', memberEpoch)).toMatchObject({ error: 0, topics: [{ partitions: [{ offset: 4 }] }] })
    expect(fetch(null, -1)).toMatchObject({ error: 0, topics: [{ partitions: [{ offset: 4 }] }] })
    expect(fetch('m', memberEpoch - 1)).toEqual({ error: ErrorCode.STALE_MEMBER_EPOCH, topics: [] })
    expect(fetch('x', memberEpoch)).toEqual({ error: ErrorCode.UNKNOWN_MEMBER_ID, topics: [] })
  })

  test('learns of changed topics with the next tick', () => {
    const harness = new ShardHarness()
    harness.topics.set('t', 1)
    const { memberEpoch } = beat(harness, 'm')
    harness.topics.set('t', 3)
    expect(harness.shard.nextDueMs).toBe(0)
    harness.advance(0)
    expect(harness.shard.nextDueMs).toBeGreaterThan(0)
    expect(harness.shard.group('g')?.generation).toBeGreaterThan(memberEpoch)
  })
})

test('offsets in the log after the tombstone of their group are kept in a group without members', () => {
  const harness = new ShardHarness()
  const [{ memberId, generation }] = harness.stable(1) as [JoinGroupResponse]
  harness.commit({ 't:0': 9 }, { memberId, generation })
  const end = encodeGroupRecord({ name: 'groupMetadata', key: { groupId: 'g' }, value: null })
  harness.reload([...harness.log, end])
  expect(harness.shard.group('g')).toMatchObject({ type: 'classic', state: 'Empty', generation: 0, protocolType: '' })
  expect(harness.fetch()).toEqual({ 't:0': 9 })
})
