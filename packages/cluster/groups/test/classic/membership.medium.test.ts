import { ErrorCode } from '@millrace/base'
import { describe, expect, test } from 'vitest'
import { assignment, subscription } from '../consumer-bytes.ts'
import { REBALANCE_MS, SESSION_MS } from '../requests.ts'
import { ShardHarness } from '../shard-harness.ts'
import type { Asked } from '../shard-harness.ts'
import type { JoinGroupResponse } from '../shapes.ts'

function completing(members: number): { harness: ShardHarness; joined: JoinGroupResponse[] } {
  const harness = new ShardHarness({ initialRebalanceDelayMs: 100 })
  const joins = Array.from({ length: members }, () => harness.joinNew())
  harness.advance(100 * (members + 1))
  return { harness, joined: joins.map(({ response }) => response) }
}

describe('SyncGroup', () => {
  test('waits for the leader, whose assignments are the only ones that count', () => {
    const { harness, joined } = completing(3)
    const [leader, second, third] = joined as [JoinGroupResponse, JoinGroupResponse, JoinGroupResponse]
    const waits = harness.sync(second, { [second.memberId]: assignment({ stolen: [1] }) })
    expect(waits.waits).toBe(true)
    const given = assignment({ t: [0, 1] })
    const led = harness.sync(leader, { [second.memberId]: given })
    expect(led.response).toMatchObject({ error: 0, protocolType: 'consumer', protocolName: 'range' })
    expect(led.response.assignment).toHaveLength(0)
    expect(waits.response).toMatchObject({ error: 0, assignment: given })
    expect(harness.sync(third).response).toMatchObject({ error: 0, assignment: new Uint8Array(0) })
    expect(harness.state).toBe('Stable')
  })

  test('returns the stored assignment while the group is stable', () => {
    const harness = new ShardHarness()
    const [, follower] = harness.stable(2)
    for (let again = 0; again < 2; again++)
      expect(harness.sync(follower as never).response.assignment).toEqual(assignment({ t: [1] }))
    expect(harness.records).toEqual([])
  })

  test('is refused with another generation, an unknown id, another protocol, or while members join', () => {
    const harness = new ShardHarness()
    const [leader] = harness.stable(2) as [JoinGroupResponse]
    const error = (said: Partial<JoinGroupResponse>, names = {}): number =>
      harness.sync({ ...leader, ...said }, {}, names).response.error
    expect(error({ generation: leader.generation - 1 })).toBe(ErrorCode.ILLEGAL_GENERATION)
    expect(error({ memberId: 'x' })).toBe(ErrorCode.UNKNOWN_MEMBER_ID)
    expect(error({}, { protocolType: 'connect' })).toBe(ErrorCode.INCONSISTENT_GROUP_PROTOCOL)
    expect(error({}, { protocolName: 'sticky' })).toBe(ErrorCode.INCONSISTENT_GROUP_PROTOCOL)
    expect(error({}, { protocolType: 'consumer', protocolName: 'range' })).toBe(ErrorCode.NONE)
    harness.join({ memberId: leader.memberId })
    expect(error({})).toBe(ErrorCode.REBALANCE_IN_PROGRESS)
  })

  test('twice from one member: the first request fails with REBALANCE_IN_PROGRESS and the second one counts', () => {
    const { harness, joined } = completing(2)
    const [leader, follower] = joined as [JoinGroupResponse, JoinGroupResponse]
    const first = harness.sync(follower)
    const second = harness.sync(follower)
    expect(first.response.error).toBe(ErrorCode.REBALANCE_IN_PROGRESS)
    harness.sync(leader)
    expect(second.response.error).toBe(ErrorCode.NONE)
  })

  test('must arrive within the rebalance timeout, or the member is removed', () => {
    const { harness, joined } = completing(2)
    const [leader, follower] = joined as [JoinGroupResponse, JoinGroupResponse]
    harness.sync(leader)
    for (let at = 0; at < 5; at++) {
      expect(harness.heartbeat(follower)).toBe(ErrorCode.NONE)
      expect(harness.heartbeat(leader)).toBe(ErrorCode.NONE)
      harness.advance(REBALANCE_MS / 5)
    }
    expect(harness.heartbeat(follower)).toBe(ErrorCode.UNKNOWN_MEMBER_ID)
    expect(harness.heartbeat(leader)).toBe(ErrorCode.REBALANCE_IN_PROGRESS)
  })

  test('restarts the rebalance when the assignments are too large for one record', () => {
    const { harness, joined } = completing(2)
    const [leader, follower] = joined as [JoinGroupResponse, JoinGroupResponse]
    const waits = harness.sync(follower)
    const led = harness.sync(leader, { [leader.memberId]: new Uint8Array(16 * 1024 * 1024) })
    expect([led, waits].map(({ response }) => response.error)).toEqual([-1, -1])
    expect(harness.records).toEqual([])
    expect(harness.state).toBe('PreparingRebalance')
  })
})

describe('the record of a group', () => {
  test('is written when the leader sends the assignments, and contains the whole generation', () => {
    const { harness, joined } = completing(1)
    const [leader] = joined as [JoinGroupResponse]
    expect(harness.log).toEqual([])
    const given = assignment({ t: [7] })
    harness.sync(leader, { [leader.memberId]: given })
    expect(harness.records).toEqual([
      {
        name: 'groupMetadata',
        key: { groupId: 'g' },
        value: {
          protocolType: 'consumer',
          generation: 1,
          protocol: 'range',
          leader: leader.memberId,
          stateMs: harness.nowMs,
          members: [
            {
              memberId: leader.memberId,
              groupInstanceId: null,
              clientId: 'client',
              clientHost: '/10.0.0.1',
              rebalanceTimeoutMs: REBALANCE_MS,
              sessionTimeoutMs: SESSION_MS,
              subscription: subscription(['t']),
              assignment: given,
            },
          ],
        },
      },
    ])
  })

  test('has a new generation, but no protocol and no members, when the group is empty', () => {
    const harness = new ShardHarness()
    const [only] = harness.stable(1) as [JoinGroupResponse]
    harness.leave({ memberId: only.memberId })
    expect(harness.records).toMatchObject([
      { value: { protocolType: 'consumer', generation: 2, protocol: null, leader: null, members: [] } },
    ])
    expect(harness.state).toBe('Empty')
  })
})

describe('Heartbeat', () => {
  test('keeps a member in the group; a member without heartbeats is removed after its session timeout', () => {
    const harness = new ShardHarness()
    const [leader, follower] = harness.stable(2) as [JoinGroupResponse, JoinGroupResponse]
    for (let at = 0; at < 4; at++) {
      harness.advance(SESSION_MS / 3)
      const expected = at < 2 ? ErrorCode.NONE : ErrorCode.REBALANCE_IN_PROGRESS
      expect(harness.heartbeat(leader)).toBe(expected)
    }
    expect(harness.heartbeat(follower)).toBe(ErrorCode.UNKNOWN_MEMBER_ID)
  })

  test('is refused with another generation, an unknown id or an unknown group', () => {
    const harness = new ShardHarness()
    const [leader] = harness.stable(1) as [JoinGroupResponse]
    expect(harness.heartbeat({ ...leader, generation: 9 })).toBe(ErrorCode.ILLEGAL_GENERATION)
    expect(harness.heartbeat({ ...leader, memberId: 'x' })).toBe(ErrorCode.UNKNOWN_MEMBER_ID)
    expect(harness.heartbeat({ ...leader, groupId: 'other' })).toBe(ErrorCode.UNKNOWN_MEMBER_ID)
    expect(harness.heartbeat({ ...leader, groupId: '' })).toBe(ErrorCode.INVALID_GROUP_ID)
    harness.leave({ memberId: leader.memberId })
    expect(harness.heartbeat(leader)).toBe(ErrorCode.UNKNOWN_MEMBER_ID)
  })

  test('succeeds while the leader has not sent the assignments yet', () => {
    const { harness, joined } = completing(2)
    expect(harness.heartbeat(joined[1] as never)).toBe(ErrorCode.NONE)
  })

  test('is processed before sessions end when the process was suspended', () => {
    const harness = new ShardHarness()
    const [leader, silent] = harness.stable(2) as [JoinGroupResponse, JoinGroupResponse]
    harness.nowMs += SESSION_MS + 20_000
    harness.took(harness.shard.tick(harness.nowMs))
    expect(harness.state).toBe('Stable')
    expect(harness.shard.nextDueMs).toBeGreaterThan(harness.nowMs)
    expect(harness.heartbeat(leader)).toBe(ErrorCode.NONE)
    harness.advance(5000)
    expect(harness.heartbeat(silent)).toBe(ErrorCode.UNKNOWN_MEMBER_ID)
    expect(harness.heartbeat(leader)).toBe(ErrorCode.REBALANCE_IN_PROGRESS)
  })

  test('is still required when every tick of the coordinator is late', () => {
    const harness = new ShardHarness()
    harness.stable(1)
    for (let late = 0; late < 2; late++) {
      harness.nowMs = Math.max(harness.nowMs, harness.shard.nextDueMs) + 5000
      harness.took(harness.shard.tick(harness.nowMs))
    }
    expect(harness.state).toBe('Empty')
  })
})

describe('LeaveGroup', () => {
  test('removes the member at once, and the others rebalance', () => {
    const harness = new ShardHarness()
    const [leader, follower] = harness.stable(2) as [JoinGroupResponse, JoinGroupResponse]
    expect(harness.leave({ memberId: leader.memberId, reason: 'closed' })).toEqual({
      error: 0,
      members: [{ memberId: leader.memberId, groupInstanceId: null, error: 0 }],
    })
    expect(harness.heartbeat(follower)).toBe(ErrorCode.REBALANCE_IN_PROGRESS)
    expect(harness.join({ memberId: follower.memberId }).response).toMatchObject({ leader: follower.memberId })
  })

  test('returns an error code for each member in the request', () => {
    const harness = new ShardHarness()
    const [member] = harness.stable(1, { groupInstanceId: 'i' }) as [JoinGroupResponse]
    const pending = harness.join().response.memberId
    const left = harness.leave(
      { memberId: 'nobody' },
      { memberId: 'other', groupInstanceId: 'i' },
      { groupInstanceId: 'unknown' },
      {},
      { memberId: pending },
      { groupInstanceId: 'i' },
      { memberId: member.memberId },
    )
    expect(left.members.map(({ error }) => error)).toEqual([
      ErrorCode.UNKNOWN_MEMBER_ID,
      ErrorCode.FENCED_INSTANCE_ID,
      ErrorCode.UNKNOWN_MEMBER_ID,
      ErrorCode.UNKNOWN_MEMBER_ID,
      ErrorCode.NONE,
      ErrorCode.NONE,
      ErrorCode.UNKNOWN_MEMBER_ID,
    ])
    expect(harness.state).toBe('Empty')
    expect(harness.rebalances.at(-1)?.causes).toMatchObject([{ reason: 'removed', memberId: member.memberId }])
  })

  test('is refused as a whole when the group does not exist', () => {
    const harness = new ShardHarness()
    expect(harness.leave({ memberId: 'm' })).toEqual({ error: ErrorCode.UNKNOWN_MEMBER_ID, members: [] })
  })

  test('completes a rebalance that waits only for the leaving member', () => {
    const harness = new ShardHarness()
    const [leader, second, third] = harness.stable(3) as [JoinGroupResponse, JoinGroupResponse, JoinGroupResponse]
    const joins = [leader, second].map(({ memberId }) => harness.join({ memberId }))
    expect(joins.map(({ waits }) => waits)).toEqual([true, true])
    harness.leave({ memberId: third.memberId })
    expect(joins.map(({ response }) => response.error)).toEqual([0, 0])
  })

  test('from a pending member that never joined causes no rebalance', () => {
    const harness = new ShardHarness()
    harness.stable(1)
    const { memberId } = harness.join().response
    expect(harness.leave({ memberId }).members).toMatchObject([{ error: ErrorCode.NONE }])
    expect(harness.state).toBe('Stable')
  })

  test('answers the waiting request of the leaving member', () => {
    const { harness, joined } = completing(2)
    const [leader, follower] = joined as [JoinGroupResponse, JoinGroupResponse]
    const sync = harness.sync(follower)
    harness.leave({ memberId: follower.memberId })
    expect(sync.response.error).toBe(ErrorCode.UNKNOWN_MEMBER_ID)
    expect(harness.heartbeat(leader)).toBe(ErrorCode.REBALANCE_IN_PROGRESS)
    const third = harness.joinNew()
    const id = harness.shard.group('g')?.members
    expect([third.waits, id]).toEqual([true, 2])
  })
})

describe('a static member', () => {
  test('that joins without its member id keeps its assignment without a rebalance, and its former process is fenced', () => {
    const harness = new ShardHarness()
    const leader = harness.stable(1)[0] as JoinGroupResponse
    const old = harness.join({ groupInstanceId: 'i' })
    const rejoined = harness.join({ memberId: leader.memberId }).response
    const before = old.response
    harness.sync(rejoined, { [before.memberId]: assignment({ t: [5] }) })
    harness.sync({ ...before, groupInstanceId: 'i' })
    const now = harness.join({ groupInstanceId: 'i' }).response
    expect(now).toMatchObject({ error: 0, generation: 2, leader: leader.memberId, skipAssignment: false, members: [] })
    expect(now.memberId).not.toBe(before.memberId)
    expect(harness.records).toMatchObject([{ name: 'groupMetadata', value: { generation: 2 } }])
    expect(harness.state).toBe('Stable')
    expect(harness.sync({ ...now, groupInstanceId: 'i' }).response.assignment).toEqual(assignment({ t: [5] }))
    expect(harness.heartbeat({ ...before, groupInstanceId: 'i' })).toBe(ErrorCode.FENCED_INSTANCE_ID)
    expect(harness.heartbeat(before)).toBe(ErrorCode.UNKNOWN_MEMBER_ID)
    harness.reload()
    expect(harness.sync({ ...now, groupInstanceId: 'i' }).response.assignment).toEqual(assignment({ t: [5] }))
  })

  test('that joins at a new coordinator keeps its assignment without a rebalance, and its former process is fenced', () => {
    const harness = new ShardHarness()
    const leader = harness.stable(1)[0] as JoinGroupResponse
    const old = harness.join({ groupInstanceId: 'i' })
    const rejoined = harness.join({ memberId: leader.memberId }).response
    harness.sync(rejoined, { [old.response.memberId]: assignment({ t: [5] }) })
    harness.sync({ ...old.response, groupInstanceId: 'i' })
    harness.reload()
    expect(harness.heartbeat({ ...old.response, groupInstanceId: 'i' })).toBe(0)
    const now = harness.join({ groupInstanceId: 'i' }).response
    expect([now.error, now.generation, harness.state]).toEqual([0, rejoined.generation, 'Stable'])
    expect(harness.sync({ ...now, groupInstanceId: 'i' }).response.assignment).toEqual(assignment({ t: [5] }))
    expect(harness.heartbeat(rejoined)).toBe(0)
    expect(harness.heartbeat({ ...old.response, groupInstanceId: 'i' })).toBe(ErrorCode.FENCED_INSTANCE_ID)
    harness.reload()
    expect(harness.heartbeat({ ...old.response, groupInstanceId: 'i' })).toBe(ErrorCode.FENCED_INSTANCE_ID)
    expect(harness.heartbeat({ ...now, groupInstanceId: 'i' })).toBe(0)
  })

  test('that is leader is told so from version 9; before that another member is named as leader', () => {
    const harness = new ShardHarness()
    const [before] = harness.stable(1, { groupInstanceId: 'i' }) as [JoinGroupResponse]
    const now = harness.join({ groupInstanceId: 'i' }).response
    expect(now).toMatchObject({ leader: now.memberId, skipAssignment: true })
    expect(now.members).toMatchObject([{ memberId: now.memberId, groupInstanceId: 'i' }])
    const older = harness.join({ groupInstanceId: 'i', supportsSkippingAssignment: false }).response
    expect(older).toMatchObject({ leader: now.memberId, skipAssignment: false, members: [] })
    expect(older.memberId).not.toBe(now.memberId)
    expect(new Set([before, now, older].map(({ generation }) => generation)).size).toBe(1)
  })

  test('that restarts with another topic causes a rebalance, which gives it the partitions', () => {
    const harness = new ShardHarness()
    harness.stable(1, { groupInstanceId: 'i' })
    const now = harness.join({ groupInstanceId: 'i', topics: ['t', 'u'] }).response
    expect(now).toMatchObject({ error: 0, generation: 2, leader: now.memberId, skipAssignment: false })
    expect(harness.rebalances).toHaveLength(1)
  })

  test('can restart when its group is full', () => {
    const harness = new ShardHarness({ maxSize: 1 })
    const a = harness.join({ groupInstanceId: 'a' }).response
    harness.sync({ ...a, groupInstanceId: 'a' })
    expect(harness.join({ groupInstanceId: 'a' }).response).toMatchObject({ error: ErrorCode.NONE })
    expect(harness.join({ groupInstanceId: 'b' }).response.error).toBe(ErrorCode.GROUP_MAX_SIZE_REACHED)
  })

  test('can restart with other protocols than before if the other members support one of them', () => {
    const harness = new ShardHarness()
    const join = (groupInstanceId: string, ...names: string[]): Asked<JoinGroupResponse> =>
      harness.join({ groupInstanceId, protocols: names.map((name) => ({ name, metadata: subscription(['t']) })) })
    const a = join('a', 'range').response
    harness.sync({ ...a, groupInstanceId: 'a' })
    const again = join('a', 'sticky').response
    expect(again).toMatchObject({ error: ErrorCode.NONE, protocolName: 'sticky' })
    harness.sync({ ...again, groupInstanceId: 'a' })
    expect(join('b', 'range').response.error).toBe(ErrorCode.INCONSISTENT_GROUP_PROTOCOL)
  })

  test('that restarts with another protocol causes a rebalance', () => {
    const harness = new ShardHarness()
    const both = ['range', 'sticky'].map((name) => ({ name, metadata: subscription(['t']) }))
    const [member] = harness.stable(1, { groupInstanceId: 'i', protocols: both }) as [JoinGroupResponse]
    expect(member.protocolName).toBe('range')
    const now = harness.join({ groupInstanceId: 'i', protocols: both.toReversed() }).response
    expect(now).toMatchObject({ protocolName: 'sticky', generation: 2 })
    expect(harness.rebalances).toHaveLength(1)
  })

  test('that restarts before the assignment is known restarts the rebalance, and its former process is fenced at once', () => {
    const harness = new ShardHarness({ initialRebalanceDelayMs: 100 })
    const joins = [harness.joinNew(), harness.join({ groupInstanceId: 'i' })]
    harness.advance(300)
    const [, before] = joins.map(({ response }) => response)
    const sync = harness.sync({ ...(before as JoinGroupResponse), groupInstanceId: 'i' })
    const now = harness.join({ groupInstanceId: 'i' })
    expect(sync.response.error).toBe(ErrorCode.FENCED_INSTANCE_ID)
    expect([now.waits, harness.state]).toEqual([true, 'PreparingRebalance'])
    const twice = harness.join({ groupInstanceId: 'i' })
    expect(now.response.error).toBe(ErrorCode.FENCED_INSTANCE_ID)
    expect(twice.waits).toBe(true)
  })

  test('keeps its membership while it is stopped, until its session ends', () => {
    const harness = new ShardHarness()
    harness.stable(1, { groupInstanceId: 'i' })
    harness.advance(SESSION_MS - 1)
    expect(harness.state).toBe('Stable')
    harness.advance(1)
    expect(harness.state).toBe('Empty')
  })
})

test('static members that never rejoin cause no busy loop, even with a rebalance timeout of 0', () => {
  const harness = new ShardHarness()
  const said = { rebalanceTimeoutMs: 0 }
  const a = harness.join({ ...said, groupInstanceId: 'a' }).response
  harness.sync({ ...a, groupInstanceId: 'a' })
  const b = harness.join({ ...said, groupInstanceId: 'b' })
  const again = harness.join({ ...said, groupInstanceId: 'a', memberId: a.memberId }).response
  harness.sync({ ...b.response, groupInstanceId: 'b' })
  harness.sync({ ...again, groupInstanceId: 'a' })
  expect(harness.state).toBe('Stable')
  harness.leave({ groupInstanceId: 'b' })
  harness.took(harness.shard.tick(harness.nowMs))
  expect(harness.state).toBe('PreparingRebalance')
  expect(harness.shard.nextDueMs).toBeGreaterThan(harness.nowMs)
})

describe('a new coordinator', () => {
  test('knows the members, leader, protocol and assignments of the last generation, and restarts all sessions', () => {
    const harness = new ShardHarness()
    const [leader, follower] = harness.stable(2) as [JoinGroupResponse, JoinGroupResponse]
    harness.advance(SESSION_MS - 1)
    harness.reload()
    harness.advance(SESSION_MS - 1)
    expect(harness.heartbeat(follower)).toBe(ErrorCode.NONE)
    expect(harness.sync(follower).response.assignment).toEqual(assignment({ t: [1] }))
    harness.advance(1)
    expect(harness.heartbeat(leader)).toBe(ErrorCode.UNKNOWN_MEMBER_ID)
  })

  test('knows the leader even if it is not the first member', () => {
    const harness = new ShardHarness()
    const first = harness.join({ groupInstanceId: 'i' }).response
    const joins = harness.joinNew()
    const led = harness.join({ groupInstanceId: 'i', memberId: first.memberId }).response
    const follower = joins.response
    harness.sync({ ...led, groupInstanceId: 'i' })
    // The restart gives the leader a new member id, which puts it after the other member in the record.
    const { memberId } = harness.join({ groupInstanceId: 'i' }).response
    harness.reload()
    expect(harness.join({ memberId: follower.memberId }).response).toMatchObject({ leader: memberId, members: [] })
    expect(harness.state).toBe('Stable')
  })

  test('does not know members that joined after the last record; they join again', () => {
    const { harness, joined } = completing(2)
    harness.reload()
    expect(harness.sync(joined[0] as never).response.error).toBe(ErrorCode.UNKNOWN_MEMBER_ID)
    expect(harness.state).toBe('none')
  })

  test('does not know a generation that was not written; its members receive ILLEGAL_GENERATION', () => {
    const harness = new ShardHarness()
    const [leader] = harness.stable(1) as [JoinGroupResponse]
    const next = harness.join({ memberId: leader.memberId }).response
    expect(next.generation).toBe(2)
    harness.reload()
    expect(harness.sync(next).response.error).toBe(ErrorCode.ILLEGAL_GENERATION)
    expect(harness.join({ memberId: leader.memberId }).response.generation).toBe(2)
  })

  test('starts a rebalance when the group has more members than the configuration allows', () => {
    const harness = new ShardHarness()
    const members = harness.stable(3)
    Object.assign(harness.config, { maxSize: 2 })
    harness.reload()
    expect(harness.heartbeat(members[2] as JoinGroupResponse)).toBe(ErrorCode.REBALANCE_IN_PROGRESS)
    const joins = members.map(({ memberId }) => harness.join({ memberId }))
    expect(joins.map(({ response }) => response.error)).toEqual([0, 0, ErrorCode.GROUP_MAX_SIZE_REACHED])
    expect(joins[0]?.response.generation).toBe((members[0]?.generation ?? 0) + 1)
  })
})

describe('a completed rebalance reports', () => {
  test('which member joined, the reason sent by the client, the duration, the members and the moved partitions', () => {
    const harness = new ShardHarness()
    const [leader] = harness.stable(1) as [JoinGroupResponse]
    harness.rebalances = []
    harness.sync(harness.join({ memberId: leader.memberId }).response, { [leader.memberId]: assignment({ t: [0, 1] }) })
    harness.rebalances = []
    const startedMs = harness.nowMs
    const second = harness.joinNew({ clientId: 'second', reason: 'started' })
    harness.advance(2000)
    const again = harness.join({ memberId: leader.memberId }).response
    const { memberId } = second.response
    harness.sync(again, { [leader.memberId]: assignment({ t: [0] }), [memberId]: assignment({ t: [1] }) })
    expect(harness.rebalances).toEqual([
      {
        groupId: 'g',
        generation: 3,
        causes: [{ reason: 'joined', memberId, clientId: 'second', detail: 'started' }],
        startedMs,
        endedMs: startedMs + 2000,
        members: 2,
        moved: 1,
        moves: [{ topic: 't', topicId: null, partitions: [1], from: leader.memberId, to: memberId }],
      },
    ])
    expect(harness.shard.group('g')?.rebalances.at(-1)).toBe(harness.rebalances[0])
    expect([...(harness.shard.group('g')?.describeMembers() ?? [])]).toMatchObject([
      { memberId: leader.memberId, assigned: [{ topic: 't', partitions: [0] }] },
      { memberId, clientId: 'second', assigned: [{ topic: 't', partitions: [1] }] },
    ])
  })

  test('all causes until it completed, but no moved partitions if the members are not consumers', () => {
    const harness = new ShardHarness()
    const connect = { protocolType: 'connect', protocols: [{ name: 'v0', metadata: new Uint8Array(2) }] }
    const [first, second] = harness.stable(2, connect) as [JoinGroupResponse, JoinGroupResponse]
    harness.rebalances = []
    harness.joinNew(connect)
    harness.leave({ memberId: second.memberId, reason: 'gone' })
    const joined = harness.join({ ...connect, memberId: first.memberId }).response
    harness.sync(joined)
    expect(harness.rebalances).toMatchObject([
      { causes: [{ reason: 'joined' }, { reason: 'left', detail: 'gone' }], members: 2, moved: null },
    ])
  })

  test('ended sessions, and a leader that requested it', () => {
    const harness = new ShardHarness()
    const [leader, other] = harness.stable(2) as [JoinGroupResponse, JoinGroupResponse]
    harness.rebalances = []
    harness.advance(SESSION_MS / 2)
    harness.heartbeat(leader)
    harness.advance(SESSION_MS / 2)
    const joined = harness.join({ memberId: leader.memberId }).response
    harness.sync(joined)
    harness.sync(harness.join({ memberId: leader.memberId, reason: 'metadata' }).response)
    expect(harness.rebalances.map(({ causes }) => causes)).toMatchObject([
      [{ reason: 'session-timeout', memberId: other.memberId }],
      [{ reason: 'leader-rejoined', detail: 'metadata' }],
    ])
  })

  test('at most 20 rebalances per group and 100 causes per rebalance', () => {
    const harness = new ShardHarness()
    const [leader] = harness.stable(1) as [JoinGroupResponse]
    for (let at = 0; at < 30; at++) harness.sync(harness.join({ memberId: leader.memberId }).response)
    const kept = harness.shard.group('g')?.rebalances ?? []
    expect(kept.map(({ generation }) => generation)).toEqual(Array.from({ length: 20 }, (_, at) => at + 12))
    for (let at = 0; at < 200; at++) harness.leave({ memberId: harness.joinNew().answers[0]?.memberId ?? '' })
    for (let at = 0; at < 120; at++) harness.joinNew({ reason: 'x'.repeat(1000) })
    harness.advance(SESSION_MS)
    const { causes = [] } = harness.rebalances.at(-1) ?? {}
    expect(causes.length).toBeLessThanOrEqual(100)
    expect(causes.every(({ detail }) => detail.length < 300)).toBe(true)
  })
})
