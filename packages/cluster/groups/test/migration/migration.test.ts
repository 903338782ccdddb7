import { assert, ErrorCode } from '@millrace/base'
import { describe, expect, test } from 'vitest'
import type { JoinGroupResponse, MigrationPolicy } from '../shapes.ts'
import { subscription } from '../consumer-bytes.ts'
import { REBALANCE_MS, SESSION_MS } from '../requests.ts'
import { compacted } from '../shard-harness.ts'
import { groupsConfig } from '../consumer/harness.ts'
import { MigrationHarness } from './migration-harness.ts'

const { NONE, REBALANCE_IN_PROGRESS, ILLEGAL_GENERATION, UNKNOWN_MEMBER_ID } = ErrorCode

function withTopic(policy: MigrationPolicy = 'bidirectional', maxSize = 100): MigrationHarness {
  const { consumer } = groupsConfig()
  const harness = new MigrationHarness({ consumer: { ...consumer, migrationPolicy: policy, maxSize } })
  harness.topics.set('t', 4)
  return harness
}

const ascending = (a: number, b: number): number => a - b

/** The partitions of topic t in an encoded assignment. */
function partitionsIn(bytes: Uint8Array): number[] {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  if (view.getInt32(2) === 0) return []
  return Array.from({ length: view.getInt32(9) }, (_, at) => view.getInt32(13 + 4 * at)).sort(ascending)
}

/** Joins again and requests the assignment until the member is stable. */
function rejoin(harness: MigrationHarness, { memberId }: { memberId: string }, owned: readonly number[] = []) {
  const joined = harness.join({ memberId, protocols: [{ name: 'range', metadata: owning(owned) }] }).response
  assert(joined.error === NONE, `JoinGroup failed: ${joined.error}`)
  const { error, assignment } = harness.sync(joined, {}, { protocolType: 'consumer', protocolName: 'range' }).response
  assert(error === NONE, `SyncGroup failed: ${error}`)
  return { ...joined, partitions: partitionsIn(assignment) }
}

/** A subscription to t from a member that owns these partitions. */
function owning(partitions: readonly number[]): Uint8Array {
  const bytes = [...subscription(['t'])]
  if (partitions.length === 0) return Uint8Array.from(bytes)
  const numbers = partitions.flatMap((partition) => [0, 0, 0, partition])
  return Uint8Array.from([...bytes.slice(0, -4), 0, 0, 0, 1, 0, 1, 0x74, 0, 0, 0, partitions.length, ...numbers])
}

/** The current partitions of all members. */
function assigned(harness: MigrationHarness): number[] {
  const members = harness.describe().members
  return members.flatMap(({ assignment }) => assignment.flatMap(({ partitions }) => partitions)).sort(ascending)
}

function heartbeat(harness: MigrationHarness, { memberId, generation }: JoinGroupResponse): ErrorCode {
  return harness.heartbeat({ memberId, generation })
}

describe('when a member of the consumer protocol joins a classic group', () => {
  test('it becomes a consumer group, and its members keep their partitions until they join again', () => {
    const harness = withTopic()
    const [a, b] = harness.stable(2) as [JoinGroupResponse, JoinGroupResponse]
    const modern = harness.beat('m')
    expect(modern).toMatchObject({ error: NONE, memberEpoch: a.generation + 1 })
    expect(harness.records.slice(0, 3).map(({ name, value }) => [name, value === null])).toEqual([
      ['groupMetadata', true],
      ['consumerMember', false],
      ['consumerMember', false],
    ])
    expect(harness.type).toBe('consumer')
    const { members, epoch } = harness.describe()
    expect(epoch).toBe(a.generation + 1)
    expect(members.map(({ memberId, memberType, memberEpoch }) => [memberId, memberType, memberEpoch])).toEqual([
      [a.memberId, 0, a.generation],
      [b.memberId, 0, a.generation],
      ['m', 1, a.generation + 1],
    ])
    // The new member gets the free partitions at once.
    expect(members.map(({ assignment }) => assignment.flatMap(({ partitions }) => partitions).length)).toEqual([
      1, 1, 1,
    ])
    expect(harness.commit({ 't:0': 7 }, { memberId: a.memberId, generation: a.generation })).toEqual([NONE])
    expect(heartbeat(harness, a)).toBe(REBALANCE_IN_PROGRESS)
    const again = [rejoin(harness, a), rejoin(harness, b)]
    harness.beat('m', modern.memberEpoch)
    expect(assigned(harness)).toEqual([0, 1, 2, 3])
    expect(again.map(({ partitions }) => partitions.length).sort(ascending)).toEqual([1, 2])
    expect(harness.state).toBe('Stable')
    for (const member of again) expect(heartbeat(harness, member)).toBe(NONE)
  })

  test('members that wait for a rebalance must join again with their member ids', () => {
    const harness = withTopic()
    const [a] = harness.stable(1) as [JoinGroupResponse]
    const waiting = harness.joinNew()
    expect(waiting.waits).toBe(true)
    harness.beat('m')
    expect(waiting.response).toMatchObject({ error: REBALANCE_IN_PROGRESS })
    const { memberId } = waiting.response
    expect(memberId).not.toBe('')
    expect([rejoin(harness, a), rejoin(harness, { memberId })].map(({ error }) => error)).toEqual([NONE, NONE])
    expect(harness.shard.group('g')?.members).toBe(3)
  })

  test('it is also converted during its first rebalance, before there are assignments', () => {
    const harness = new MigrationHarness({ initialRebalanceDelayMs: 3000 })
    harness.topics.set('t', 4)
    const waiting = harness.joinNew()
    expect(harness.beat('m')).toMatchObject({ error: NONE, memberEpoch: 2 })
    expect(waiting.response.error).toBe(REBALANCE_IN_PROGRESS)
    expect(rejoin(harness, waiting.response).partitions).toHaveLength(2)
  })

  test.each<MigrationPolicy>(['downgrade', 'disabled'])(
    'it is refused when group.consumer.migration.policy is %s',
    (policy) => {
      const harness = withTopic(policy)
      const [a] = harness.stable(1) as [JoinGroupResponse]
      const { error, message } = harness.beat('m')
      expect(error).toBe(ErrorCode.GROUP_ID_NOT_FOUND)
      expect(message).toContain(`group.consumer.migration.policy is ${policy}`)
      expect([harness.type, heartbeat(harness, a)]).toEqual(['classic', NONE])
    },
  )

  test('it is refused if the members are not consumers, a subscription cannot be decoded, or there are too many members', () => {
    const connect = withTopic()
    connect.stable(1, { protocolType: 'connect' })
    expect(connect.beat('m').message).toContain('are not consumers')
    const garbled = withTopic()
    garbled.stable(1, { protocols: [{ name: 'range', metadata: Uint8Array.from([0, 1, 9]) }] })
    expect(garbled.beat('m').message).toContain('cannot be decoded')
    const full = withTopic('bidirectional', 2)
    const [a] = full.stable(2) as [JoinGroupResponse]
    expect(full.beat('m')).toMatchObject({ error: ErrorCode.GROUP_MAX_SIZE_REACHED })
    for (const harness of [connect, garbled, full]) expect(harness.type).toBe('classic')
    expect(full.beat(a.memberId)).toMatchObject({ error: NONE })
  })

  test('it is refused if the assignor sends user data to the members', () => {
    const harness = withTopic()
    const joined = harness.joinNew().response
    harness.sync(joined, { [joined.memberId]: Uint8Array.from([0, 0, 0, 0, 0, 0, 0, 0, 0, 1, 9]) })
    expect(harness.beat('m')).toMatchObject({ error: ErrorCode.GROUP_ID_NOT_FOUND })
    expect(harness.type).toBe('classic')
  })

  test('and has been a member before the group became classic, it is asked to rejoin', () => {
    const harness = withTopic()
    const { memberEpoch } = harness.beat('m')
    harness.advance(3_600_000)
    harness.stable(1)
    expect(harness.beat('m', memberEpoch)).toMatchObject({ error: ErrorCode.UNKNOWN_MEMBER_ID })
    expect(harness.beat('m')).toMatchObject({ error: NONE })
  })

  test('it is also converted while a member joins that does not support the present protocol', () => {
    const harness = withTopic()
    const protocols = ['range', 'sticky'].map((name) => ({ name, metadata: subscription(['t']) }))
    harness.stable(1, { protocols })
    harness.joinNew({ protocols: protocols.slice(1) })
    expect(harness.beat('m')).toMatchObject({ error: NONE })
  })

  test('it is refused if the heartbeat is invalid', () => {
    const harness = withTopic()
    harness.stable(1)
    expect(harness.beat('m', 0, { serverAssignor: 'x' })).toMatchObject({ error: ErrorCode.UNSUPPORTED_ASSIGNOR })
    expect(harness.beat('m', 0, { topicRegex: '(' })).toMatchObject({ error: ErrorCode.INVALID_REGULAR_EXPRESSION })
    expect(harness.type).toBe('classic')
  })

  test('a new coordinator has the same state, also from the compacted log', () => {
    const harness = withTopic()
    const [a] = harness.stable(2) as [JoinGroupResponse]
    harness.beat('m')
    const before = harness.describe()
    for (const log of [harness.log, compacted(harness.log)]) {
      harness.reload(log)
      expect(harness.describe()).toEqual(before)
    }
    expect(heartbeat(harness, a)).toBe(REBALANCE_IN_PROGRESS)
  })
})

describe('a classic member of a consumer group', () => {
  test('receives its member id first, or joins directly with old versions, and is never leader', () => {
    const harness = withTopic()
    harness.beat('m')
    const { error, memberId } = harness.join().response
    expect(error).toBe(ErrorCode.MEMBER_ID_REQUIRED)
    expect(harness.join({ memberId }).response).toMatchObject({
      error: NONE,
      memberId,
      leader: '',
      members: [],
      protocolType: 'consumer',
      protocolName: 'range',
    })
    expect(harness.join({ requireKnownMemberId: false }).response.error).toBe(NONE)
    expect(harness.shard.group('g')?.members).toBe(3)
  })

  test('is recorded with its session timeout and protocols, as in Kafka', () => {
    const harness = withTopic()
    harness.beat('m')
    harness.joinNew()
    const record = harness.records.find(({ name }) => name === 'consumerMember')
    expect(record?.value).toMatchObject({
      clientId: 'client',
      topicNames: ['t'],
      topicRegex: '',
      rebalanceTimeoutMs: REBALANCE_MS,
      serverAssignor: null,
      classic: { sessionTimeoutMs: SESSION_MS, protocols: [{ name: 'range', metadata: subscription(['t']) }] },
    })
  })

  test('must join again to get partitions that other members have revoked', () => {
    const harness = withTopic()
    const modern = harness.beat('m')
    const joined = harness.joinNew().response
    expect(partitionsIn(harness.sync(joined).response.assignment)).toEqual([])
    expect(heartbeat(harness, joined)).toBe(NONE)
    const received = harness.beat('m', modern.memberEpoch)
    expect(harness.beat('m', received.memberEpoch, { owned: received.assignment ?? [] }).error).toBe(NONE)
    expect(heartbeat(harness, joined)).toBe(REBALANCE_IN_PROGRESS)
    expect(rejoin(harness, joined).partitions).toHaveLength(2)
    expect(harness.state).toBe('Stable')
  })

  test('revokes its partitions before it gets to the next epoch', () => {
    const harness = withTopic()
    const [a] = harness.stable(1) as [JoinGroupResponse]
    harness.beat('m')
    const mine = rejoin(harness, a, [0])
    expect(mine.partitions).toHaveLength(2)
    harness.beat('m', -1)
    const lone = harness.join({ memberId: a.memberId }).response
    harness.sync(lone, {
      [a.memberId]: Uint8Array.from([
        0, 0, 0, 0, 0, 1, 0, 1, 0x74, 0, 0, 0, 4, 0, 0, 0, 0, 0, 0, 0, 1, 0, 0, 0, 2, 0, 0, 0, 3, 255, 255, 255, 255,
      ]),
    })
    const modern = harness.beat('n')
    const revoking = rejoin(harness, a, [0, 1, 2, 3])
    expect(revoking.partitions).toHaveLength(2)
    expect(revoking.generation).toBe(lone.generation)
    expect(heartbeat(harness, revoking)).toBe(REBALANCE_IN_PROGRESS)
    expect(harness.beat('n', modern.memberEpoch).assignment).toBeNull()
    const after = rejoin(harness, a, revoking.partitions)
    expect([after.partitions, after.generation]).toEqual([revoking.partitions, modern.memberEpoch])
    expect(harness.beat('n', modern.memberEpoch).assignment?.[0]?.partitions).toHaveLength(2)
    expect(harness.state).toBe('Stable')
  })

  test('must send its ids and its generation with every request', () => {
    const harness = withTopic()
    harness.beat('m')
    const joined = harness.joinNew().response
    const wrong = { ...joined, generation: joined.generation + 1 }
    expect(harness.heartbeat(wrong)).toBe(ILLEGAL_GENERATION)
    expect(harness.sync(wrong).response.error).toBe(ILLEGAL_GENERATION)
    expect(harness.heartbeat({ memberId: 'm', generation: joined.generation })).toBe(UNKNOWN_MEMBER_ID)
    expect(harness.heartbeat({ ...joined, groupInstanceId: 'i' })).toBe(UNKNOWN_MEMBER_ID)
    expect(harness.sync(joined, {}, { protocolName: 'sticky' }).response.error).toBe(
      ErrorCode.INCONSISTENT_GROUP_PROTOCOL,
    )
    expect(harness.join({ memberId: 'x', protocols: [{ name: 'sticky', metadata: owning([]) }] }).response.error).toBe(
      ErrorCode.INCONSISTENT_GROUP_PROTOCOL,
    )
    expect(harness.join({ memberId: 'x', protocolType: 'connect' }).response.error).toBe(
      ErrorCode.INCONSISTENT_GROUP_PROTOCOL,
    )
    expect(
      harness.join({ memberId: 'x', protocols: [{ name: 'range', metadata: Uint8Array.from([0, 1, 7]) }] }).response
        .error,
    ).toBe(ErrorCode.INCONSISTENT_GROUP_PROTOCOL)
    expect(harness.shard.group('g')?.members).toBe(2)
  })

  test('gets a member ID before its subscription is read, as on Kafka', () => {
    const harness = withTopic()
    harness.beat('m')
    const protocols = [{ name: 'range', metadata: new Uint8Array() }]
    expect(harness.join({ protocols, requireKnownMemberId: true }).response.error).toBe(ErrorCode.MEMBER_ID_REQUIRED)
  })

  test('commits and reads offsets with its generation, in every version', () => {
    const harness = withTopic()
    harness.beat('m')
    const { memberId, generation } = harness.joinNew().response
    const said = { memberId, generation, knowsMemberEpochs: false }
    expect(harness.commit({ 't:0': 5 }, said)).toEqual([NONE])
    expect(harness.commit({ 't:0': 5 }, { ...said, generation: generation + 1 })).toEqual([ILLEGAL_GENERATION])
    expect(harness.commit({ 't:0': 5 }, { ...said, generation: generation - 1 })).toEqual([ILLEGAL_GENERATION])
    expect(harness.commit({ 't:0': 5 }, { ...said, memberId: 'm' })).toEqual([ErrorCode.UNSUPPORTED_VERSION])
  })

  test.each([
    ['without heartbeats', SESSION_MS + 1, 'session-timeout', () => {}],
    [
      'that sends heartbeats but does not join again',
      REBALANCE_MS + SESSION_MS,
      'rebalance-timeout',
      (harness: MigrationHarness, member: JoinGroupResponse) => heartbeat(harness, member),
    ],
  ] as const)('%s is removed after its timeout, and others get its partitions', (_, ms, reason, live) => {
    const harness = withTopic()
    const [a] = harness.stable(1) as [JoinGroupResponse]
    let { memberEpoch } = harness.beat('m')
    for (let passed = 0; passed < ms; passed += 2000) {
      live(harness, a)
      memberEpoch = harness.beat('m', memberEpoch).memberEpoch
      harness.advance(2000)
    }
    expect(harness.describe().members.map(({ memberId }) => memberId)).toEqual(['m'])
    expect(assigned(harness)).toEqual([0, 1, 2, 3])
    expect(harness.rebalances.at(-1)?.causes.map((cause) => cause.reason)).toContain(reason)
  })

  test('is removed when it joins but does not request its assignment in time', () => {
    const harness = withTopic()
    let { memberEpoch } = harness.beat('m')
    const joined = harness.joinNew().response
    for (let passed = 0; passed <= REBALANCE_MS; passed += 2000) {
      expect(heartbeat(harness, joined)).toBeLessThanOrEqual(REBALANCE_IN_PROGRESS)
      memberEpoch = harness.beat('m', memberEpoch, { owned: [] }).memberEpoch
      harness.advance(2000)
    }
    expect(harness.shard.group('g')?.members).toBe(1)
  })

  test('is refused when the configuration allows no migration', () => {
    const harness = withTopic('disabled')
    harness.beat('m')
    expect(harness.join({ requireKnownMemberId: false }).response.error).toBe(ErrorCode.INCONSISTENT_GROUP_PROTOCOL)
    const upgrading = withTopic('upgrade')
    upgrading.beat('m')
    expect(upgrading.join({ requireKnownMemberId: false }).response.error).toBe(NONE)
  })

  test('can restart with another protocol if it is static and the only one', () => {
    const harness = withTopic()
    harness.beat('m')
    const join = (name: string): ErrorCode => {
      const protocols = [{ name, metadata: subscription(['t']) }]
      return harness.join({ groupInstanceId: 'a', protocols }).response.error
    }
    expect([join('range'), join('sticky')]).toEqual([NONE, NONE])
  })

  test('stays static if it joins again without its instance id', () => {
    const harness = withTopic()
    harness.beat('m')
    const { memberId } = harness.join({ groupInstanceId: 'i' }).response
    const { generation } = harness.join({ memberId }).response
    expect(harness.heartbeat({ memberId, groupInstanceId: 'i', generation })).toBe(NONE)
    expect(harness.join({ groupInstanceId: 'i' }).response.memberId).not.toBe(memberId)
    expect(harness.describe().members).toHaveLength(2)
  })

  test('can join again by the consumer protocol with its member id or instance id', () => {
    const harness = withTopic()
    const [a] = harness.stable(1) as [JoinGroupResponse]
    const s = harness.join({ groupInstanceId: 'i' })
    harness.join({ memberId: a.memberId })
    harness.sync(s.response)
    expect(harness.beat(a.memberId).error).toBe(NONE)
    expect(harness.beat('fresh', 0, { instanceId: 'i' }).error).toBe(NONE)
    const types = new Map(harness.describe().members.map(({ memberId, memberType }) => [memberId, memberType]))
    expect(types).toEqual(
      new Map([
        [a.memberId, 1],
        ['fresh', 1],
      ]),
    )
    expect(harness.heartbeat({ ...s.response, groupInstanceId: 'i' })).toBe(ErrorCode.FENCED_INSTANCE_ID)
  })
})

describe('when the last member of the consumer protocol leaves a group', () => {
  function mixed(): { harness: MigrationHarness; a: JoinGroupResponse; b: JoinGroupResponse; epoch: number } {
    const harness = withTopic()
    const [a, b] = harness.stable(2) as [JoinGroupResponse, JoinGroupResponse]
    const { memberEpoch } = harness.beat('m')
    const again = [rejoin(harness, a), rejoin(harness, b)] as const
    harness.beat('m', memberEpoch)
    assert(harness.state === 'Stable', harness.state)
    return { harness, a: again[0], b: again[1], epoch: memberEpoch }
  }

  test('it becomes a classic group, whose members can still commit and then rebalance', () => {
    const { harness, a, b, epoch } = mixed()
    harness.beat('m', -1)
    expect(harness.records.map(({ name, value }) => (value === null ? `-${name}` : name))).toEqual([
      '-currentAssignment',
      '-targetMember',
      '-consumerMember',
      ...[1, 2].flatMap(() => ['-currentAssignment', '-targetMember', '-consumerMember']),
      '-targetMetadata',
      '-consumerGroup',
      'groupMetadata',
    ])
    expect(harness.records.at(-1)?.value).toMatchObject({
      generation: epoch,
      protocolType: 'consumer',
      protocol: 'range',
    })
    expect(harness.shard.group('g')).toMatchObject({ type: 'classic', state: 'PreparingRebalance', members: 2 })
    expect(harness.commit({ 't:0': 5 }, { memberId: a.memberId, generation: a.generation })).toEqual([NONE])
    expect([heartbeat(harness, a), heartbeat(harness, b)]).toEqual([REBALANCE_IN_PROGRESS, REBALANCE_IN_PROGRESS])
    const joins = [a, b].map(({ memberId }) => harness.join({ memberId }))
    const joined = joins.map(({ response }) => response)
    expect(joined.map(({ generation }) => generation)).toEqual([epoch + 1, epoch + 1])
    expect(joined.filter(({ members }) => members.length === 2)).toHaveLength(1)
    for (const member of joined.toReversed()) harness.sync(member)
    expect(harness.state).toBe('Stable')
    const last = harness.rebalances.at(-1)
    expect(last?.causes.map(({ reason, memberId }) => [reason, memberId])).toEqual([['left', 'm']])
    expect(harness.shard.group('g')?.rebalances.length).toBeGreaterThan(1)
  })

  test('it also rebalances if the coordinator changes in between', () => {
    for (const compact of [false, true]) {
      const { harness, a, b } = mixed()
      harness.beat('m', -1)
      harness.reload(compact ? compacted(harness.log) : harness.log)
      expect(harness.shard.group('g')).toMatchObject({ type: 'classic', state: 'PreparingRebalance', members: 2 })
      for (const { memberId } of [a, b]) harness.join({ memberId })
      expect(harness.state).toBe('CompletingRebalance')
      harness.reload()
      expect(harness.state).toBe('PreparingRebalance')
    }
  })

  test("it also becomes a classic group when that member's session times out", () => {
    const { harness, a, b } = mixed()
    for (let passed = 0; passed <= 45_000; passed += 2000) {
      for (const member of [a, b]) heartbeat(harness, member)
      harness.advance(2000)
    }
    expect(harness.type).toBe('classic')
  })

  test.each<MigrationPolicy>(['upgrade', 'disabled'])(
    'it stays a consumer group if group.consumer.migration.policy is %s',
    (policy) => {
      const harness = withTopic('bidirectional')
      harness.stable(1)
      harness.beat('m')
      ;(harness.config.consumer as { migrationPolicy: MigrationPolicy }).migrationPolicy = policy
      harness.beat('m', -1)
      expect(harness.shard.group('g')).toMatchObject({ type: 'consumer', members: 1 })
    },
  )

  test('it is empty and stays a consumer group if all other members leave too', () => {
    const { harness, a, b } = mixed()
    harness.leave({ memberId: a.memberId }, { memberId: b.memberId }, { memberId: 'm' })
    expect(harness.shard.group('g')).toMatchObject({ type: 'consumer', state: 'Empty' })
  })

  test('it becomes a classic group without a rebalance if a classic static member replaces that member', () => {
    const harness = withTopic()
    harness.beat('m', 0, { instanceId: 'i' })
    const other = harness.beat('n')
    harness.beat('n', -1)
    const { memberEpoch } = harness.beat('m', 0, { instanceId: 'i' })
    expect(other.error).toBe(NONE)
    const joined = harness.join({ groupInstanceId: 'i' }).response
    expect(joined).toMatchObject({ error: NONE, generation: memberEpoch })
    expect(harness.shard.group('g')).toMatchObject({ type: 'classic', state: 'Stable', members: 1 })
    const { assignment } = harness.sync({ ...joined, groupInstanceId: 'i' }).response
    expect(partitionsIn(assignment)).toEqual([0, 1, 2, 3])
    harness.reload()
    expect(harness.state).toBe('Stable')
  })
})

test.each([[[]], [[0]], [[0xff, 0xff]]])(
  'a group becomes classic although a subscription for its protocol is %j',
  (bytes) => {
    const harness = new MigrationHarness()
    harness.topics.set('t', 4)
    harness.beat('m')
    harness.joinNew()
    const protocols = [
      { name: 'custom', metadata: subscription(['t']) },
      { name: 'range', metadata: Uint8Array.from(bytes) },
    ]
    harness.joinNew({ protocols })
    expect(harness.beat('m', -1).error).toBe(ErrorCode.NONE)
    expect([harness.type, harness.state]).toEqual(['classic', 'PreparingRebalance'])
  },
)
