import { ErrorCode, overrideLimits, ZERO_UUID } from '@millrace/base'
import { MetadataApi, type MetadataRequest, type MetadataResponse } from '@millrace/protocol'
import { Operation, ResourceType } from '@millrace/security'
import { MetadataDelta } from '@millrace/broker'
import { expect, test, vi } from 'vitest'
import { idOf } from '../fake-image.ts'
import { type Harness, harness, type TestClient } from '../harness.ts'

const AUTHORIZER = { 'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer' }

function cluster(properties: Record<string, string> = {}): Harness {
  const made = harness({ properties: { 'authorizer.class.name': '', ...properties } })
  const { image } = made.broker
  image.addBroker(2)
  image.addBroker(3, { fenced: true })
  const partitions = [{}, { leader: 2, replicas: [2, 3], isr: [2] }, { leader: -1 }]
  image.addTopic('large', Array.from({ length: 40 }, () => partitions).flat())
  for (const name of ['open', 'secret']) image.addTopic(name, partitions)
  const rule = { permission: 'allow', pattern: 'literal', principal: 'User:ANONYMOUS', host: '*' } as const
  for (const resourceName of ['large', 'open', 'missing'])
    image.acls.add({ ...rule, operation: Operation.READ, resourceType: ResourceType.TOPIC, resourceName })
  return made
}

function requestFor(topics: MetadataRequest['topics'], version = 12): MetadataRequest {
  return {
    topics: version === 0 ? (topics ?? []) : topics,
    allowAutoTopicCreation: version < 4,
    includeClusterAuthorizedOperations: false,
    includeTopicAuthorizedOperations: version >= 8,
  }
}

const responsesOf = (client: TestClient): MetadataResponse[] =>
  client.receive().map(({ value }) => value as MetadataResponse)

test.each([
  ['without', {}],
  ['with', AUTHORIZER],
])('Metadata that is built in turns equals that of one turn in each version, %s ACLs', (_, properties) => {
  const client = cluster({ ...properties, 'auto.create.topics.enable': 'false' }).connect()
  const named = ['large', 'secret', 'missing', 'large', '..', 'open'].map((name) => ({ name, topicId: ZERO_UUID }))
  const byId = ['secret', 'large', 'missing'].map((name) => ({ name: null, topicId: idOf(name) }))
  for (let version = 0; version <= 13; version++)
    for (const topics of [null, named, named.slice(1, 2), ...(version >= 12 ? [byId] : [])]) {
      const whole = client.ask(MetadataApi, version, requestFor(topics, version))
      using _limits = overrideLimits({ describedPartitionsPerTurn: 4 })
      expect(client.ask(MetadataApi, version, requestFor(topics, version))).toEqual(whole)
    }
})

test('a turn describes a limited number of partitions, however many clients wait, and none for a client that has left', () => {
  using _ = overrideLimits({ describedPartitionsPerTurn: 10 })
  const { world, broker, connect } = cluster()
  const reads = vi.spyOn(broker.image, 'partition')
  const clients = [connect(), connect(), connect()]
  for (const client of clients) client.send(MetadataApi, 12, requestFor(null))
  world.time.turn()
  clients[1]?.end.hangUp()
  let most = 0
  for (let before = 0; world.time.nowUs < 1000 && world.time.step(); before = reads.mock.calls.length)
    most = Math.max(most, reads.mock.calls.length - before)
  expect([most, reads.mock.calls.length]).toEqual([10, 2 * 126])
  expect(clients.map((client) => responsesOf(client).length)).toEqual([1, 0, 1])
})

test('a response lists each topic once and all its leaders, although the cluster changes between its turns', () => {
  using _ = overrideLimits({ describedPartitionsPerTurn: 10 })
  const { world, broker, connect } = cluster()
  const { image } = broker
  const reads = vi.spyOn(image, 'partition')
  const client = connect()
  client.send(MetadataApi, 12, requestFor(null))
  client.send(MetadataApi, 12, requestFor([]))
  while (reads.mock.calls.length === 0) world.time.step()
  image.addBroker(2, { fenced: true })
  image.addBroker(4)
  image.addTopic('open', [{ leader: 4 }, { leader: 4 }, { leader: 4 }])
  image.topics.delete(idOf('large'))
  image.addTopic('large', [{}])
  world.time.pass(1)
  const [all, later] = responsesOf(client) as [MetadataResponse, MetadataResponse]
  expect(all.topics.map(({ name, partitions }) => `${name} ${partitions.length}`).join()).toBe(
    'large 120,open 3,secret 3',
  )
  expect(all.topics[1]?.partitions[0]).toMatchObject({ errorCode: ErrorCode.NONE, leaderId: 4 })
  expect([all, later].map(({ brokers }) => brokers.map(({ nodeId }) => nodeId).join())).toEqual(['1,2,4', '1,4'])
})

test('a long response waits for an election, and is built once', () => {
  using _ = overrideLimits({ describedPartitionsPerTurn: 10 })
  const { world, broker, connect } = cluster()
  const changed = (): void => {
    const changes = new MetadataDelta()
    changes.brokers.add(2)
    broker.failures.imageChanged(changes)
  }
  changed()
  broker.failures.connectionLost(2)
  const reads = vi.spyOn(broker.image, 'partition')
  const client = connect()
  client.send(MetadataApi, 12, requestFor(null))
  world.time.pass(500)
  expect(reads).not.toHaveBeenCalled()
  broker.image.addBroker(2, { fenced: true })
  changed()
  world.time.pass(1)
  expect(responsesOf(client)).toHaveLength(1)
  expect(reads).toHaveBeenCalledTimes(126)
})

test('a client that names its topics does not wait for many that list all topics, nor do they wait for many like it', () => {
  using _ = overrideLimits({ describedPartitionsPerTurn: 4 })
  const named = ['open', 'secret'].map((name) => ({ name, topicId: ZERO_UUID }))
  /**
   * Sends requests from 30 clients and then from one more. Returns how many of the 30 are answered before that last
   * one.
   */
  const servedBefore = (earlier: MetadataRequest['topics'], later: MetadataRequest['topics']): number => {
    const { world, connect } = cluster()
    const clients = Array.from({ length: 30 }, () => connect())
    for (const client of clients) client.send(MetadataApi, 12, requestFor(earlier))
    const last = connect()
    last.send(MetadataApi, 12, requestFor(later))
    while (responsesOf(last).length === 0) world.time.step()
    return clients.filter((client) => responsesOf(client).length > 0).length
  }
  expect(servedBefore(null, named)).toBe(0)
  expect(servedBefore(named, null)).toBeLessThan(20)
})
