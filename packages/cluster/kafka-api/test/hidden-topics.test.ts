// The client has READ on the group "g" and DESCRIBE on the topic "orders". It must not learn of the topic "payroll".
import { ErrorCode } from '@millrace/base'
import type { GroupCall } from '@millrace/broker'
import {
  ConsumerGroupDescribeApi,
  ConsumerGroupHeartbeatApi,
  DescribeGroupsApi,
  HeartbeatApi,
  JoinGroupApi,
  SyncGroupApi,
} from '@millrace/protocol'
import { type Acl, Operation, ResourceType } from '@millrace/security'
import { expect, test } from 'vitest'
import { assignedPartitions, subscribedTopics } from '../../groups/src/classic/consumer-protocol.ts'
import { assignmentOf, subscriptionOf } from '../../groups/test/consumer-bytes.ts'
import { ShardHarness } from '../../groups/test/shard-harness.ts'
import { FakeGroups, joinRequest } from './fake-groups.ts'
import { harness } from './harness.ts'

const BOTH = ['orders', 'payroll']
const NO_BYTES = new Uint8Array(0)
const JOIN = { ...joinRequest('g', '', 0), protocols: [{ name: 'range', metadata: subscriptionOf(BOTH) }] }
const SYNC = { groupId: 'g', groupInstanceId: null, protocolType: null, protocolName: null, assignments: [] }
const HEARTBEAT = {
  groupId: 'g',
  memberId: 'm',
  memberEpoch: 0,
  instanceId: null,
  rackId: null,
  reason: null,
  serverAssignor: null,
  rebalanceTimeoutMs: 1000,
  subscribedTopicNames: [],
  subscribedTopicRegex: null,
  topicPartitions: [],
}

function allow(operation: Operation, resourceType: ResourceType, resourceName: string): Acl {
  const principal = 'User:ANONYMOUS'
  return { permission: 'allow', operation, resourceType, resourceName, pattern: 'literal', principal, host: '*' }
}

/**
 * Creates a listener with an authorizer, backed by a real group shard or by a fake coordinator that the test controls.
 */
function controlled() {
  const { broker, connect } = harness({
    properties: {
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users': 'User:admin',
    },
  })
  const { acls } = broker.image
  acls.add(allow(Operation.READ, ResourceType.GROUP, 'g'))
  acls.add(allow(Operation.DESCRIBE, ResourceType.TOPIC, 'orders'))
  const groups = (broker.groups = new FakeGroups())
  const withShard = (): ShardHarness => {
    const shard = new ShardHarness()
    for (const name of BOTH) shard.topics.set(name, 2)
    groups.submit = <R>(call: GroupCall<R>) => {
      call.completed(shard.ask<R>((reply) => call.request(reply)).response)
      return () => {}
    }
    return shard
  }
  const respondWith = (response: object, before: () => void = () => {}): void => {
    groups.submit = <R>(call: GroupCall<R>) => {
      before()
      call.completed(response as R)
      return () => {}
    }
  }
  return { acls, withShard, respondWith, client: connect() }
}

test('DescribeGroups leaves the topic out of subscriptions and assignments', () => {
  const { withShard, client } = controlled()
  const shard = withShard()
  const member = shard.joinNew({ topics: BOTH }).response
  shard.sync(member, { [member.memberId]: assignmentOf({ orders: [0], payroll: [0, 1] }) })
  const { groups } = client.ask(DescribeGroupsApi, 5, { groups: ['g'], includeAuthorizedOperations: false })
  const { memberMetadata = NO_BYTES, memberAssignment = NO_BYTES } = groups[0]?.members[0] ?? {}
  expect(subscribedTopics(memberMetadata)).toEqual(['orders'])
  expect(assignedPartitions(memberAssignment)).toEqual([{ topic: 'orders', partitions: [0] }])
})

test('a classic member of a consumer group is assigned the topic only once it may describe it', () => {
  const { acls, withShard, client } = controlled()
  const shard = withShard()
  expect(client.ask(ConsumerGroupHeartbeatApi, 1, HEARTBEAT).errorCode).toBe(ErrorCode.NONE)
  const join = (id: string) => {
    const { memberId, generationId } = client.ask(JoinGroupApi, 3, { ...JOIN, memberId: id })
    const { assignment } = client.ask(SyncGroupApi, 3, { ...SYNC, memberId, generationId })
    return { memberId, generationId, topics: assignedPartitions(assignment)?.map(({ topic }) => topic) }
  }
  const { topics, ...member } = join('')
  expect(topics).toEqual(['orders'])
  const { groups } = client.ask(ConsumerGroupDescribeApi, 0, { groupIds: ['g'], includeAuthorizedOperations: false })
  expect(groups[0]?.members.flatMap(({ subscribedTopicNames }) => subscribedTopicNames)).toEqual(['orders'])

  acls.add(allow(Operation.DESCRIBE, ResourceType.TOPIC, 'payroll'))
  const heartbeat = () => client.ask(HeartbeatApi, 3, { groupId: 'g', groupInstanceId: null, ...member }).errorCode
  heartbeat()
  shard.advance(1_000)
  expect(heartbeat()).toBe(ErrorCode.REBALANCE_IN_PROGRESS)
  expect(join(member.memberId).topics?.toSorted()).toEqual(BOTH)
})

const LEADER = { error: 0, generation: 1, protocolType: 'consumer', protocolName: 'range', skipAssignment: false }
const MEMBERS = ['me', 'other'].map((memberId) => ({ memberId, groupInstanceId: null, metadata: subscriptionOf(BOTH) }))

test('the leader of a classic group gets whole subscriptions, so that it can report a topic that it cannot assign', () => {
  const { respondWith, client } = controlled()
  respondWith({ ...LEADER, leader: 'me', memberId: 'me', members: MEMBERS })
  const { members } = client.ask(JoinGroupApi, 5, JOIN)
  expect(members.map(({ metadata }) => subscribedTopics(metadata))).toEqual([BOTH, BOTH])
})

test('a member of a classic group gets an error instead of partitions of the topic, unless it has assigned them itself', () => {
  const { respondWith, client } = controlled()
  const assignment = assignmentOf({ orders: [0], payroll: [1] })
  respondWith({ error: 0, protocolType: 'consumer', protocolName: 'range', assignment })
  const sync = { ...SYNC, memberId: 'me', generationId: 1 }
  const denied = client.ask(SyncGroupApi, 3, sync)
  expect([denied.errorCode, denied.assignment.length]).toEqual([ErrorCode.TOPIC_AUTHORIZATION_FAILED, 0])
  expect(client.ask(SyncGroupApi, 3, { ...sync, assignments: [{ memberId: 'me', assignment }] }).errorCode).toBe(0)
})

test('a JoinGroup whose ACL is removed while it waits learns nothing about the group', () => {
  const { acls, respondWith, client } = controlled()
  const revoke = (): void => acls.remove(allow(Operation.READ, ResourceType.GROUP, 'g'))
  respondWith({ ...LEADER, leader: 'me', memberId: 'me', members: MEMBERS }, revoke)
  expect(client.ask(JoinGroupApi, 5, JOIN)).toMatchObject({
    errorCode: ErrorCode.GROUP_AUTHORIZATION_FAILED,
    members: [],
  })
})
