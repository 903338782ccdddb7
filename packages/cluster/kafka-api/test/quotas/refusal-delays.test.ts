import { ErrorCode, ZERO_UUID } from '@millrace/base'
import { MetadataApi, ProduceApi } from '@millrace/protocol'
import { ANONYMOUS } from '@millrace/security'
import { testWorld } from '@millrace/sim-world'
import { expect, test } from 'vitest'
import { RefusalDelays } from '../../src/quotas/refusal-delays.ts'
import { batch, harness, type Harness, produceRequest, type TestClient } from '../harness.ts'

/** Creates a node that has the topic `t`, and no room for another. */
function fullNode(): Harness {
  const node = harness({ properties: { 'auto.create.topics.enable': 'true', 'default.replication.factor': '1' } })
  node.broker.topic('t')
  node.broker.ledgers.track('topics', { usedBytes: () => 2 ** 50, count: () => 1 })
  return node
}

function requestTopics(client: TestClient, ...names: string[]): TestClient {
  client.send(MetadataApi, 12, {
    topics: names.map((name) => ({ name, topicId: ZERO_UUID })),
    allowAutoTopicCreation: true,
    includeClusterAuthorizedOperations: false,
    includeTopicAuthorizedOperations: false,
  })
  return client
}

test('a refusal delays its response and the later requests once, but no earlier response', () => {
  const { world, connect } = fullNode()
  const client = connect()
  for (const names of [['t'], ['a', 'b', 'c'], ['t']]) requestTopics(client, ...names)
  world.time.pass(40)
  expect(client.receive()).toHaveLength(1)
  world.time.pass(20)
  client.end.deliver()
  expect(client.receive()).toHaveLength(2)
})

test('new connections and client IDs do not shorten the delays, which last a second at most', () => {
  const { world, connect } = fullNode()
  const flood = Array.from({ length: 40 }, (_, at) =>
    requestTopics(Object.assign(connect(), { clientId: `c${at}` }), 'a'),
  )
  const counts = [500, 500].map((ms) => {
    world.time.pass(ms)
    return flood.flatMap((client) => client.receive()).length
  })
  expect(counts).toEqual([10, 30])
})

test('a connection that is not refused does not wait, even with the address and client ID of a flood', () => {
  const { connect } = fullNode()
  for (let at = 0; at < 40; at++) requestTopics(connect(), `new-${at}`)
  expect(requestTopics(connect(), 't').receive()).toMatchObject([{ value: { throttleTimeMs: 0 } }])
})

test('a flood lengthens the delays of no other principal or address, and is forgotten when it ends', () => {
  const { clock, time } = testWorld()
  const delays = new RefusalDelays(clock)
  const flood = { principal: ANONYMOUS, host: '10.0.0.1' }
  for (let count = 0; count < 1000; count++) delays.add(flood)
  delays.removeIdle()
  const callers = [flood, { ...flood, host: '10.0.0.2' }, { ...flood, principal: { type: 'User', name: 'billing' } }]
  expect(callers.map((caller) => delays.add(caller))).toEqual([1000, 50, 50])
  time.pass(1000)
  expect(delays.add(flood)).toBe(50)
})

test('a quota throttles the later requests, but does not hold a refusal any longer', () => {
  const { world, broker, connect } = fullNode()
  broker.image.limit({ user: 'ANONYMOUS' }, { producer_byte_rate: 1000 })
  broker.producerBudget.needsAdmission = () => true
  broker.producerBudget.admit = (_batch, { owner, callback }) => {
    owner.refused?.()
    callback(ErrorCode.THROTTLING_QUOTA_EXCEEDED, -1, -1, -1)
  }
  const client = connect()
  client.send(ProduceApi, 9, produceRequest('t', batch(['v'.repeat(60_000)])))
  requestTopics(client, 't')
  const counts = [40, 20, 40_000, 20_000].map((ms) => {
    world.time.pass(ms)
    client.end.deliver()
    return client.receive().length
  })
  expect(counts).toEqual([0, 1, 0, 1])
})
