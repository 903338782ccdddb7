// Tests requests that are cheap to send but expensive to serve. A request of a few megabytes can name a group a million
// times, or produce a response a thousand times its own size.
import { ErrorCode, ZERO_UUID } from '@millrace/base'
import {
  ConsumerGroupDescribeApi,
  DeleteAclsApi,
  DeleteGroupsApi,
  DescribeConfigsApi,
  DescribeGroupsApi,
  DescribeProducersApi,
  DescribeTransactionsApi,
  FindCoordinatorApi,
  ListGroupsApi,
  ListTransactionsApi,
  MAX_REQUEST_ELEMENTS,
  OffsetFetchApi,
} from '@millrace/protocol'
import { describe, expect, test } from 'vitest'
import type { KafkaListener, ServingListener } from '../src/kafka-listener.ts'
import { groupHarness, OK } from './fake-groups.ts'
import { type Harness, harness } from './harness.ts'

const MIB = 1024 * 1024
const many = <T>(item: T, count = 90_000): T[] => Array.from({ length: count }, () => item)
const transaction = (transactionalId: string, partitions: number) => ({
  transactionalId,
  state: 'Ongoing',
  timeoutMs: 1,
  startMs: 1,
  producerId: 1,
  producerEpoch: 1,
  isOpen: true,
  partitions: [{ topic: 't', partitions: Array.from({ length: partitions }, (_, at) => at) }],
})

describe('duplicate names in a request are looked up only once', () => {
  test('in DescribeGroups and ConsumerGroupDescribe', () => {
    const { client, groups } = groupHarness()
    client.send(DescribeGroupsApi, 5, { groups: many('g'), includeAuthorizedOperations: false })
    client.send(ConsumerGroupDescribeApi, 0, { groupIds: many('g'), includeAuthorizedOperations: false })
    expect(groups.asked.map(({ kind }) => kind)).toEqual(['describeGroup', 'describeConsumerGroup'])
  })

  test('in OffsetFetch: groups, topics and partitions', () => {
    const { client, groups, world } = groupHarness()
    const topic = (name: string, partitionIndexes: number[]) => ({ name, topicId: ZERO_UUID, partitionIndexes })
    const group = (groupId: string, topics: ReturnType<typeof topic>[] | null) => ({
      groupId,
      memberId: null,
      memberEpoch: -1,
      topics,
    })
    const asked = [
      group('a', [topic('t', many(1)), topic('t', [2])]),
      group('b', [topic('t', [1])]),
      group('a', [topic('u', [0])]),
      group('b', null),
    ]
    client.send(OffsetFetchApi, 8, { groupId: '', topics: [], groups: asked, requireStable: false })
    world.time.pass(1)
    expect(groups.next('offsetFetch')).toMatchObject({
      groupId: 'a',
      topics: [
        { name: 't', partitions: [1, 2] },
        { name: 'u', partitions: [0] },
      ],
    })
    expect(groups.next('offsetFetch')).toMatchObject({ groupId: 'b', topics: null })
    expect(groups.asked).toEqual([])
  })

  test('in FindCoordinator and DescribeTransactions', () => {
    const { connect } = harness()
    const request = { key: '', keyType: 0, coordinatorKeys: many('g') }
    expect(connect().ask(FindCoordinatorApi, 4, request).coordinators).toHaveLength(1)
    const { transactionStates } = connect().ask(DescribeTransactionsApi, 0, { transactionalIds: many('x') })
    expect(transactionStates).toHaveLength(1)
  })
})

/** Exhausts the response budget, as unread responses would, which lowers the size limit of each response. */
function exhaust(listener: KafkaListener): () => void {
  const { responseBudget } = listener as ServingListener
  const bytes = responseBudget.limit
  responseBudget.charge(bytes)
  return () => responseBudget.release(bytes)
}

describe('responses have a size limit, and clients request the rest again', () => {
  const member = {
    memberId: 'm',
    groupInstanceId: null,
    clientId: '',
    clientHost: '',
    metadata: new Uint8Array(20 * MIB),
    assignment: new Uint8Array(0),
  }
  const large = { ...OK, state: 'Stable', protocolType: 'consumer', protocol: 'range', members: [member] }

  test('in DescribeGroups', () => {
    const { client, groups } = groupHarness()
    const ids = ['a', 'b', 'c', 'd', 'e', 'f']
    client.send(DescribeGroupsApi, 5, { groups: ids, includeAuthorizedOperations: false })
    for (const _ of ids) groups.answer('describeGroup', large)
    const described = client.receive()[0]?.value as { groups: { groupId: string; errorCode: number }[] }
    const errors = described.groups.map(({ groupId, errorCode }) => `${groupId} ${errorCode}`)
    expect(errors).toEqual(['a 0', 'b 0', 'c 0', 'd 14', 'e 14', 'f 14'])
  })

  test('but each deleted group is reported, because a client that asks again would not find it', () => {
    const { client, groups, listener } = groupHarness()
    exhaust(listener)
    const groupsNames = Array.from({ length: 300 }, (_, at) => `${at}-${'g'.repeat(9_000)}`)
    client.send(DeleteGroupsApi, 2, { groupsNames })
    for (const _ of groupsNames) groups.answer('deleteGroup', { error: ErrorCode.NONE })
    const deleted = client.receive()[0]?.value as { results: { errorCode: number }[] }
    expect(new Set(deleted.results.map(({ errorCode }) => errorCode))).toEqual(new Set([ErrorCode.NONE]))
  })

  test('but one group is always answered', () => {
    const { client, groups } = groupHarness()
    client.send(DescribeGroupsApi, 5, { groups: ['a'], includeAuthorizedOperations: false })
    groups.answer('describeGroup', { ...large, members: many(member, 4) })
    expect(client.receive()[0]?.value).toMatchObject({ groups: [{ errorCode: ErrorCode.NONE }] })
  })

  test('in DescribeTransactions', () => {
    const { broker, connect, listener } = harness()
    exhaust(listener)
    const one = transaction('', 100_000)
    const ids = ['a', 'b', 'c', 'd']
    broker.transactions.listed = ids.map((transactionalId) => ({ ...one, transactionalId })) as never
    const { transactionStates } = connect().ask(DescribeTransactionsApi, 0, { transactionalIds: ids })
    expect(transactionStates.map(({ errorCode }) => errorCode)).toEqual([0, 0, 14, 14])
  })

  test('in DescribeProducers, and clients look for the leaders of the others', () => {
    const { broker, connect, listener } = harness()
    exhaust(listener)
    const producer = {
      producerId: 1,
      producerEpoch: 0,
      lastSequence: 0,
      lastTimestamp: 1,
      coordinatorEpoch: -1,
      txnStartOffset: -1,
      batches: [],
    }
    for (const replica of broker.topic('t', 6)) replica.producers = many(producer, 10_000)
    const asked = [{ name: 't', partitionIndexes: [0, 1, 2, 3, 4, 5] }]
    const { topics } = connect().ask(DescribeProducersApi, 0, { topics: asked })
    const errors = topics[0]?.partitions.map(({ errorCode }) => errorCode)
    expect(errors).toEqual([...many(ErrorCode.NONE, 3), ...many(ErrorCode.NOT_LEADER_OR_FOLLOWER, 3)])
  })

  describe('in DescribeConfigs, whose documentation is a thousand times larger than a name,', () => {
    const describeTopics = ({ broker, connect }: Harness, count: number, isLong = true): readonly number[] => {
      const names = Array.from({ length: count }, (_, at) => `topic-${at}`)
      for (const name of names) if (broker.image.topicByName(name) === null) broker.topic(name)
      const resources = names.map((resourceName) => ({ resourceType: 2, resourceName, configurationKeys: null }))
      const request = { resources, includeSynonyms: isLong, includeDocumentation: isLong }
      const { results } = connect().ask(DescribeConfigsApi, 4, request, 60_000)
      expect(results.map(({ resourceName }) => resourceName)).toEqual(names)
      return results.map(({ errorCode }) => errorCode)
    }

    test('if it is too large for any answer', () => {
      const node = harness()
      const long = `${'0'.repeat(32_000)}:1`
      for (let at = 0; at < 1100; at++) {
        node.broker.topic(`topic-${at}`)
        node.broker.image.set({ kind: 'topic', name: `topic-${at}` }, 'leader.replication.throttled.replicas', long)
      }
      const errors = describeTopics(node, 1100)
      // Each result takes about 70,000 bytes of the 64 MiB limit, because it contains the long value twice: as the
      // setting's value and in its synonym.
      expect(errors.lastIndexOf(ErrorCode.NONE)).toBeCloseTo((64 * MIB) / 70_000, -2)
      expect(new Set(errors.slice(1050))).toEqual(new Set([ErrorCode.INVALID_REQUEST]))
    })

    test('but it waits for other clients who do not read their answers', () => {
      const node = harness()
      const { listener, world } = node
      const release = exhaust(listener)
      expect(new Set(describeTopics(node, 10))).toEqual(new Set([ErrorCode.NONE]))
      world.timers.after(5_000_000, release)
      expect(new Set(describeTopics(node, 1000))).toEqual(new Set([ErrorCode.NONE]))
      exhaust(listener)
      const startUs = world.clock.monotonicUs()
      const errors = describeTopics(node, 1000)
      expect([errors[0], errors.at(-1)]).toEqual([ErrorCode.NONE, ErrorCode.REQUEST_TIMED_OUT])
      expect(world.clock.monotonicUs() - startUs).toBeLessThan(25_000_000)
    })
  })
})

describe('a request with too many list elements', () => {
  test('gets an error if its response has a field for one', () => {
    const { connect } = harness()
    const names = many('x', MAX_REQUEST_ELEMENTS + 1)
    const client = connect()
    expect(client.ask(ListGroupsApi, 5, { statesFilter: names, typesFilter: [] }).errorCode).toBe(42)
    expect(client.ask(ListGroupsApi, 5, { statesFilter: names.slice(1), typesFilter: [] }).errorCode).toBe(0)
    const million = Array.from({ length: 1_000_001 }, () => '')
    expect(client.ask(ListGroupsApi, 5, { statesFilter: million, typesFilter: [] }).errorCode).toBe(42)
  })

  test('closes the connection otherwise, and the log says why', () => {
    const { connect, world } = harness()
    const client = connect()
    const groups = many('x', MAX_REQUEST_ELEMENTS + 1)
    client.send(DescribeGroupsApi, 5, { groups, includeAuthorizedOperations: false })
    expect(client.receive()).toEqual([])
    expect(client.end.closedByServer).toBe(true)
    expect(JSON.stringify(world.log.lines)).toContain(`more than ${MAX_REQUEST_ELEMENTS} elements`)
  })
})

test('a regular expression over all transactional ids is refused if it would take long', () => {
  const { broker, connect } = harness()
  broker.transactions.listed = [transaction('a'.repeat(10_000), 1), transaction('b', 1)] as never
  const list = (transactionalIdPattern: string) => {
    const filters = { stateFilters: [], producerIdFilters: [], durationFilter: -1, transactionalIdPattern }
    const { errorCode, transactionStates } = connect().ask(ListTransactionsApi, 2, filters)
    return [errorCode, transactionStates.length]
  }
  expect(list('a.*')).toEqual([0, 1])
  expect(list('(a?){500}')).toEqual([ErrorCode.INVALID_REGULAR_EXPRESSION, 0])
  expect(list('\\pL{1000}')).toEqual([ErrorCode.INVALID_REGULAR_EXPRESSION, 0])
})

test('DeleteAcls refuses to compare many filters with many ACLs', () => {
  const properties = {
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': 'User:ANONYMOUS',
  }
  const { broker, connect } = harness({ properties })
  for (let at = 0; at < 101; at++)
    broker.image.acls.add({
      resourceType: 2,
      resourceName: `t${at}`,
      pattern: 'literal',
      principal: 'User:a',
      host: '*',
      operation: 3,
      permission: 'allow',
    })
  const filter = {
    resourceTypeFilter: 1,
    resourceNameFilter: null,
    patternTypeFilter: 1,
    principalFilter: null,
    hostFilter: null,
    operation: 1,
    permissionType: 1,
  }
  const { filterResults } = connect().ask(DeleteAclsApi, 3, { filters: many(filter, 10_000) })
  expect(filterResults[0]).toMatchObject({ errorCode: ErrorCode.INVALID_REQUEST, matchingAcls: [] })
  expect(broker.controller.requests).toEqual([])
  connect().send(DeleteAclsApi, 3, { filters: [filter] })
  connect().receive()
  expect(broker.controller.requests).toHaveLength(1)
  // ACL management tools name a resource in each filter, so their filters need no scan of all ACLs.
  const ofTopics = Array.from({ length: 10_000 }, (_, at) => ({
    ...filter,
    resourceTypeFilter: 2,
    resourceNameFilter: `t${at}`,
  }))
  connect().send(DeleteAclsApi, 3, { filters: ofTopics })
  connect().receive()
  expect(broker.controller.requests).toHaveLength(2)
})
