import { ZERO_UUID } from '@millrace/base'
import { MetadataApi } from '@millrace/protocol'
import { ANONYMOUS } from '@millrace/security'
import { testWorld } from '@millrace/sim-world'
import { expect, test } from 'vitest'
import { CreationPacer } from '../../src/quotas/creation-pacer.ts'
import { harness, type TestClient } from '../harness.ts'

const FLOOD = { principal: ANONYMOUS, host: '10.0.0.1' }
const ITEM_SHARE = 0.0001

function pacedNode() {
  const world = testWorld()
  const pacer = new CreationPacer(world)
  /** Lets a client create an item every 2 ms unless it is delayed. Returns the share that it has created per second. */
  const flood = (seconds: number, lagMs: number): number => {
    const endUs = world.clock.monotonicUs() + seconds * 1e6
    let [resumeUs, count] = [0, 0]
    while (world.clock.monotonicUs() < endUs) {
      const nowUs = world.clock.monotonicUs()
      if (nowUs >= resumeUs) [resumeUs, count] = [nowUs + 1000 * pacer.add(FLOOD, ITEM_SHARE), count + 1]
      world.time.sleep(lagMs)
      world.time.pass(2)
    }
    return (count * ITEM_SHARE) / seconds
  }
  return { pacer, flood, time: world.time }
}

test('a node that keeps up slows nobody', () => {
  expect(pacedNode().flood(2, 0)).toBeCloseTo(500 * ITEM_SHARE, 3)
})

test('an overloaded node slows a flood to the minimum pace, and nobody else', () => {
  const { pacer, flood } = pacedNode()
  flood(5, 20)
  expect(flood(10, 20)).toBeCloseTo(0.0005, 4)
  const others = [
    { ...FLOOD, host: '10.0.0.2' },
    { ...FLOOD, principal: { type: 'User', name: 'billing' } },
  ]
  expect(others.map((caller) => pacer.add(caller, 9 * ITEM_SHARE))).toEqual([0, 0])
})

test('no delay exceeds a second, and a large claim leaves no debt beyond that', () => {
  const { pacer, flood, time } = pacedNode()
  flood(5, 20)
  expect([pacer.add(FLOOD, 0.1), pacer.add(FLOOD, 0.1)]).toEqual([1000, 1000])
  time.pass(2000)
  expect(pacer.add(FLOOD, ITEM_SHARE)).toBe(0)
})

test('the full rate returns after the overload', () => {
  const { flood } = pacedNode()
  flood(5, 20)
  flood(25, 0)
  expect(flood(2, 0)).toBeCloseTo(500 * ITEM_SHARE, 3)
})

test('an overload does not slow a bulk load that begins later', () => {
  const { flood, time } = pacedNode()
  flood(5, 20)
  time.pass(6000)
  expect(flood(2, 0)).toBeCloseTo(500 * ITEM_SHARE, 3)
})

function requestTopics(client: TestClient, prefix: string, count: number): void {
  client.send(MetadataApi, 12, {
    topics: Array.from({ length: count }, (_, at) => ({ name: `${prefix}-${at}`, topicId: ZERO_UUID })),
    allowAutoTopicCreation: true,
    includeClusterAuthorizedOperations: false,
    includeTopicAuthorizedOperations: false,
  })
}

/** Returns a node that was overloaded by the first request of a flood, and has just received the second. */
function floodedNode(properties = {}) {
  const node = harness({
    properties: { 'auto.create.topics.enable': 'true', 'default.replication.factor': '1', ...properties },
  })
  const flood = node.connect()
  requestTopics(flood, 'first', 400)
  expect(flood.receive()).toHaveLength(1)
  node.world.time.sleep(4000)
  node.world.time.pass(500)
  requestTopics(flood, 'second', 400)
  return { ...node, flood }
}

test('an overloaded node holds the responses of a client that creates topics in bulk, but not those of another', () => {
  const { world, connect, flood } = floodedNode()
  const neighbor = connect()
  requestTopics(neighbor, 'none', 0)
  expect([flood.receive().length, neighbor.receive().length]).toEqual([0, 1])
  world.time.pass(1100)
  expect(flood.receive()).toHaveLength(1)
})

test('a listener that stops sends the responses that it holds', () => {
  const { listener, flood } = floodedNode()
  listener.stop(() => {})
  expect(flood.receive()).toHaveLength(1)
})

test('state.pacing.enable=false holds nothing', () => {
  expect(floodedNode({ 'state.pacing.enable': 'false' }).flood.receive()).toHaveLength(1)
})
