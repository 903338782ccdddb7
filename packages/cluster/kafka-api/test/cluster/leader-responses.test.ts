import { ErrorCode, ZERO_UUID } from '@millrace/base'
import { DescribeTopicPartitionsApi, FindCoordinatorApi, MetadataApi, ProduceApi } from '@millrace/protocol'
import type { FindCoordinatorResponse, MetadataResponse } from '@millrace/protocol'
import { describe, expect, test } from 'vitest'
import { MetadataDelta } from '@millrace/broker'
import type { FakeBroker } from '../fake-broker.ts'
import { batch, harness, produceRequest } from '../harness.ts'
import type { Harness, TestClient } from '../harness.ts'

const LEADER_NOT_AVAILABLE = { errorCode: ErrorCode.LEADER_NOT_AVAILABLE, leaderId: -1 }

/** Creates a cluster in which this is broker 1, broker 2 leads `t`, and broker 3 leads `other`. */
function cluster(): Harness {
  const parts = harness()
  const { image } = parts.broker
  for (const id of [2, 3]) image.addBroker(id)
  image.addTopic('t', [{ leader: 2, replicas: [2, 1], isr: [2, 1] }])
  image.addTopic('other', [{ leader: 3, replicas: [3, 1], isr: [3, 1] }])
  changed(parts.broker, [1, 2, 3])
  return parts
}

function changed(broker: FakeBroker, brokers: readonly number[]): void {
  const changes = new MetadataDelta()
  for (const id of brokers) changes.brokers.add(id)
  broker.failures.imageChanged(changes)
}

/** Simulates the controller fencing broker `dead` and electing `leader` for topic `t`. */
function replace(broker: FakeBroker, dead: number, leader: number): void {
  broker.image.addBroker(dead, { fenced: true })
  broker.image.addTopic('t', [{ leader, replicas: [2, 1], isr: [1], leaderEpoch: 6 }])
  changed(broker, [dead])
}

function askFor(client: TestClient, names: readonly string[] | null): void {
  client.send(MetadataApi, 9, {
    topics: names === null ? null : names.map((name) => ({ name, topicId: ZERO_UUID })),
    allowAutoTopicCreation: false,
    includeClusterAuthorizedOperations: false,
    includeTopicAuthorizedOperations: false,
  })
}

function leaders(answer: unknown): unknown[] {
  const { topics } = (answer as { value: MetadataResponse }).value
  return topics.map(({ partitions }) => partitions[0]).map((partition) => ({ ...partition }))
}

describe('Metadata of a topic whose leader may have died', () => {
  test.each([
    ['the partitions of the topic', ['t'], 1],
    ['all topics', null, 2],
  ])('waits for the election of a new leader when %s are requested', (_what, names, count) => {
    const { world, broker, connect } = cluster()
    const client = connect()
    broker.failures.connectionLost(2)
    askFor(client, names)
    world.time.pass(900)
    expect(client.receive()).toEqual([])
    replace(broker, 2, 1)
    world.time.pass(1)
    const [answer] = client.receive()
    expect(leaders(answer)).toHaveLength(count)
    expect(leaders(answer)).toContainEqual(expect.objectContaining({ errorCode: 0, leaderId: 1, leaderEpoch: 6 }))
    expect(world.time.pendingTimers).toBeLessThanOrEqual(2)
  })

  test('returns a broker that died a moment ago once it is back and elected', () => {
    const { world, broker, connect } = cluster()
    const client = connect()
    broker.failures.connectionLost(2)
    replace(broker, 2, 3)
    broker.image.addBroker(2)
    changed(broker, [2])
    broker.failures.connectionLost(3)
    askFor(client, ['t'])
    expect(client.receive()).toEqual([])
    replace(broker, 3, 2)
    world.time.pass(1)
    const answers = client.receive() as { value: MetadataResponse }[]
    expect(answers).toHaveLength(1)
    expect(leaders(answers[0])).toMatchObject([{ errorCode: 0, leaderId: 2 }])
    expect(answers[0]?.value.brokers.map(({ nodeId }) => nodeId)).toEqual([1, 2, 3])
  })

  test('lists a fenced broker for three more seconds', () => {
    const { world, broker, connect } = cluster()
    const client = connect()
    replace(broker, 2, 1)
    const listed = (): number[] => {
      askFor(client, ['t'])
      const [answer] = client.receive() as { value: MetadataResponse }[]
      return answer?.value.brokers.map(({ nodeId }) => nodeId) ?? []
    }
    expect(listed()).toEqual([1, 3, 2])
    world.time.pass(3_000)
    expect(listed()).toEqual([1, 3])
  })

  test('returns LEADER_NOT_AVAILABLE after a second, and at once for later requests', () => {
    const { world, broker, connect } = cluster()
    const client = connect()
    broker.failures.connectionLost(2)
    broker.failures.controllerLost([2])
    world.time.pass(100)
    askFor(client, ['t'])
    world.time.pass(890)
    expect(client.receive()).toEqual([])
    world.time.pass(20)
    expect(leaders(client.receive()[0])).toMatchObject([LEADER_NOT_AVAILABLE])
    askFor(client, ['t'])
    expect(leaders(client.receive()[0])).toMatchObject([LEADER_NOT_AVAILABLE])
    broker.failures.controllerLost([])
    askFor(client, ['t'])
    expect(leaders(client.receive()[0])).toMatchObject([{ errorCode: 0, leaderId: 2 }])
  })

  test('returns the leader as soon as the broker has a connection to it again', () => {
    const { world, broker, connect } = cluster()
    const client = connect()
    broker.failures.connectionLost(2)
    askFor(client, ['t'])
    world.time.pass(50)
    broker.failures.connectionOpened(2)
    world.time.pass(1)
    expect(leaders(client.receive()[0])).toMatchObject([{ errorCode: 0, leaderId: 2 }])
  })

  test('goes on waiting while another leader may have died', () => {
    const { world, broker, connect } = cluster()
    const client = connect()
    broker.failures.connectionLost(2)
    broker.failures.controllerLost([2, 3])
    askFor(client, null)
    world.time.pass(300)
    replace(broker, 2, 1)
    world.time.pass(690)
    expect(client.receive()).toEqual([])
    world.time.pass(20)
    expect(leaders(client.receive()[0])).toMatchObject([{ errorCode: 0, leaderId: 1 }, LEADER_NOT_AVAILABLE])
  })

  test('does not delay requests for other topics, and on its own connection only the responses behind it', () => {
    const { world, broker, connect } = cluster()
    const [waiting, other] = [connect(), connect()]
    const [mine] = broker.topic('mine')
    broker.failures.connectionLost(2)
    askFor(waiting, ['t'])
    waiting.send(ProduceApi, 9, produceRequest('mine', batch(['a'])))
    askFor(other, ['other'])
    expect(leaders(other.receive()[0])).toMatchObject([{ errorCode: 0, leaderId: 3 }])
    expect(waiting.receive()).toEqual([])
    // The record was appended even though its response is delayed.
    expect(mine?.endOffset).toBe(1)
    replace(broker, 2, 1)
    world.time.pass(1)
    expect(waiting.receive()).toHaveLength(2)
  })

  test('sends large responses to many clients over several turns, and none to clients that have disconnected', () => {
    const { world, broker, connect } = cluster()
    broker.image.addTopic(
      'large',
      Array.from({ length: 4_000 }, () => ({ leader: 2 })),
    )
    broker.failures.connectionLost(2)
    const clients = Array.from({ length: 10 }, connect)
    const timers = world.time.pendingTimers
    for (const client of clients) askFor(client, ['large'])
    // All waiting clients share one timer.
    expect(world.time.pendingTimers).toBe(timers + 1)
    clients.pop()?.end.hangUp()
    replace(broker, 2, 1)
    world.time.step()
    const answered = clients.filter((client) => client.receive().length > 0)
    expect(answered.length).toBeGreaterThan(0)
    expect(answered.length).toBeLessThan(clients.length)
    world.time.pass(10)
    expect(clients.filter((client) => client.receive().length > 0)).toHaveLength(clients.length - answered.length)
  })

  test('stops waiting when the listener stops', () => {
    const { world, broker, listener, connect } = cluster()
    const client = connect()
    broker.failures.connectionLost(2)
    askFor(client, ['t'])
    listener.stop(() => {})
    replace(broker, 2, 1)
    world.time.pass(1_000)
    expect(client.receive()).toEqual([])
    expect(world.time.pendingTimers).toBe(0)
  })
})

test('FindCoordinator waits for the election of a new coordinator', () => {
  const { world, broker, connect } = cluster()
  const client = connect()
  broker.groups = { ...broker.groups, coordinatorPartition: () => broker.image.topicByName('t')?.partitions[0] ?? null }
  broker.failures.connectionLost(2)
  const ask = (): void => client.send(FindCoordinatorApi, 2, { key: 'g', keyType: 0, coordinatorKeys: [] })
  const answer = (): FindCoordinatorResponse | undefined =>
    (client.receive()[0] as { value: FindCoordinatorResponse } | undefined)?.value
  ask()
  world.time.pass(100)
  expect(answer()).toBe(undefined)
  replace(broker, 2, 1)
  world.time.pass(1)
  expect(answer()).toMatchObject({ errorCode: 0, nodeId: 1 })
  broker.failures.connectionLost(3)
  broker.image.addTopic('t', [{ leader: 3 }])
  ask()
  broker.connected = false
  world.time.pass(1_010)
  expect(answer()).toMatchObject({ errorCode: ErrorCode.COORDINATOR_NOT_AVAILABLE, nodeId: -1 })
})

test('DescribeTopicPartitions waits for the election of a new leader', () => {
  const { world, broker, connect } = cluster()
  const client = connect()
  broker.failures.connectionLost(2)
  client.send(DescribeTopicPartitionsApi, 0, {
    topics: [{ name: 't' }],
    responsePartitionLimit: 10,
    cursor: null,
  })
  expect(client.receive()).toEqual([])
  replace(broker, 2, 1)
  world.time.pass(1)
  expect(leaders(client.receive()[0])).toMatchObject([{ errorCode: 0, leaderId: 1 }])
})

test('Produce does not return a current leader that may have died', () => {
  const { broker, connect } = cluster()
  const client = connect()
  for (const replica of broker.topic('t')) replica.error = ErrorCode.NOT_LEADER_OR_FOLLOWER
  broker.image.addTopic('t', [{ leader: 2 }])
  const named = (): number | undefined =>
    client.ask(ProduceApi, 10, produceRequest('t', batch(['a']))).responses[0]?.partitionResponses[0]?.currentLeader
      .leaderId
  expect(named()).toBe(2)
  broker.failures.connectionLost(2)
  expect(named()).toBe(-1)
})
