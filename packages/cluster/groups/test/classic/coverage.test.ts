import { assert, ErrorCode } from '@millrace/base'
import { expect, test } from 'vitest'
import type { TopicAccess } from '../../src/index.ts'
import { assignmentOf, subscriptionOf } from '../consumer-bytes.ts'
import { heartbeat, type Said } from '../requests.ts'
import type { HeartbeatResponse, JoinGroup, JoinGroupResponse } from '../shapes.ts'
import { ShardHarness } from '../shard-harness.ts'

/**
 * A group with one static member, which subscribes to `t` and `u` but assigns itself only the first partition of `t`.
 */
class Group extends ShardHarness {
  assignment = assignmentOf({ t: [0] })
  leader: JoinGroupResponse
  private readonly options: Said<JoinGroup>

  constructor(options: Said<JoinGroup> = {}) {
    super({ initialRebalanceDelayMs: 0 })
    this.options = options
    this.topics.set('t', 1)
    this.leader = this.joinAs('')
  }

  joinAs(memberId: string): JoinGroupResponse {
    this.leader = this.join({ topics: ['t', 'u'], groupInstanceId: 'pod', memberId, ...this.options }).response
    this.sync(this.leader, { [this.leader.memberId]: this.assignment })
    return this.leader
  }

  /** Sends a heartbeat every second, and returns how often the member had to rejoin. */
  rejoinsIn(seconds: number, access: TopicAccess = {}): number {
    const before = this.leader.generation
    for (let second = 0; second < seconds; second++) {
      this.advance(1000)
      const { memberId, generation } = this.leader
      const { error } = this.ask<HeartbeatResponse>(heartbeat({ memberId, generation, ...access })).response
      assert(this.records.length === 0, 'a heartbeat has written a record')
      if (error !== ErrorCode.NONE) this.joinAs(memberId)
    }
    return this.leader.generation - before
  }
}

test.each([
  ['t', 't has no owner for partition 1'],
  ['u', 'u has no owner for partition 0'],
])('a static leader reassigns when it restarts after partitions were added to %s', (topic, detail) => {
  const group = new Group()
  expect(group.joinAs('')).toMatchObject({ generation: 1, skipAssignment: true })
  group.topics.set(topic, 2)
  expect(group.joinAs('')).toMatchObject({ generation: 2, skipAssignment: false })
  expect(group.rebalances.at(-1)?.causes[0]).toMatchObject({ reason: 'partitions-changed', detail })
  expect(group.rejoinsIn(60)).toBe(0)
})

test('an assignor that omits partitions causes only one rebalance per topic change, even across coordinators', () => {
  const group = new Group()
  group.topics.set('t', 2)
  group.reload()
  expect(group.rejoinsIn(3)).toBe(1)
  group.topics.set('other', 1)
  expect(group.rejoinsIn(60)).toBe(0)
  group.reload()
  expect(group.rejoinsIn(60)).toBe(0)
  group.topics.set('t', 3)
  expect(group.rejoinsIn(60)).toBe(1)
})

test('a leader that reassigned with stale metadata must reassign again when it restarts', () => {
  const group = new Group()
  group.topics.set('t', 2)
  expect(group.rejoinsIn(3)).toBe(1)
  expect(group.joinAs('').skipAssignment).toBe(false)
})

test('the coordinator gives members time to start the second rebalance round themselves', () => {
  const group = new Group()
  group.assignment = assignmentOf({})
  group.joinAs(group.leader.memberId)
  expect(group.rejoinsIn(29)).toBe(0)
  expect(group.rejoinsIn(1)).toBe(1)
})

test('a static follower that restarts while it revokes a partition starts the second round', () => {
  const group = new Group()
  const follower = { groupInstanceId: 'follower' }
  group.join({ ...follower, protocols: [{ name: 'range', metadata: subscriptionOf(['t'], { t: [0] }) }] })
  group.assignment = assignmentOf({})
  group.joinAs(group.leader.memberId)
  expect(group.state).toBe('Stable')
  group.join(follower)
  expect(group.state).toBe('PreparingRebalance')
})

test('a topic counts only when the leader may describe it', () => {
  const access = { mayDescribe: (topic: string) => topic === 't' }
  const group = new Group(access)
  group.topics.set('u', 1)
  expect(group.joinAs('').skipAssignment).toBe(true)
  expect(group.rejoinsIn(60, access)).toBe(0)
  expect(group.rejoinsIn(3)).toBe(1)
})

test('other protocol types and assignments that cannot be decoded are left alone', () => {
  const opaque = new Group()
  opaque.assignment = Uint8Array.of(1)
  opaque.joinAs(opaque.leader.memberId)
  for (const group of [new Group({ protocolType: 'connect' }), opaque]) {
    group.topics.set('t', 2)
    expect(group.rejoinsIn(60)).toBe(0)
  }
})
