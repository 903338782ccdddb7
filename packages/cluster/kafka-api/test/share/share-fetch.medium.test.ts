import { ErrorCode } from '@millrace/base'
import { ShareAcknowledgeApi } from '@millrace/protocol'
import { type Acl, Operation, ResourceType } from '@millrace/security'
import { describe, expect, test } from 'vitest'
import { withoutSecurity } from '../../src/authentication/listener-security.ts'
import type { ServingListener } from '../../src/kafka-listener.ts'
import { idOf } from '../fake-image.ts'
import { ACCEPT, ack, acquired, partitionsOf, type Scene, scene, TOPIC_ID } from './member.ts'

describe('a waiting fetch', () => {
  test('responds when records arrive, or after its maximum wait', () => {
    const { second, member, world } = scene()
    const one = member('a')
    one.poll({ 0: [], 1: [] })
    world.time.pass(4900)
    expect(one.received()).toEqual([])
    world.time.pass(200)
    expect(one.received()).toMatchObject([{ errorCode: ErrorCode.NONE, acquisitionLockTimeoutMs: 30_000 }])
    one.poll()
    second.append(2)
    world.time.pass(1)
    expect(acquired(one.received()[0])).toEqual(['1:0-1'])
  })

  test('goes on waiting when another member was faster, and notices records that arrive during a read', () => {
    const { first, second, member, world } = scene()
    const [one, other] = [member('a'), member('b')]
    first.readMs = 100
    one.poll({ 0: [] })
    other.poll({ 0: [], 1: [] })
    first.append(1)
    world.time.pass(50)
    second.append(1)
    world.time.pass(100)
    expect([acquired(one.received()[0]), acquired(other.received()[0])]).toEqual([['0:0-0'], ['1:0-0']])
  })

  test('ends with the next request of its session, also while it waits behind another fetch', () => {
    const { first, member } = scene()
    const one = member('a')
    one.poll({ 0: [] })
    one.poll()
    one.client.send(ShareAcknowledgeApi, 2, one.request({}))
    expect(one.received()).toMatchObject([{ errorCode: 0 }, { errorCode: 0 }, { errorCode: 0 }])
    first.append(1)
    expect(acquired(one.fetch())).toEqual(['0:0-0'])
  })

  test.each([
    ['read', { readMs: 100 }],
    ['commit', { commitMs: 100 }],
  ])('gives back its records and its memory when the client disconnects during a %s', (_, delay) => {
    const { first, member, world, listener } = scene()
    const one = member('a')
    first.append(1)
    one.fetch({ 0: [] })
    Object.assign(first, delay).append(1)
    one.poll({ 0: [ack(0, 0, ACCEPT)] })
    world.time.pass(50)
    const { responseBudget } = listener as ServingListener
    expect(responseBudget.used).toBeGreaterThan(0)
    one.client.end.hangUp()
    world.time.pass(100)
    expect(first.records[1]).toMatchObject({ holder: null, deliveries: 0 })
    expect(responseBudget.used).toBe(0)
  })
})

describe('a partition with an error', () => {
  test('names its new leader at once, and afterwards does not keep the fetch from waiting', () => {
    const { first, member, broker, world } = scene()
    const one = member('a')
    first.append(1)
    one.fetch({ 0: [] })
    broker.image.addBroker(2)
    broker.image.addTopic('jobs', [{ leader: 2, leaderEpoch: 6 }])
    first.error = ErrorCode.NOT_LEADER_OR_FOLLOWER
    const moved = {
      responses: [{ partitions: [{ errorCode: first.error, currentLeader: { leaderId: 2, leaderEpoch: 6 } }] }],
      nodeEndpoints: [{ nodeId: 2, host: 'host-2' }],
    }
    expect(one.acknowledge({ 0: [ack(0, 0, ACCEPT)] })).toMatchObject(moved)
    expect(one.fetch({}, { maxWaitMs: 5000 })).toMatchObject(moved)
    one.poll()
    expect(one.received()).toEqual([])
    world.time.pass(5100)
    expect(one.received()).toMatchObject([moved])
  })

  test('stays in the session while the broker does not know it', () => {
    const { member, broker } = scene()
    const one = member('a')
    const topicId = idOf('later')
    const topics = [
      { topicId, partitions: [0, -1].map((partitionIndex) => ({ partitionIndex, acknowledgementBatches: [] })) },
    ]
    expect(partitionsOf(one.fetch({}, { topics }))[0]?.errorCode).toBe(ErrorCode.UNKNOWN_TOPIC_ID)
    broker.topic('later')
    broker.sharePartitions.of({ groupId: 'workers', topicId, partition: 0 }).append(1)
    expect(partitionsOf(one.fetch())).toMatchObject([
      { errorCode: ErrorCode.NONE, acquiredRecords: [{ firstOffset: 0 }] },
      { errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION },
    ])
  })
})

describe('limits', () => {
  test('only the first batch of a response may exceed MaxBytes, and what does not fit is not counted as delivered', () => {
    const { first, second, member } = scene()
    const one = member('a')
    first.append(1, 100)
    second.append(1, 5000)
    expect(acquired(one.fetch({ 0: [], 1: [] }, { maxBytes: 1000 }))).toEqual(['0:0-0'])
    first.append(1, 100)
    expect(partitionsOf(one.fetch({}, { maxBytes: 1000 }))).toMatchObject([
      { partitionIndex: 1, acquiredRecords: [{ deliveryCount: 1 }] },
    ])
  })

  test('a member over its quota is throttled and gets no records, but its acknowledgements count', () => {
    const { first, member, broker, world } = scene()
    broker.image.limit({ user: 'ANONYMOUS' }, { consumer_byte_rate: 1000 })
    const one = member('a')
    for (let i = 0; i < 3; i++) first.append(1, 9000)
    one.fetch({ 0: [] })
    world.time.pass(10)
    const withheld = one.fetch({ 0: [ack(0, 0, ACCEPT)] })
    expect(withheld.throttleTimeMs).toBeGreaterThan(0)
    expect(first.states).toEqual(['done', 'free', 'free'])
    world.time.pass(withheld.throttleTimeMs + 20)
    expect(partitionsOf(one.fetch())).toMatchObject([{ acquiredRecords: [{ firstOffset: 1, deliveryCount: 1 }] }])
  })

  test('a member that owes its quota more than the lock duration can acknowledge in time, and still pays', () => {
    const { first, member, broker, world } = scene()
    broker.image.limit({ user: 'ANONYMOUS' }, { consumer_byte_rate: 1000 })
    const one = member('a')
    for (let i = 0; i < 2; i++) first.append(1, 70_000)
    let response = one.fetch({ 0: [] })
    expect(acquired(response)).toEqual(['0:0-0'])
    let waitedMs = 0
    do {
      expect(response.throttleTimeMs).toBeLessThan(response.acquisitionLockTimeoutMs / 3)
      const acks = waitedMs === 0 ? [ack(0, 0, ACCEPT)] : []
      world.time.pass(response.throttleTimeMs + 20)
      waitedMs += response.throttleTimeMs + 20
      response = one.fetch({ 0: acks })
      expect(first.states[0]).toBe('done')
    } while (acquired(response).length === 0 && waitedMs < 70_000)
    expect(waitedMs).toBeGreaterThan(60_000)
    expect(partitionsOf(response)).toMatchObject([{ acquiredRecords: [{ firstOffset: 1, deliveryCount: 1 }] }])
  })

  test('a session that has been idle for two minutes gives its slot to a new one', () => {
    const { member, world } = scene({ properties: { 'group.share.max.share.sessions': '1' } })
    const one = member('a')
    one.fetch()
    world.time.pass(121_000)
    expect(member('b').fetch().errorCode).toBe(ErrorCode.NONE)
    expect(one.fetch().errorCode).toBe(ErrorCode.SHARE_SESSION_NOT_FOUND)
  })

  test('a session with too many partitions is closed, and small sessions are not affected', () => {
    const { member } = scene()
    const one = member('a')
    const add = (from: number, length: number): number => {
      const partitions = Array.from({ length }, (_, at) => ({ partitionIndex: from + at, acknowledgementBatches: [] }))
      return one.fetch({}, { topics: [{ topicId: TOPIC_ID, partitions }], maxRecords: 0 }).errorCode
    }
    expect([add(0, 50_000), add(50_000, 50_100)]).toEqual([0, 0])
    expect(member('b').fetch({ 0: [], 1: [] }).errorCode).toBe(ErrorCode.NONE)
    expect(add(100_100, 1)).toBe(ErrorCode.SHARE_SESSION_LIMIT_REACHED)
    expect(one.fetch().errorCode).toBe(ErrorCode.SHARE_SESSION_NOT_FOUND)
  })
})

describe('the records of a member', () => {
  test('stay locked when it forgets their partition, which is closed after the lock duration', () => {
    const { first, member, world } = scene()
    const one = member('a')
    first.append(1)
    one.fetch({ 0: [] })
    one.fetch({}, { forgottenTopicsData: [{ topicId: TOPIC_ID, partitions: [0] }] })
    world.time.pass(29_000)
    expect(first.states).toEqual(['a'])
    world.time.pass(12_000)
    expect(first.readers.size).toBe(0)
  })

  test('stay locked when it opens a new session on the same connection, but not on another one', () => {
    const { first, member, world } = scene()
    const one = member('a')
    first.append(1)
    one.fetch({ 0: [] })
    one.fetch({}, { shareSessionEpoch: 0 })
    expect(first.states).toEqual(['a'])
    expect(acquired(member('a').fetch({ 0: [] }))).toEqual(['0:0-0'])
    one.client.end.hangUp()
    world.time.pass(1)
    expect(first.states).toEqual(['a'])
  })
})

describe('ACLs', () => {
  const rule = (permission: Acl['permission'], resourceType: ResourceType): Acl => ({
    permission,
    resourceType,
    operation: Operation.READ,
    resourceName: '*',
    pattern: 'literal',
    principal: 'User:*',
    host: '*',
  })

  function controlled(): Scene {
    const made = scene({
      properties: { 'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer' },
    })
    for (const type of [ResourceType.GROUP, ResourceType.TOPIC]) made.broker.image.acls.add(rule('allow', type))
    return made
  }

  test('a member that loses READ on the topic during a fetch gets no records, and cannot acknowledge', () => {
    const { first, member, broker, world } = controlled()
    const one = member('a')
    first.append(1)
    one.fetch({ 0: [] })
    one.poll()
    broker.image.acls.add(rule('deny', ResourceType.TOPIC))
    first.append(1)
    world.time.pass(1)
    const denied = [{ errorCode: ErrorCode.TOPIC_AUTHORIZATION_FAILED }]
    expect(partitionsOf(one.received()[0])).toMatchObject(denied)
    expect(partitionsOf(one.acknowledge({ 0: [ack(0, 0, ACCEPT)] }))).toMatchObject(denied)
    expect(first.states).toEqual(['a', 'free'])
  })

  test('a member that loses READ on the topic while its records are read gives them back undelivered', () => {
    const { first, member, broker, world } = controlled()
    const one = member('a')
    Object.assign(first, { readMs: 100 }).append(1)
    one.poll({ 0: [] })
    world.time.pass(50)
    broker.image.acls.add(rule('deny', ResourceType.TOPIC))
    world.time.pass(100)
    const denied = { errorCode: ErrorCode.TOPIC_AUTHORIZATION_FAILED, acquiredRecords: [] }
    expect(partitionsOf(one.received()[0])).toMatchObject([denied])
    expect(first.records[0]).toMatchObject({ holder: null, deliveries: 0 })
  })

  test('a member that loses READ on the group during a fetch gets no records, and its next requests are denied', () => {
    const { first, member, broker, world } = controlled()
    const one = member('a')
    one.poll({ 0: [] })
    broker.image.acls.add(rule('deny', ResourceType.GROUP))
    first.append(1)
    world.time.pass(1)
    expect(partitionsOf(one.received()[0])).toMatchObject([{ errorCode: ErrorCode.NONE, acquiredRecords: [] }])
    for (const response of [one.fetch(), one.acknowledge({})])
      expect(response.errorCode).toBe(ErrorCode.GROUP_AUTHORIZATION_FAILED)
  })
})

test('a session belongs to the principal that opened it', () => {
  const { first, member } = scene({
    security: ({ world }) => ({ ...withoutSecurity(world), certificates: { principalName: (subject) => subject } }),
  })
  const [one, other] = [member('a'), member('a')]
  Object.assign(other.client.end.stream, { certificateSubject: 'CN=other' })
  other.client.end.handler?.opened()
  first.append(1)
  one.fetch({ 0: [] })
  for (const shareSessionEpoch of [0, 1, -1])
    expect(other.fetch({}, { shareSessionEpoch }).errorCode).toBe(ErrorCode.GROUP_AUTHORIZATION_FAILED)
  expect(first.states).toEqual(['a'])
  expect(one.fetch().errorCode).toBe(ErrorCode.NONE)
})

test('a broker whose disk has failed names the new leader as soon as there is one', () => {
  const { first, member, broker } = scene()
  const one = member('a')
  const accepted = { 0: [{ firstOffset: 0, lastOffset: 0, acknowledgeTypes: [1], isUncounted: false }] }
  one.fetch({ 0: [] })
  first.error = ErrorCode.KAFKA_STORAGE_ERROR
  expect(one.fetch().responses).toMatchObject([{ partitions: [{ errorCode: ErrorCode.KAFKA_STORAGE_ERROR }] }])
  broker.image.addBroker(2)
  broker.image.addTopic('jobs', [{ leader: 2, leaderEpoch: 6 }])
  const moved = { errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER, currentLeader: { leaderId: 2, leaderEpoch: 6 } }
  const expected = { responses: [{ partitions: [moved] }], nodeEndpoints: [{ nodeId: 2 }] }
  expect(one.fetch({}, { maxWaitMs: 500 })).toMatchObject(expected)
  expect(one.acknowledge(accepted)).toMatchObject(expected)
})
