import { ErrorCode } from '@millrace/base'
import { describe, expect, test } from 'vitest'
import { Consumer, GroupHarness, SESSION_MS } from './harness.ts'

function twoMembers(): { readonly group: GroupHarness; readonly a: Consumer; readonly b: Consumer } {
  const group = new GroupHarness()
  group.topics.set('t', 4)
  const a = new Consumer(group, 'a', ['t'], { instanceId: 'one' })
  const b = new Consumer(group, 'b', ['t'])
  for (let round = 0; round < 3; round++) for (const consumer of [a, b]) consumer.beat()
  return { group, a, b }
}

describe('a static member', () => {
  test('that leaves temporarily and joins with another member id keeps its partitions without a rebalance', () => {
    const { group, a } = twoMembers()
    const epoch = group.group.generation
    const had = a.owned
    expect(group.say({ memberId: 'a', memberEpoch: -2, instanceId: 'one' })).toMatchObject({
      error: ErrorCode.NONE,
      memberId: 'a',
      memberEpoch: -2,
    })
    const rebalances = group.rebalances.length
    const back = group.join('z', ['t'], { instanceId: 'one' })
    expect(back).toMatchObject({ error: ErrorCode.NONE, memberEpoch: epoch, assignment: had })
    expect([group.group.generation, group.group.state, group.rebalances.length]).toEqual([epoch, 'Stable', rebalances])
    group.reload()
    expect(Object.keys(group.assignments()).sort()).toEqual(['b', 'z'])
  })

  test('that returns with topic names no longer reads the topics of its former pattern', () => {
    const group = new GroupHarness()
    group.topics.set('t', 1)
    const topicId = group.topics.set('u', 1)
    group.join('a', [], { instanceId: 'one', topicRegex: 't', serverAssignor: 'range', rackId: 'r' })
    group.say({ memberId: 'a', memberEpoch: -2, instanceId: 'one' })
    expect(group.join('b', ['u'], { instanceId: 'one' }).assignment).toEqual([{ topicId, partitions: [0] }])
    const { assignor, members } = group.group.describe()
    expect([assignor, members]).toMatchObject(['uniform', [{ topicRegex: '', rackId: null }]])
  })

  test('is fenced after another member has taken over its instance id', () => {
    const { group } = twoMembers()
    group.say({ memberId: 'a', memberEpoch: -2, instanceId: 'one' })
    group.join('z', ['t'], { instanceId: 'one' })
    expect(group.say({ memberId: 'a', memberEpoch: 3, instanceId: 'one' }).error).toBe(ErrorCode.FENCED_INSTANCE_ID)
    expect(group.say({ memberId: 'a', memberEpoch: -1, instanceId: 'one' }).error).toBe(ErrorCode.FENCED_INSTANCE_ID)
    expect(group.say({ memberId: 'a', memberEpoch: 3 }).error).toBe(ErrorCode.UNKNOWN_MEMBER_ID)
  })

  test('cannot be replaced while it is in the group: UNRELEASED_INSTANCE_ID', () => {
    const { group } = twoMembers()
    expect(group.join('z', ['t'], { instanceId: 'one' })).toMatchObject({
      error: ErrorCode.UNRELEASED_INSTANCE_ID,
      message: expect.stringContaining('instance id one is in use'),
    })
  })

  test('can join again when the response to its first request was lost', () => {
    const { group } = twoMembers()
    expect(group.join('a', ['t'], { instanceId: 'one' }).error).toBe(ErrorCode.NONE)
  })

  test('is removed when it does not come back within the session timeout', () => {
    const { group, b } = twoMembers()
    group.say({ memberId: 'a', memberEpoch: -2, instanceId: 'one' })
    group.tick(SESSION_MS - 1)
    b.shortBeat()
    expect(group.group.size).toBe(2)
    group.tick(1)
    expect(b.shortBeat().assignment?.[0]?.partitions).toEqual([0, 1, 2, 3])
    expect(group.join('z', ['t'], { instanceId: 'one' }).error).toBe(ErrorCode.NONE)
  })

  test('that leaves temporarily gives up the partitions that it had to revoke', () => {
    const group = new GroupHarness()
    group.topics.set('t', 4)
    group.join('a', ['t'], { instanceId: 'one' })
    const b = new Consumer(group, 'b', ['t'])
    b.beat()
    group.say({ memberId: 'a', memberEpoch: 2, instanceId: 'one' })
    expect(b.shortBeat().assignment).toBeNull()
    group.say({ memberId: 'a', memberEpoch: -2, instanceId: 'one' })
    expect(b.shortBeat().assignment?.[0]?.partitions).toHaveLength(2)
    expect(group.join('z', ['t'], { instanceId: 'one' }).assignment?.[0]?.partitions).toHaveLength(2)
    expect(group.group.state).toBe('Stable')
  })

  test('can leave permanently', () => {
    const { group, b } = twoMembers()
    expect(group.say({ memberId: 'a', memberEpoch: -1, instanceId: 'one' }).error).toBe(ErrorCode.NONE)
    expect(b.shortBeat().assignment?.[0]?.partitions).toEqual([0, 1, 2, 3])
  })

  test('with an unknown instance id cannot leave', () => {
    const { group } = twoMembers()
    expect(group.say({ memberId: 'b', memberEpoch: -2, instanceId: 'two' }).error).toBe(ErrorCode.UNKNOWN_MEMBER_ID)
  })
})
