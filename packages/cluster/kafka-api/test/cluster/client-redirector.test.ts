import { ErrorCode } from '@millrace/base'
import {
  ApiVersionsApi,
  DescribeLogDirsApi,
  encodeRequest,
  FetchApi,
  FindCoordinatorApi,
  HeartbeatApi,
  JoinGroupApi,
  MetadataApi,
  ProduceApi,
} from '@millrace/protocol'
import { describe, expect, test, vi } from 'vitest'
import { batch, fetchRequest, harness, produceRequest } from '../harness.ts'

const ALL_TOPICS = {
  topics: null,
  allowAutoTopicCreation: false,
  includeClusterAuthorizedOperations: false,
  includeTopicAuthorizedOperations: false,
}

const HEARTBEAT = { groupId: 'g', generationId: 1, memberId: 'm', groupInstanceId: null }
const LOOKUP = { key: 'g', keyType: 0, coordinatorKeys: [] }
const SOFTWARE = { clientSoftwareName: '', clientSoftwareVersion: '' }

function isolated(isolation: 'possible' | 'certain', isForNodes = false) {
  const parts = harness({ isForNodes, config: { sessionTimeoutMs: 9_000 } })
  const { broker, world } = parts
  broker.topic('t')
  const before = parts.connect()
  before.send(FetchApi, 11, fetchRequest([{ topic: 't' }], { maxWaitMs: 60_000 }))
  broker.failures.isolation = isolation
  world.time.pass(1_000)
  /** Produces on a new connection. If `firstId` is given, it first sends ApiVersions with that correlation id. */
  const visit = (clientId = 'test', firstId?: number) => {
    const client = parts.connect()
    client.clientId = clientId
    if (firstId !== undefined)
      client.end.send(Buffer.concat(encodeRequest(ApiVersionsApi, 0, firstId, clientId, SOFTWARE)))
    client.send(ProduceApi, 7, produceRequest('t', batch(['a']), { acks: 1 }))
    world.time.turn()
    return client.end
  }
  /** Connects once per entry, a second apart, and returns whether each connection was served. */
  const served = (firstIds: readonly (number | undefined)[], clientId?: string): boolean[] =>
    firstIds.map((firstId) => {
      world.time.pass(1_000)
      return !visit(clientId, firstId).closedByServer
    })
  return { ...parts, before, visit, served }
}

const visits = (count: number): number[] => Array.from({ length: count }, () => 1)

describe('an isolated broker', () => {
  test('closes the connections of clients that wait for it', () => {
    expect(isolated('possible').before.end.closedByServer).toBe(true)
  })

  test('serves one Metadata request per connection', () => {
    const client = isolated('certain').connect()
    expect(client.ask(MetadataApi, 9, ALL_TOPICS).brokers).toHaveLength(1)
    client.send(MetadataApi, 9, ALL_TOPICS)
    expect([client.receive(), client.end.closedByServer]).toEqual([[], true])
  })

  test('responds to that request even if the next one arrives with it', () => {
    const client = isolated('certain').connect()
    client.send(MetadataApi, 9, ALL_TOPICS)
    client.send(FindCoordinatorApi, 2, LOOKUP)
    client.send(ApiVersionsApi, 0, SOFTWARE)
    expect([client.receive().length, client.end.closedByServer]).toEqual([1, true])
  })

  test('tells members that it is not their coordinator', () => {
    const { broker, connect } = isolated('possible')
    const ask = vi.fn(() => () => {})
    broker.groups = { ...broker.groups, submit: ask }
    expect(connect().ask(HeartbeatApi, 3, HEARTBEAT).errorCode).toBe(ErrorCode.NOT_COORDINATOR)
    expect(ask).not.toHaveBeenCalled()
  })

  test('serves nobody if other brokers have a controller, and everybody when it has one again', () => {
    const { broker, served } = isolated('certain')
    expect(served(visits(10))).not.toContain(true)
    broker.failures.isolation = 'none'
    expect(served(visits(1))).toEqual([true])
  })

  test('delays the handshake of a client that reconnects after a coordinator lookup, and of no other', () => {
    const { world, connect } = isolated('certain')
    const greet = (clientId: string, requests: number) => {
      const client = connect()
      client.clientId = clientId
      for (let sent = 0; sent < requests; sent++) client.send(ApiVersionsApi, 0, SOFTWARE)
      return client
    }
    const first = greet('consumer', 1)
    first.send(FindCoordinatorApi, 2, LOOKUP)
    world.time.turn()
    expect(first.end.closedByServer).toBe(true)
    // Only the first request has the correlation id of a new process.
    const again = greet('consumer', 2)
    expect([again.receive().length, greet('other', 2).receive().length]).toEqual([1, 2])
    world.time.pass(2_100)
    expect(again.receive()).toEqual([])
    world.time.pass(500)
    expect(again.receive()).toHaveLength(1)
  })

  test('closes its port briefly when a producer that never sent ApiVersions keeps writing', () => {
    const { world, served } = isolated('certain')
    const listen = vi.spyOn(world.streams, 'listen')
    served([undefined, undefined])
    expect(listen).not.toHaveBeenCalled()
    world.time.pass(2_000)
    expect(listen).toHaveBeenCalledOnce()
  })
})

describe('a broker that may be isolated', () => {
  test('serves a client that keeps coming back, and no other', () => {
    const { served } = isolated('possible')
    expect(served(visits(5))).toEqual([false, false, false, true, true])
    expect(served(visits(1), 'other')).toEqual([false])
  })

  test('does not mistake a burst of requests for a client that has tried other brokers', () => {
    const { visit } = isolated('possible')
    expect(visits(20).map(() => visit('test', 1).closedByServer)).not.toContain(false)
  })

  test('distinguishes new processes from one that comes back by their correlation ids', () => {
    const { served } = isolated('possible')
    expect(served([1, 4, 1, 4, 1, 4, 7, 10, 1])).toEqual([...Array(7).fill(false), true, false])
  })

  test('serves a member that keeps asking on one connection', () => {
    const { broker, connect, served } = isolated('possible')
    const ask = vi.fn(() => () => {})
    broker.groups = { ...broker.groups, submit: ask }
    expect(served([1, 4, 7, 10])).toEqual([false, false, false, true])
    const member = connect()
    member.ask(ApiVersionsApi, 0, SOFTWARE)
    expect(member.ask(HeartbeatApi, 3, HEARTBEAT).errorCode).toBe(ErrorCode.NOT_COORDINATOR)
    for (let beats = 0; beats < 10; beats++) member.send(HeartbeatApi, 3, HEARTBEAT)
    member.receive()
    expect(ask).toHaveBeenCalled()
  })

  test('serves a member that keeps joining, because other brokers name this one as its coordinator', () => {
    const { broker, world, connect } = isolated('possible')
    const ask = vi.fn(() => () => {})
    broker.groups = { ...broker.groups, submit: ask }
    const member = connect()
    const timeouts = { sessionTimeoutMs: 10_000, rebalanceTimeoutMs: 10_000 }
    const join = { ...HEARTBEAT, ...timeouts, protocolType: 'consumer', protocols: [], reason: null }
    const asked = visits(4).map(() => {
      member.send(JoinGroupApi, 5, join)
      world.time.pass(1_000)
      return ask.mock.calls.length
    })
    expect(asked).toEqual([0, 0, 0, 1])
  })

  test('describes itself to an operator', () => {
    const client = isolated('possible').connect()
    expect(client.ask(DescribeLogDirsApi, 2, { topics: null }).results).toBeDefined()
  })

  test('serves internal clients, which cannot reach the other brokers either', () => {
    expect(isolated('possible', true).served(visits(1))).toEqual([true])
    expect(isolated('certain', true).served(visits(1))).toEqual([false])
  })

  test('redirects a client again after a grace period that grows each time', () => {
    const { world, visit, served } = isolated('possible')
    for (const termMs of [9_000, 36_000]) {
      expect(served(visits(4))).toEqual([false, false, false, true])
      const end = visit('test', 1)
      world.time.pass(termMs - 1_000)
      expect(end.closedByServer).toBe(false)
      world.time.pass(2_000)
      expect(end.closedByServer).toBe(true)
    }
  })
})
