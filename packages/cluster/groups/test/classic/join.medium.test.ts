import { ErrorCode } from '@millrace/base'
import { describe, expect, test } from 'vitest'
import { subscription } from '../consumer-bytes.ts'
import { REBALANCE_MS, SESSION_MS } from '../requests.ts'
import { ShardHarness } from '../shard-harness.ts'

const protocol = (name: string, topics = ['t']): { name: string; metadata: Uint8Array } => ({
  name,
  metadata: subscription(topics),
})

describe('JoinGroup is refused', () => {
  test.each([
    ['with a session timeout below the minimum', { sessionTimeoutMs: 5999 }, ErrorCode.INVALID_SESSION_TIMEOUT],
    ['with a session timeout above the maximum', { sessionTimeoutMs: 1_800_001 }, ErrorCode.INVALID_SESSION_TIMEOUT],
    ['without a group id', { groupId: '' }, ErrorCode.INVALID_GROUP_ID],
    ['without a protocol type', { protocolType: '' }, ErrorCode.INCONSISTENT_GROUP_PROTOCOL],
    ['without protocols', { protocols: [] }, ErrorCode.INCONSISTENT_GROUP_PROTOCOL],
    ['with a member id when the group does not exist', { memberId: 'somebody' }, ErrorCode.UNKNOWN_MEMBER_ID],
  ])('%s', (_, said, error) => {
    const harness = new ShardHarness()
    expect(harness.join(said).response).toMatchObject({ error, generation: -1, leader: '', protocolName: null })
    expect([...harness.shard.groups()]).toEqual([])
    expect(harness.log).toEqual([])
  })

  test('when no protocol is common to all members, or the protocol type differs', () => {
    const harness = new ShardHarness()
    harness.stable(1)
    const { INCONSISTENT_GROUP_PROTOCOL } = ErrorCode
    expect(harness.join({ protocols: [protocol('sticky')] }).response.error).toBe(INCONSISTENT_GROUP_PROTOCOL)
    expect(harness.join({ protocolType: 'connect' }).response.error).toBe(INCONSISTENT_GROUP_PROTOCOL)
    expect(harness.state).toBe('Stable')
  })

  test('when the member id is unknown', () => {
    const harness = new ShardHarness()
    harness.stable(1)
    expect(harness.join({ memberId: 'somebody' }).response.error).toBe(ErrorCode.UNKNOWN_MEMBER_ID)
  })

  test('when the instance id belongs to another member', () => {
    const harness = new ShardHarness()
    harness.stable(1, { groupInstanceId: 'i' })
    const said = { memberId: 'other', groupInstanceId: 'i' }
    expect(harness.join(said).response.error).toBe(ErrorCode.FENCED_INSTANCE_ID)
  })

  test('when the group is full', () => {
    const harness = new ShardHarness({ maxSize: 2 })
    const members = harness.stable(2)
    expect(harness.join().response).toMatchObject({ error: ErrorCode.GROUP_MAX_SIZE_REACHED, memberId: '' })
    expect(harness.heartbeat(members[1] as never)).toBe(ErrorCode.NONE)
  })
})

describe('a member without a member id', () => {
  test('receives an id first and joins again with it', () => {
    const harness = new ShardHarness()
    const first = harness.join({ clientId: 'reader' }).response
    expect(first.error).toBe(ErrorCode.MEMBER_ID_REQUIRED)
    expect(first.memberId).toMatch(/^reader-[0-9a-f]{8}-[0-9a-f]{4}-4[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$/)
    const joined = harness.join({ memberId: first.memberId }).response
    expect(joined).toMatchObject({ error: ErrorCode.NONE, generation: 1, leader: first.memberId })
  })

  test('is forgotten when it does not join again within its session timeout', () => {
    const harness = new ShardHarness()
    const { memberId } = harness.join().response
    harness.advance(SESSION_MS)
    expect(harness.join({ memberId }).response.error).toBe(ErrorCode.UNKNOWN_MEMBER_ID)
    expect([...harness.shard.groups()]).toEqual([])
    expect(harness.shard.nextDueMs).toBeGreaterThan(harness.nowMs + SESSION_MS)
  })

  test('is forgotten earlier when too many other ids are pending', () => {
    const harness = new ShardHarness()
    const ids = Array.from({ length: 10_001 }, () => harness.join().response.memberId)
    expect(harness.join({ memberId: ids[0] ?? '' }).response.error).toBe(ErrorCode.UNKNOWN_MEMBER_ID)
    expect(harness.join({ memberId: ids[1] ?? '' }).response.error).toBe(ErrorCode.NONE)
  })

  test('joins directly before version 4', () => {
    const harness = new ShardHarness()
    expect(harness.join({ requireKnownMemberId: false }).response).toMatchObject({ error: 0, generation: 1 })
  })

  test('joins directly with an instance id, which becomes the prefix of its member id', () => {
    const harness = new ShardHarness()
    const joined = harness.join({ groupInstanceId: 'rack-7' }).response
    expect(joined).toMatchObject({ error: 0, generation: 1 })
    expect(joined.memberId).toMatch(/^rack-7-/)
    expect(joined.members).toMatchObject([{ groupInstanceId: 'rack-7' }])
  })

  test('receives an id that fits into a string even if its client id is very long', () => {
    const harness = new ShardHarness()
    const clientId = `${'x'.repeat(254)}${'\u{1F600}'.repeat(8000)}`
    const { memberId } = harness.join({ clientId }).response
    expect(memberId.length).toBeLessThan(300)
    expect(memberId.isWellFormed()).toBe(true)
    harness.sync(harness.join({ memberId, clientId: 'x' }).response)
    expect(harness.state).toBe('Stable')
  })
})

describe('the first rebalance of a group', () => {
  test('waits for the initial delay, and is extended while members join, up to the rebalance timeout', () => {
    const harness = new ShardHarness({ initialRebalanceDelayMs: 3000 })
    const first = harness.joinNew({ rebalanceTimeoutMs: 8000 })
    harness.advance(2999)
    const second = harness.joinNew({ rebalanceTimeoutMs: 8000 })
    harness.advance(1)
    expect(first.waits).toBe(true)
    harness.advance(2000)
    const third = harness.joinNew({ rebalanceTimeoutMs: 8000 })
    harness.advance(2999)
    expect([first, second, third].map(({ waits }) => waits)).toEqual([true, true, true])
    harness.advance(1)
    expect([first, second, third].map(({ response }) => response.generation)).toEqual([1, 1, 1])
    expect(harness.nowMs).toBe(1_008_000)
  })

  test('does not complete early when a member leaves', () => {
    const harness = new ShardHarness({ initialRebalanceDelayMs: 3000 })
    const first = harness.joinNew()
    const { memberId } = harness.join().response
    const second = harness.join({ memberId })
    harness.leave({ memberId })
    expect([first.waits, second.response.error]).toEqual([true, ErrorCode.UNKNOWN_MEMBER_ID])
  })

  test('completes after the initial delay when no other member joins', () => {
    const harness = new ShardHarness({ initialRebalanceDelayMs: 3000 })
    const only = harness.joinNew()
    harness.advance(2999)
    expect(only.waits).toBe(true)
    harness.advance(1)
    expect(only.response.members).toHaveLength(1)
  })
})

describe('when all members have joined', () => {
  test('the generation rises, one member is leader, and only the leader receives the list of members', () => {
    const harness = new ShardHarness({ initialRebalanceDelayMs: 100 })
    const joins = [harness.joinNew({ topics: ['a'] }), harness.joinNew({ topics: ['b'] })]
    harness.advance(200)
    const [leader, follower] = joins.map(({ response }) => response)
    expect(leader?.leader).toBe(leader?.memberId)
    expect(leader?.members.map(({ memberId, metadata }) => [memberId, metadata])).toEqual([
      [leader?.memberId, subscription(['a'])],
      [follower?.memberId, subscription(['b'])],
    ])
    expect(follower).toMatchObject({ leader: leader?.memberId, members: [], generation: 1, protocolType: 'consumer' })
  })

  test('the group uses the protocol that all members support and most prefer', () => {
    const harness = new ShardHarness({ initialRebalanceDelayMs: 100 })
    const wants = [
      ['a', 'b', 'c'],
      ['c', 'b', 'a'],
      ['x', 'c', 'b'],
    ]
    const joins = wants.map((names) => harness.joinNew({ protocols: names.map((name) => protocol(name)) }))
    harness.advance(500)
    // All members support protocols b and c. Only the first member prefers b, so c wins the vote.
    expect(joins.map(({ response }) => response.protocolName)).toEqual(['c', 'c', 'c'])
  })
})

describe('when a known member joins again', () => {
  test('as a follower of a stable group without changes, it receives the current generation', () => {
    const harness = new ShardHarness()
    const [leader, follower] = harness.stable(2)
    const again = harness.join({ memberId: follower?.memberId ?? '' }).response
    expect(again).toMatchObject({ error: 0, generation: leader?.generation, members: [], leader: leader?.memberId })
    expect(harness.state).toBe('Stable')
  })

  test('as the leader of a stable group, the group rebalances', () => {
    const harness = new ShardHarness()
    const [leader, follower] = harness.stable(2)
    const again = harness.join({ memberId: leader?.memberId ?? '', reason: 'topics changed' })
    expect(again.waits).toBe(true)
    expect(harness.heartbeat(follower as never)).toBe(ErrorCode.REBALANCE_IN_PROGRESS)
    harness.join({ memberId: follower?.memberId ?? '' })
    expect(again.response.generation).toBe((leader?.generation ?? 0) + 1)
    expect(again.response.members).toHaveLength(2)
  })

  test('with another subscription in a stable group, the group rebalances', () => {
    const harness = new ShardHarness()
    const [, follower] = harness.stable(2)
    expect(harness.join({ memberId: follower?.memberId ?? '', topics: ['u'] }).waits).toBe(true)
    expect(harness.state).toBe('PreparingRebalance')
  })

  test('without changes before the assignment is known, it receives the current generation, and the leader also the members', () => {
    const harness = new ShardHarness({ initialRebalanceDelayMs: 100 })
    const joins = [harness.joinNew(), harness.joinNew()]
    harness.advance(200)
    for (const { response } of joins) expect(harness.join({ memberId: response.memberId }).response).toEqual(response)
    expect(harness.state).toBe('CompletingRebalance')
  })

  test('with another subscription before the assignment is known, the rebalance restarts, also for members that wait for their assignment', () => {
    const harness = new ShardHarness({ initialRebalanceDelayMs: 100 })
    const joins = [harness.joinNew(), harness.joinNew()]
    harness.advance(200)
    const [leader, follower] = joins.map(({ response }) => response)
    const sync = harness.sync(follower as never)
    expect(harness.join({ memberId: leader?.memberId ?? '', topics: ['u'] }).waits).toBe(true)
    expect(sync.response.error).toBe(ErrorCode.REBALANCE_IN_PROGRESS)
    expect(harness.state).toBe('PreparingRebalance')
  })

  test('twice, the first request fails with REBALANCE_IN_PROGRESS and the second one counts', () => {
    const harness = new ShardHarness()
    const [leader, follower] = harness.stable(2)
    const first = harness.join({ memberId: leader?.memberId ?? '' })
    const second = harness.join({ memberId: leader?.memberId ?? '' })
    expect(first.response.error).toBe(ErrorCode.REBALANCE_IN_PROGRESS)
    harness.join({ memberId: follower?.memberId ?? '' })
    expect(second.response.error).toBe(ErrorCode.NONE)
  })
})

describe('members that do not join a rebalance', () => {
  test('are removed after the longest rebalance timeout, and another member becomes leader', () => {
    const harness = new ShardHarness()
    const [leader, follower] = harness.stable(2)
    const third = harness.joinNew({ rebalanceTimeoutMs: 45_000 })
    const joined = harness.join({ memberId: follower?.memberId ?? '' })
    for (let at = 0; at < 9; at++) {
      harness.advance(4999)
      expect(harness.heartbeat(leader as never)).toBe(ErrorCode.REBALANCE_IN_PROGRESS)
    }
    expect(joined.waits).toBe(true)
    harness.advance(9)
    expect(joined.response.leader).not.toBe(leader?.memberId)
    expect([joined, third].flatMap(({ response }) => response.members)).toHaveLength(2)
    expect(harness.heartbeat(leader as never)).toBe(ErrorCode.UNKNOWN_MEMBER_ID)
  })

  test('are kept until their session ends if they are static and no member has joined', () => {
    const harness = new ShardHarness()
    const members = [
      harness.join({ groupInstanceId: 'a', sessionTimeoutMs: 100_000 }).response,
      harness.join({ groupInstanceId: 'b', sessionTimeoutMs: 100_000 }),
    ]
    expect(members).toHaveLength(2)
    harness.advance(REBALANCE_MS)
    // Only the second member has joined. The first one is static and stays in the new generation.
    expect(harness.shard.group('g')).toMatchObject({ members: 2, generation: 2 })
    harness.advance(REBALANCE_MS)
    expect(harness.state).toBe('Empty')
  })

  test('do not block a growing group longer than the timeout of an unused member id', () => {
    const harness = new ShardHarness()
    const [leader] = harness.stable(1)
    harness.join()
    const again = harness.join({ memberId: leader?.memberId ?? '' })
    expect(again.waits).toBe(true)
    harness.advance(SESSION_MS)
    expect(again.response.members).toHaveLength(1)
  })
})

test('a waiting new member is removed after five minutes, an old one is not', () => {
  const harness = new ShardHarness()
  const long = { rebalanceTimeoutMs: 1_000_000, sessionTimeoutMs: 1_800_000 }
  const [leader] = harness.stable(1, long)
  const second = harness.joinNew(long)
  harness.advance(5 * 60_000)
  expect(second.response).toMatchObject({ error: ErrorCode.UNKNOWN_MEMBER_ID, memberId: '' })
  expect(harness.shard.group('g')?.members).toBe(1)
  const waits = harness.join({ memberId: leader?.memberId ?? '' })
  expect(waits.response.generation).toBe(2)
})

test('the group copies the bytes of a request, because the receive buffer is reused', () => {
  const harness = new ShardHarness()
  const buffer = subscription(['t'])
  const joined = harness.joinNew({ protocols: [{ name: 'range', metadata: buffer }] }).response
  buffer.fill(0)
  const given = new Uint8Array([1, 2, 3])
  harness.sync(joined, { [joined.memberId]: given })
  given.fill(0)
  expect(harness.records).toMatchObject([{ value: { members: [{ subscription: subscription(['t']) }] } }])
  expect(harness.sync(joined).response.assignment).toEqual(new Uint8Array([1, 2, 3]))
  harness.reload()
  expect(harness.sync(joined).response.assignment).toEqual(new Uint8Array([1, 2, 3]))
})

test('metadata that is not a consumer subscription is passed on unchanged', () => {
  const harness = new ShardHarness()
  const odd = new Uint8Array([0xff, 0xff, 1])
  const joined = harness.joinNew({ protocolType: 'sr', protocols: [{ name: 'v0', metadata: odd }] }).response
  expect(joined).toMatchObject({ error: 0, protocolType: 'sr', protocolName: 'v0' })
  expect(joined.members[0]?.metadata).toEqual(odd)
})
