import { createHash } from 'node:crypto'
import { ErrorCode, overrideLimits } from '@millrace/base'
import { FetchApi, JoinGroupApi, ProduceApi } from '@millrace/protocol'
import { maxTimestamp } from '@millrace/records'
import { describe, expect, test } from 'vitest'
import type { ServingListener } from '../../src/kafka-listener.ts'
import { type GroupHarness, groupHarness, joinRequest } from '../fake-groups.ts'
import type { FakeReplica } from '../fake-replica.ts'
import { batch, fetchRequest, type HarnessOptions, NOW, produceRequest, type TestClient } from '../harness.ts'

const NOISE = createHash('shake256', { outputLength: 6000 }).digest('hex')
const LARGE = 'v'.repeat(100_000)
const SMALL_BUDGET = { properties: { 'queued.max.request.bytes': '200000' } }

function node(options: HarnessOptions = {}) {
  const of = groupHarness(options)
  const replica = of.broker.replicas.find('t', 0) as FakeReplica
  const written = (): number[] => replica.batches.map((stored) => maxTimestamp(stored, 0) - NOW)
  return { ...of, replica, written, budget: (of.listener as ServingListener).requestBudget }
}

/** Builds acks=0 produce requests. Batch i has the timestamp `NOW + i`, so that tests can check the write order. */
function produces(client: TestClient, count: number, codec: 'gzip' | 'none' = 'none'): Buffer {
  const frames = Array.from({ length: count }, (_, at) => {
    const records = batch([NOISE], { codec, timestamps: [NOW + at] })
    return client.frame(ProduceApi, 9, produceRequest('t', records, { acks: 0 }))
  })
  return Buffer.concat(frames)
}

/** Sends a request in 64 KiB chunks, as a socket would deliver it. */
function sendInPieces({ end }: TestClient, frame: Uint8Array): void {
  for (let at = 0; at < frame.length; at += 65_536) end.send(frame.subarray(at, at + 65_536))
}

function pass({ world }: GroupHarness, clients: readonly TestClient[], ms: number): void {
  for (let passedMs = 0; passedMs < ms; passedMs += 100) {
    world.time.pass(100)
    for (const { end } of clients) end.deliver()
  }
}

describe('the fully received requests of a disconnected client are processed in order', () => {
  test('behind a batch that is being decompressed, and the incomplete one is dropped', () => {
    using _ = overrideLimits({ syncCompressedBytes: 0 })
    const { world, client, written, budget } = node()
    client.end.send(produces(client, 5, 'gzip').subarray(0, -1))
    client.end.hangUp()
    world.time.pass(100)
    expect([written(), budget.used, world.log.lines]).toEqual([[0, 1, 2, 3], 0, []])
  })

  test('at once if it was throttled, and they count for its quota', () => {
    const { world, broker, client, connect, written } = node()
    broker.image.limit({ user: null }, { producer_byte_rate: 1000 })
    client.end.send(produces(client, 3))
    world.time.pass(100)
    expect(written()).toEqual([0])
    client.end.hangUp()
    world.time.pass(100)
    expect(written()).toEqual([0, 1, 2])
    expect(connect().ask(ProduceApi, 9, produceRequest('t', batch(['v']))).throttleTimeMs).toBeGreaterThan(25_000)
  })

  test('behind responses that it did not read, and a fetch that waits', () => {
    const { world, client, written, budget } = node()
    client.end.stalled = true
    client.send(FetchApi, 11, fetchRequest([{ topic: 't' }], { maxWaitMs: 0 }))
    world.time.turn()
    client.end.handler?.data(client.frame(FetchApi, 11, fetchRequest([{ topic: 't' }], { maxWaitMs: 600_000 })))
    client.end.handler?.data(produces(client, 2))
    expect(written()).toEqual([])
    client.end.hangUp()
    world.time.pass(100)
    expect([written(), budget.used, budget.waitingBytes]).toEqual([[0, 1], 0, 0])
  })

  test('behind one that has failed, which is logged', () => {
    const { world, client, written } = node()
    const failing = client.frame(ProduceApi, 9, produceRequest('nowhere', batch(['v']), { acks: 0 }))
    client.end.send(Buffer.concat([failing, produces(client, 2)]))
    world.time.pass(100)
    expect([client.end.closedByServer, written()]).toEqual([true, [0, 1]])
    expect(JSON.stringify(world.log.lines)).toContain('acks=0 to nowhere-0 failed')
  })

  test('as fast as the disk takes them, for five minutes at most', () => {
    const { world, client, replica, budget } = node()
    replica.behind = []
    client.end.send(produces(client, 70))
    client.end.hangUp()
    world.time.pass(290_000)
    expect([replica.batches.length, budget.used > 0, world.log.lines]).toEqual([64, true, []])
    world.time.pass(20_000)
    expect(budget.used).toBe(0)
    expect(JSON.stringify(world.log.lines)).toContain('its remaining requests are dropped')
  })
})

test('the requests of a client that is closed as idle are dropped, because it has long since sent newer ones', () => {
  const { world, client, connect, written, budget } = node({ config: { idleConnectionMs: 600_000 } })
  client.end.stalled = true
  client.send(FetchApi, 11, fetchRequest([{ topic: 't' }], { maxWaitMs: 0 }))
  world.time.turn()
  client.end.handler?.data(client.frame(ProduceApi, 9, produceRequest('t', batch(['old']))))
  world.time.pass(30_000)
  for (const at of [0, 1]) connect().ask(ProduceApi, 9, produceRequest('t', batch(['v'], { timestamps: [NOW + at] })))
  world.time.pass(600_000)
  expect([client.end.closedByServer, written(), budget.waitingBytes]).toEqual([true, [0, 1], 0])
})

describe('a throttled client', () => {
  test('is not idle, and its next request starts after five minutes at most', () => {
    const { world, broker, client, written } = node({ config: { idleConnectionMs: 10_000 } })
    broker.image.limit({ user: null }, { producer_byte_rate: 1 })
    client.end.send(produces(client, 2))
    world.time.pass(299_000)
    expect([client.end.closedByServer, written()]).toEqual([false, [0]])
    world.time.pass(2000)
    expect(written()).toEqual([0, 1])
  })

  test('does not use up the request budget of other clients with its pipelined requests', () => {
    const { world, broker, client, budget } = node()
    broker.image.limit({ user: null }, { producer_byte_rate: 1000 })
    client.end.send(produces(client, 5))
    world.time.pass(100)
    expect(budget.used).toBe(0)
    expect(budget.waitingBytes).toBeGreaterThan(4 * NOISE.length)
  })

  test('gets the responses to fetches that it sent before the throttled request', () => {
    const { world, broker, client } = node()
    broker.image.limit({ user: null }, { producer_byte_rate: 1000 })
    for (let at = 0; at < 2; at++) client.send(FetchApi, 11, fetchRequest([{ topic: 't', partition: 1 }]))
    client.send(ProduceApi, 9, produceRequest('t', batch([NOISE])))
    world.time.pass(5000)
    expect(client.receive()).toHaveLength(3)
  })
})

describe('large requests are read without delay while others wait', () => {
  const manyPartitions = Array.from({ length: 2500 }, () => ({ topic: 't', partition: 1 }))
  const WAITING: Readonly<Record<string, (client: TestClient) => Uint8Array>> = {
    'for their groups': (client) => client.frame(JoinGroupApi, 9, joinRequest('g', 'm', 100_000)),
    'for records': (client) => client.frame(FetchApi, 11, fetchRequest(manyPartitions, { maxWaitMs: 600_000 })),
    'for followers': (client) =>
      client.frame(ProduceApi, 9, produceRequest('t', batch([LARGE]), { timeoutMs: 600_000 })),
    'for an earlier response': (client) =>
      Buffer.concat([
        client.frame(FetchApi, 11, fetchRequest([{ topic: 't', partition: 1 }], { maxWaitMs: 600_000 })),
        client.frame(ProduceApi, 9, produceRequest('t', batch([LARGE]), { acks: 1 })),
      ]),
  }

  test.each(Object.entries(WAITING))('%s', (_what, frameOf) => {
    const of = node(SMALL_BUDGET)
    of.replica.hasNoFollowers = false
    const waiting = Array.from({ length: 4 }, () => of.connect())
    for (const sender of waiting) sendInPieces(sender, frameOf(sender))
    pass(of, waiting, 5000)
    expect(waiting.map(({ end }) => [end.undelivered, end.closedByServer])).toEqual(waiting.map(() => [0, false]))
    expect(of.budget.used).toBe(0)
    sendInPieces(of.client, of.client.frame(ProduceApi, 9, produceRequest('t', batch([LARGE]), { index: 2 })))
    expect(of.client.receive()).toHaveLength(1)
  })
})

describe('the memory for waiting requests', () => {
  test('is charged with the subscription of a member once', () => {
    const { world, client, budget } = node()
    client.send(JoinGroupApi, 9, joinRequest('g', 'm', 160_000))
    world.time.turn()
    expect(Math.round(budget.waitingBytes / 10_000)).toBe(16)
  })

  test('is charged for batches only after they have been written to disk', () => {
    const { world, client, replica, budget } = node()
    replica.hasNoFollowers = false
    replica.behind = []
    client.send(ProduceApi, 9, produceRequest('t', batch([LARGE]), { timeoutMs: 60_000 }))
    world.time.pass(1000)
    expect(budget.used).toBeGreaterThan(LARGE.length)
    const { behind } = replica
    replica.behind = null
    for (const proceed of behind) proceed()
    world.time.turn()
    expect(budget.used + budget.waitingBytes).toBeLessThan(1000)
  })

  test('is bounded: the clients whose requests take most of it are disconnected, and no others', () => {
    const of = node(SMALL_BUDGET)
    Object.assign(of.budget, { waitingLimit: 500_000 })
    const members = [1000, 300_000, 700_000].map((bytes) => {
      const member = of.connect()
      sendInPieces(member, member.frame(JoinGroupApi, 9, joinRequest('g', 'm', bytes)))
      pass(of, [member], 200)
      return member
    })
    expect(of.budget.exhausted).toBe(true)
    pass(of, members, 4000)
    expect(members.map(({ end }) => end.closedByServer)).toEqual([false, false, true])
    expect(JSON.stringify(of.world.log.lines)).toContain('its waiting requests take')
    expect(of.budget.used).toBe(0)
  })
})

test('a client whose request was answered is not mistaken for a client with a stalled request', () => {
  const { world, client, budget } = node(SMALL_BUDGET)
  budget.charge(150_000)
  client.send(ProduceApi, 9, produceRequest('t', batch([LARGE])))
  budget.charge(150_000)
  expect(client.receive()).toMatchObject([
    { value: { responses: [{ partitionResponses: [{ errorCode: ErrorCode.NONE }] }] } },
  ])
  world.time.pass(10_000)
  expect(client.end.closedByServer).toBe(false)
})
