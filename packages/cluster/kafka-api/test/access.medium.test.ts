// Tests how an authorization failure appears to clients. The authorization decisions themselves are compared with
// Apache Kafka's in `packages/node/testing/test/access.slow.test.ts`.
import { ErrorCode } from '@millrace/base'
import {
  type Api,
  ApiVersionsApi,
  ConsumerGroupDescribeApi,
  ConsumerGroupHeartbeatApi,
  CreateTopicsApi,
  DescribeGroupsApi,
  DescribeTopicPartitionsApi,
  DescribeTransactionsApi,
  FetchApi,
  type FetchResponse,
  MetadataApi,
  ProduceApi,
} from '@millrace/protocol'
import { decode } from '@millrace/codec'
import { type Acl, Operation, ResourceType } from '@millrace/security'
import { expect, test, vi } from 'vitest'
import { API_TABLE } from '../src/api-table.ts'
import { allowAll } from '../src/access/access.ts'
import { auditSubjects } from '../src/access/administrative-requests.ts'
import { Permissions } from '../src/access/permissions.ts'
import { FakeGroups } from './fake-groups.ts'
import {
  batch,
  fetchedPartitions,
  fetchRequest,
  type Harness,
  harness,
  type HarnessOptions,
  produceRequest,
} from './harness.ts'

function controlled(rules: readonly [Acl['permission'], Operation, string][], options: HarnessOptions = {}): Harness {
  const made = harness({
    ...options,
    properties: {
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users': 'User:admin',
      ...options.properties,
    },
  })
  for (const [permission, operation, resourceName] of rules)
    made.broker.image.acls.add({
      permission,
      operation,
      resourceName,
      resourceType: ResourceType.TOPIC,
      pattern: 'literal',
      principal: 'User:ANONYMOUS',
      host: '*',
    })
  made.broker.topic('open')
  made.broker.topic('secret')
  return made
}

const GROUP_RULE: Acl = {
  permission: 'allow',
  operation: Operation.READ,
  resourceType: ResourceType.GROUP,
  resourceName: '',
  pattern: 'literal',
  principal: 'User:ANONYMOUS',
  host: '*',
}

test('a request gets its allowed part, and errors for the rest', () => {
  const client = controlled([['allow', Operation.WRITE, 'open']]).connect()
  const [open] = produceRequest('open', batch(['a'])).topicData
  const request = { ...produceRequest('secret', batch(['a'])) }
  const { responses } = client.ask(ProduceApi, 9, { ...request, topicData: [...request.topicData, open as never] })
  const errors = responses.map(({ name, partitionResponses }) => [name, partitionResponses[0]?.errorCode])
  expect(errors).toEqual([
    ['secret', ErrorCode.TOPIC_AUTHORIZATION_FAILED],
    ['open', ErrorCode.NONE],
  ])
})

test('a denied produce request without acks closes the connection, the only way to report an error', () => {
  const client = controlled([]).connect()
  client.send(ProduceApi, 9, produceRequest('open', batch(['a']), { acks: 0 }))
  expect(client.receive()).toEqual([])
  expect(client.end.closedByServer).toBe(true)
})

test('a member with a regular expression gets only topics that it may describe', () => {
  const { broker, connect } = controlled([['allow', Operation.DESCRIBE, 'open']])
  const groups = new FakeGroups()
  broker.groups = groups
  broker.image.acls.add({ ...GROUP_RULE, resourceName: 'g' })
  connect().send(ConsumerGroupHeartbeatApi, 1, {
    groupId: 'g',
    memberId: 'm',
    memberEpoch: 0,
    instanceId: null,
    rackId: null,
    rebalanceTimeoutMs: 1000,
    subscribedTopicNames: null,
    subscribedTopicRegex: '.*',
    reason: null,
    serverAssignor: null,
    topicPartitions: [],
  })
  const { mayDescribe } = groups.next('consumerHeartbeat')
  expect(['open', 'secret'].map((topic) => mayDescribe?.(topic))).toEqual([true, false])
})

test.each([
  ['without a session', -1],
  ['that opens a session', 0],
])('a waiting fetch %s gets no record that was written after its ACL was removed', (_, sessionEpoch) => {
  const { world, broker, connect } = controlled([
    ['allow', Operation.READ, 'open'],
    ['allow', Operation.WRITE, 'open'],
  ])
  const reader = connect()
  reader.send(FetchApi, 12, fetchRequest([{ topic: 'open' }], { maxWaitMs: 120_000, sessionEpoch }))
  expect(reader.receive()).toEqual([])
  broker.image.acls.remove({ ...GROUP_RULE, resourceType: ResourceType.TOPIC, resourceName: 'open' })
  world.time.pass(60_000)
  expect(
    connect().ask(ProduceApi, 9, produceRequest('open', batch(['later']))).responses[0]?.partitionResponses[0]
      ?.errorCode,
  ).toBe(0)
  world.time.pass(100)
  const partitions = reader.receive().flatMap(({ value }) => fetchedPartitions(value as FetchResponse))
  expect(
    partitions.map(({ errorCode, highWatermark, records }) => [errorCode, highWatermark, records?.length]),
  ).toEqual([[ErrorCode.TOPIC_AUTHORIZATION_FAILED, -1, 0]])
})

test('a fetch of an empty topic name is denied like that of any other', () => {
  const { connect } = controlled([['allow', Operation.READ, 'open']])
  const { responses } = connect().ask(FetchApi, 12, fetchRequest([{ topic: '' }], { maxWaitMs: 0 }))
  expect(responses[0]?.partitions[0]?.errorCode).toBe(ErrorCode.TOPIC_AUTHORIZATION_FAILED)
})

test('a fetch session loses the topics that a new ACL denies', () => {
  const { broker, connect } = controlled([['allow', Operation.READ, 'open']])
  const client = connect()
  const errorOf = (sessionId: number, sessionEpoch: number): readonly (number | undefined)[] => {
    const positions = sessionEpoch === 0 ? [{ topic: 'open' }] : []
    const answer = client.ask(FetchApi, 12, fetchRequest(positions, { sessionId, sessionEpoch, maxWaitMs: 0 }))
    return [answer.sessionId, answer.responses[0]?.partitions[0]?.errorCode]
  }
  const [sessionId = 0, first] = errorOf(0, 0)
  expect(first).toBe(ErrorCode.NONE)
  for (const acl of broker.image.acls) broker.image.acls.remove(acl)
  expect(errorOf(sessionId, 1)[1]).toBe(ErrorCode.TOPIC_AUTHORIZATION_FAILED)
})

test('topics that a client may not describe look like topics that do not exist, and are not created', () => {
  const { broker, connect } = controlled([['allow', Operation.DESCRIBE, 'open']])
  const ask = (names: readonly string[] | null, version = 9) =>
    connect().ask(MetadataApi, version, {
      topics: names?.map((name) => ({ name, topicId: 'AAAAAAAAAAAAAAAAAAAAAA' })) ?? null,
      allowAutoTopicCreation: true,
      includeClusterAuthorizedOperations: false,
      includeTopicAuthorizedOperations: false,
    })
  const [secret, missing] = ask(['secret', 'missing']).topics
  expect(secret).toMatchObject({ errorCode: ErrorCode.TOPIC_AUTHORIZATION_FAILED, partitions: [], isInternal: false })
  expect({ ...secret, name: 'missing' }).toEqual(missing)
  expect(broker.controller.requests).toEqual([])
  expect(ask(null).topics.map(({ name }) => name)).toEqual(['open'])
  // In version 0 an empty list would mean all topics.
  expect(ask(['secret'], 0).topics.map(({ name }) => name)).toEqual(['secret'])
})

test('only the allowed part of a request is forwarded to the controller', () => {
  const { broker, connect } = controlled([['allow', Operation.CREATE, 'new']])
  const topics = ['new', 'other'].map((name) => ({
    name,
    numPartitions: 1,
    replicationFactor: 1,
    assignments: [],
    configs: [],
  }))
  const answer = connect().ask(CreateTopicsApi, 7, { topics, timeoutMs: 100, validateOnly: false })
  const [forwarded] = broker.controller.requests
  const body = decode(CreateTopicsApi.request, 7, forwarded?.body ?? new Uint8Array(0))
  expect(body.topics.map(({ name }) => name)).toEqual(['new'])
  expect(answer.topics.map(({ name, errorCode }) => [name, errorCode])).toEqual([
    ['new', ErrorCode.NOT_CONTROLLER],
    ['other', ErrorCode.TOPIC_AUTHORIZATION_FAILED],
  ])
})

test('until a node has read the metadata log, it serves only ApiVersions', () => {
  const { broker, connect } = controlled([['allow', Operation.DESCRIBE, 'open']])
  broker.image.addBroker(1, { incarnationId: 'an earlier process AA' })
  const client = connect()
  const names = { clientSoftwareName: 'a', clientSoftwareVersion: '1' }
  expect(client.ask(ApiVersionsApi, 3, names).errorCode).toBe(0)
  client.send(FetchApi, 12, fetchRequest([{ topic: 'open' }]))
  expect(client.receive()).toEqual([])
  expect(client.end.closedByServer).toBe(true)
})

test('every API is checked, except those that clients need before they can log in', () => {
  const unchecked = API_TABLE.filter(({ access }) => access === allowAll).map(({ api }) => api.name)
  expect(unchecked).toEqual(['SaslHandshake', 'ApiVersions', 'SaslAuthenticate'])
})

test.each([
  [DescribeGroupsApi, 'groups'],
  [ConsumerGroupDescribeApi, 'groupIds'],
  [DescribeTransactionsApi, 'transactionalIds'],
])('$name checks the longest list that a request can have without keeping the node busy for long', (api, field) => {
  const { access } = API_TABLE.find((entry) => entry.api === api) as (typeof API_TABLE)[number]
  const ids = Array.from({ length: 100_000 }, (_, at) => String(at))
  const isAllowed = (_operation: Operation, id: string): boolean => id !== '7'
  const permissions = { mayGroup: isAllowed, mayTransactionalId: isAllowed } as never
  const verdict = access({ request: { [field]: ids }, version: 0, permissions, deps: {} as never })
  expect((verdict as { request: Record<string, unknown> }).request[field]).toHaveLength(ids.length - 1)
})

test('the audit log knows what administrative requests change, and never the values', () => {
  const api = { key: 51 } as Api
  const upsertions = [{ name: 'ann', mechanism: 1, iterations: 4096, salt: 'salty', saltedPassword: 'hush' }]
  expect(auditSubjects(api, { deletions: [], upsertions })).toEqual(['User:ann'])
})

test('a page of all topics checks the ACLs of its own topics only, and its cursor names the next visible one', () => {
  const names = Array.from({ length: 2500 }, (_, at) => `t${1000 + at}`)
  const { broker, connect } = controlled([
    ['allow', Operation.DESCRIBE, '*'],
    ['deny', Operation.DESCRIBE, 't3001'],
  ])
  for (const name of names) broker.image.addTopic(name, [{}])
  const checked = vi.spyOn(Permissions.prototype, 'canDescribe')
  const cursor = { topicName: 't1000', partitionIndex: 1 }
  const page = connect().ask(DescribeTopicPartitionsApi, 0, { topics: [], responsePartitionLimit: 2000, cursor })
  expect(page.topics.map(({ name }) => name)).toEqual(names.slice(0, 2001))
  expect(page.nextCursor).toEqual({ topicName: 't3002', partitionIndex: 0 })
  expect(checked).toHaveBeenCalledTimes(2003)
  checked.mockRestore()
})
