import { ErrorCode, ZERO_UUID } from '@millrace/base'
import type { GroupView } from '@millrace/groups'
import {
  AlterClientQuotasApi,
  CreateTopicsApi,
  DeleteAclsApi,
  DeleteGroupsApi,
  DeleteRecordsApi,
  DeleteTopicsApi,
  ElectLeadersApi,
  ListPartitionReassignmentsApi,
  OffsetCommitApi,
  ProduceApi,
  UpdateFeaturesApi,
} from '@millrace/protocol'
import { type Acl, decodeAcl, quotaKey } from '@millrace/security'
import { expect, test } from 'vitest'
import { groupHarness, OK } from '../fake-groups.ts'
import { batch, type Harness, harness, produceRequest } from '../harness.ts'
import type { Change, ChangeRecord } from '../../src/changes/types.ts'

/** Returns a `changed` callback for `harness`, and the list of changes that it collects. */
function recorder(): { readonly reported: Change[]; readonly changed: (record: ChangeRecord) => void } {
  const reported: Change[] = []
  return { reported, changed: ({ changes }) => void reported.push(...changes) }
}

/** Makes the controller apply requests but respond too late. Metadata refreshes succeed from attempt `fromAttempt`. */
function answerLate({ broker }: Harness, carryOut: () => void, fromAttempt = 1): void {
  let attempts = 0
  broker.controller.answer = ({ apiKey }) => {
    if (apiKey === ListPartitionReassignmentsApi.key && ++attempts >= fromAttempt)
      return { error: ErrorCode.NONE, body: new Uint8Array() }
    if (apiKey !== ListPartitionReassignmentsApi.key) carryOut()
    return { error: ErrorCode.REQUEST_TIMED_OUT, body: null }
  }
}

const DELETION = { topics: [{ name: 't', topicId: ZERO_UUID }], topicNames: [], timeoutMs: 1 }

test('a topic deletion is reported although the controller responded too late', () => {
  const { reported, changed } = recorder()
  const of = harness({ changed })
  of.broker.topic('t')
  answerLate(of, () => of.broker.image.topics.clear(), 3)
  const { responses } = of.connect().ask(DeleteTopicsApi, 6, DELETION)
  expect(responses[0]?.errorCode).toBe(ErrorCode.REQUEST_TIMED_OUT)
  of.world.time.pass(100)
  expect(reported).toMatchObject([{ action: 'delete', type: 'topic', name: 't' }])
})

test('elections in all topics are reported although the controller responded too late', () => {
  const { reported, changed } = recorder()
  const of = harness({ changed })
  of.broker.topic('t', 2)
  answerLate(of, () => of.broker.image.addTopic('t', [{ leader: 1 }, { leader: 2 }]))
  of.connect().ask(ElectLeadersApi, 2, { electionType: 1, topicPartitions: null, timeoutMs: 1 })
  of.world.time.pass(100)
  expect(reported).toMatchObject([{ action: 'elect', name: 't', partitions: [{ partition: 1, from: 1, to: 2 }] }])
})

test('deleted ACLs are reported although the controller was lost', () => {
  const { reported, changed } = recorder()
  const properties = {
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': 'User:ANONYMOUS',
  }
  const of = harness({ changed, properties })
  const { acls } = of.broker.image
  const [ofAda, ofBob, other] = ['User:ada', 'User:bob', 'User:ada'].map((principal, at) =>
    decodeAcl({
      resourceType: 2,
      resourceName: at === 2 ? 'payments' : 'orders',
      resourcePatternType: 3,
      principal,
      host: '*',
      operation: 3,
      permissionType: 3,
    }),
  ) as [Acl, Acl, Acl]
  for (const acl of [ofAda, ofBob, other]) acls.add(acl)
  // Simulate another client that deletes Bob's ACL at the same time.
  answerLate(of, () => [ofAda, ofBob].forEach((acl) => acls.remove(acl)))
  const filter = { resourceTypeFilter: 2, resourceNameFilter: 'orders', patternTypeFilter: 3, hostFilter: null }
  const filters = [{ ...filter, principalFilter: 'User:ada', operation: 1, permissionType: 1 }]
  of.connect().ask(DeleteAclsApi, 3, { filters })
  of.world.time.pass(100)
  expect(reported).toMatchObject([{ type: 'acl', name: 'topic:orders', action: 'delete' }])
  expect(reported[0]?.settings).toContainEqual({ name: 'principal', from: 'User:ada', to: null })
})

test('nothing is reported for a request that timed out and was not carried out', () => {
  const { reported, changed } = recorder()
  const of = harness({ changed })
  of.broker.topic('t')
  answerLate(of, () => undefined)
  const client = of.connect()
  client.ask(DeleteTopicsApi, 6, DELETION)
  const topic = { name: 't', numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] }
  client.ask(CreateTopicsApi, 7, { topics: [topic], timeoutMs: 1, validateOnly: false })
  of.world.time.pass(100)
  expect(reported).toStrictEqual([])
})

function setQuota({ broker }: Harness, ip: string): void {
  const quota = { entity: { ip }, limits: new Map([['connection_creation_rate', 5] as const]) }
  broker.image.quotas = new Map([[quotaKey({ ip }), quota]])
}

function askForQuota(of: Harness, entityName: string): void {
  const ops = [{ key: 'connection_creation_rate', value: 5, remove: false }]
  const entries = [{ entity: [{ entityType: 'ip', entityName }], ops }]
  of.connect().ask(AlterClientQuotasApi, 1, { entries, validateOnly: false })
  of.world.time.pass(100)
}

test('a quota change is reported although the request uses another notation for the address', () => {
  const { reported, changed } = recorder()
  const of = harness({ changed })
  answerLate(of, () => setQuota(of, '2001:db8::1'))
  askForQuota(of, '2001:db8:0:0:0:0:0:1')
  expect(reported).toMatchObject([{ type: 'quota', action: 'create' }])
})

test('a refused request reports no change, even if another client changes the quota or feature meanwhile', () => {
  const { reported, changed } = recorder()
  const of = harness({ changed })
  of.broker.controller.answer = ({ apiKey }) => {
    if (apiKey === AlterClientQuotasApi.key) setQuota(of, '10.0.0.1')
    else of.broker.image.features.set('a', 1)
    return { error: ErrorCode.NOT_CONTROLLER, body: null }
  }
  askForQuota(of, '10.0.0.1')
  const featureUpdates = [{ feature: 'a', maxVersionLevel: 1, allowDowngrade: false, upgradeType: 1 }]
  of.connect().ask(UpdateFeaturesApi, 1, { featureUpdates, timeoutMs: 1000, validateOnly: false })
  expect(reported).toStrictEqual([])
})

test('a validate-only request reports no change, even if another client creates the topic meanwhile', () => {
  const { reported, changed } = recorder()
  const of = harness({ changed })
  answerLate(of, () => void of.broker.topic('t'))
  const topic = { name: 't', numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] }
  of.connect().ask(CreateTopicsApi, 7, { topics: [topic], timeoutMs: 1, validateOnly: true })
  of.world.time.pass(100)
  expect(reported).toStrictEqual([])
})

test.each(['times out', 'loses its client'])('a record deletion is reported when the request %s', (end) => {
  const { reported, changed } = recorder()
  const of = harness({ changed })
  const [replica] = of.broker.topic('t')
  const client = of.connect()
  client.ask(ProduceApi, 9, produceRequest('t', batch(['a', 'b'])))
  if (replica !== undefined) replica.hasNoFollowers = false
  const topics = [{ name: 't', partitions: [{ partitionIndex: 0, offset: 1 }] }]
  client.send(DeleteRecordsApi, 2, { topics, timeoutMs: end === 'times out' ? 1 : 60_000 })
  of.world.time.turn()
  if (end === 'loses its client') client.end.hangUp()
  of.world.time.pass(100)
  expect(reported).toMatchObject([
    { action: 'delete-records', name: 't', partitions: [{ partition: 0, from: 0, to: 1 }] },
  ])
})

test('a group deletion is reported even if the client does not wait for the response', () => {
  const { reported, changed } = recorder()
  const { client, groups, world } = groupHarness({ changed })
  client.send(DeleteGroupsApi, 2, { groupsNames: ['billing'] })
  world.time.turn()
  client.end.hangUp()
  world.time.turn()
  expect(groups.dropped).toBe(0)
  groups.answer('deleteGroup', OK)
  expect(reported).toStrictEqual([{ type: 'group', name: 'billing', action: 'delete' }])
})

test("a member's commit is dropped on disconnect, and an offset reset looks up only the partitions that it names", () => {
  const { reported, changed } = recorder()
  const { client, connect, groups, world } = groupHarness({ changed })
  groups.group = {
    protocolType: 'consumer',
    offset: (topic: string, partition: number) => ({ topic, partition, offset: 7 }),
    offsets: () => expect.unreachable('a group can have very many offsets'),
  } as unknown as GroupView
  const partition = { partitionIndex: 1, committedOffset: 3, committedLeaderEpoch: -1, committedMetadata: null }
  const topics = [{ name: 't', topicId: ZERO_UUID, partitions: [partition] }]
  const commit = { groupId: 'billing', groupInstanceId: null, retentionTimeMs: -1, topics }
  const answer = { topics: [{ name: 't', partitions: [{ partition: 1, error: ErrorCode.NONE }] }] }
  client.send(OffsetCommitApi, 6, { ...commit, memberId: '', generationIdOrMemberEpoch: -1 })
  world.time.turn()
  groups.answer('offsetCommit', answer)
  expect(reported).toMatchObject([
    { action: 'reset-offsets', partitions: [{ topic: 't', partition: 1, from: 7, to: 3 }] },
  ])
  const member = connect()
  member.send(OffsetCommitApi, 6, { ...commit, memberId: 'm', generationIdOrMemberEpoch: 3 })
  world.time.turn()
  member.end.hangUp()
  world.time.turn()
  expect(groups.dropped).toBe(1)
})
