import { BrokenInvariant, type ByteStream, ErrorCode, ZERO_UUID, limitMemory } from '@millrace/base'
import { ApiVersionsApi, FetchApi, ListGroupsApi, ListOffsetsApi, MetadataApi, ProduceApi } from '@millrace/protocol'
import type { FetchResponse, ProduceResponse } from '@millrace/protocol'
import { describe, expect, test } from 'vitest'
import { Connection } from '../../src/connections/connection.ts'
import type { ServingListener } from '../../src/kafka-listener.ts'
import { groupHarness } from '../fake-groups.ts'
import { batch, fetchRequest, harness, produceRequest, type TestClient } from '../harness.ts'

const ALL_TOPICS = {
  topics: null,
  allowAutoTopicCreation: false,
  includeClusterAuthorizedOperations: false,
  includeTopicAuthorizedOperations: false,
}
const ALL_GROUPS = { statesFilter: [], typesFilter: [] }
const ASK_VERSIONS = { clientSoftwareName: 'test', clientSoftwareVersion: '1' }

function prefixed(length: number, ...rest: readonly number[]): Buffer {
  const bytes = Buffer.alloc(4 + rest.length)
  bytes.writeInt32BE(length)
  bytes.set(rest, 4)
  return bytes
}

test('a connection ignores bytes that follow a request in its frame, as in Kafka', () => {
  const { connect } = harness()
  const client = connect()
  const frame = Buffer.from(client.frame(MetadataApi, 13, ALL_TOPICS))
  frame.writeInt32BE(frame.length - 4 + 3)
  client.end.send(Buffer.concat([frame, Buffer.from([1, 0, 0]), client.frame(MetadataApi, 13, ALL_TOPICS)]))
  expect(client.receive()).toHaveLength(2)
  expect(client.end.closedByServer).toBe(false)
})

describe('a connection is closed for', () => {
  test.each([
    ['a length of -1', prefixed(-1)],
    ['a length of 0', prefixed(0)],
    ['a length of 2^31-1', prefixed(2 ** 31 - 1)],
    ['one byte more than the largest request', prefixed(100 * 1024 * 1024 + 1)],
    ['HTTP', Buffer.from('GET / HTTP/1.1\r\nHost: x\r\n\r\n')],
    ['TLS', Buffer.from([0x16, 3, 1, 2, 0, 1, 0, 1, 0xfc, 3, 3])],
    ['an unknown API key', prefixed(10, 0x7f, 0, 0, 0, 0, 0, 0, 1, 0xff, 0xff)],
    ['an API that is not served', prefixed(10, 0, 4, 0, 0, 0, 0, 0, 1, 0xff, 0xff)],
    ['a version that is not served', prefixed(10, 0, 3, 0, 99, 0, 0, 0, 1, 0xff, 0xff)],
    ['Produce 2, although ApiVersions lists it', prefixed(10, 0, 0, 0, 2, 0, 0, 0, 1, 0xff, 0xff)],
    ['a truncated body', prefixed(12, 0, 3, 0, 1, 0, 0, 0, 1, 0xff, 0xff, 0, 0)],
    ['an array of 2^31-1 elements', prefixed(14, 0, 3, 0, 1, 0, 0, 0, 1, 0xff, 0xff, 0x7f, 0xff, 0xff, 0xff)],
    ['an array of -2 elements', prefixed(14, 0, 3, 0, 1, 0, 0, 0, 1, 0xff, 0xff, 0xff, 0xff, 0xff, 0xfe)],
  ])('%s, without a response and with one line in the log', (_what, bytes) => {
    const { world, connect } = harness()
    const client = connect()
    client.end.send(bytes)
    world.time.turn()
    expect(client.end.closedByServer).toBe(true)
    expect(client.end.receivedBytes).toBe(0)
    expect(world.log.lines.filter(({ level }) => level === 'warn')).toHaveLength(1)
  })

  test('a thousand invalid requests with one log line in ten seconds, and the next line has the number of the others', () => {
    const { world, connect } = harness()
    for (let i = 0; i < 1000; i++) connect().end.send(prefixed(-1))
    expect(world.log.lines).toHaveLength(1)
    world.time.pass(11_000)
    connect().end.send(prefixed(-1))
    expect(world.log.lines).toHaveLength(2)
    expect(world.log.lines[1]?.fields['suppressed']).toBe(999)
  })

  test('a request header that takes longer than ten seconds to arrive', () => {
    const { world, connect } = harness()
    const client = connect()
    for (const byte of prefixed(1000, 0, 3, 0, 1)) {
      client.end.send(Uint8Array.of(byte))
      world.time.pass(2000)
    }
    expect(client.end.closedByServer).toBe(true)
  })
})

describe('a connection', () => {
  test('stays open when the node is paused for a minute in the middle of a request header', () => {
    const { world, connect } = harness()
    const client = connect()
    const frame = client.frame(ApiVersionsApi, 3, ASK_VERSIONS)
    client.end.send(frame.subarray(0, 6))
    world.time.sleep(60_000)
    // After a process pause, timers fire before sockets are read. The connection must survive that.
    world.time.pass(1)
    expect(client.end.closedByServer).toBe(false)
    client.end.send(frame.subarray(6))
    expect(client.receive()).toHaveLength(1)
  })

  test('is closed without a log line when it is idle, and stays open while it sends requests', () => {
    const { world, connect } = harness({ config: { idleConnectionMs: 60_000 } })
    const idle = connect()
    const busy = connect()
    const half = connect()
    half.end.send(prefixed(1000, 0, 3, 0, 1, 0, 0, 0, 1, 0xff, 0xff))
    for (let i = 0; i < 8; i++) {
      busy.ask(ApiVersionsApi, 3, ASK_VERSIONS)
      world.time.pass(10_000)
    }
    expect(idle.end.closedByServer).toBe(true)
    expect(half.end.closedByServer).toBe(true)
    expect(busy.end.closedByServer).toBe(false)
    expect(world.log.lines).toEqual([])
  })

  test('is not idle while a fetch waits', () => {
    const { world, broker, connect } = harness({ config: { idleConnectionMs: 5000 } })
    broker.topic('t')
    const client = connect()
    client.send(FetchApi, 11, fetchRequest([{ topic: 't' }], { maxWaitMs: 20_000 }))
    world.time.pass(15_000)
    expect(client.end.closedByServer).toBe(false)
    world.time.pass(6000)
    expect(client.receive()).toHaveLength(1)
  })

  test('gets responses in the order of its requests, also behind a waiting fetch', () => {
    const { world, broker, connect } = harness()
    const [replica] = broker.topic('t')
    const client = connect()
    client.end.send(
      Buffer.concat([
        client.frame(FetchApi, 11, fetchRequest([{ topic: 't' }], { maxWaitMs: 5000 })),
        client.frame(ApiVersionsApi, 3, ASK_VERSIONS),
        client.frame(ProduceApi, 9, produceRequest('t', batch(['a']))),
      ]),
    )
    // The produce request is served while the earlier fetch is still waiting, and the new record completes that fetch.
    const answers = client.receive()
    expect(replica?.endOffset).toBe(1)
    expect(answers).toHaveLength(3)
    expect((answers[0]?.value as FetchResponse | undefined)?.responses[0]?.partitions[0]?.highWatermark).toBe(1)
    expect(world.log.lines).toEqual([])
  })

  test('appends five pipelined produce requests in their order, even when the first is decompressed on another thread', () => {
    const { world, broker, connect } = harness()
    const [replica] = broker.topic('t')
    broker.image.set({ kind: 'topic', name: 't' }, 'cleanup.policy', 'compact')
    const client = connect()
    const frames = ['one', 'two', 'three', 'four', 'five'].map((value, at) =>
      client.frame(
        ProduceApi as never,
        9,
        produceRequest('t', batch([value, value], at % 2 === 0 ? { codec: 'gzip' } : {})),
      ),
    )
    client.end.send(Buffer.concat(frames))
    world.time.pass(50)
    const offsets = client
      .receive()
      .map(({ value }) => (value as ProduceResponse).responses[0]?.partitionResponses[0]?.baseOffset)
    expect(offsets).toEqual([0, 2, 4, 6, 8])
    expect(replica?.batches.map(({ length }) => length)).toHaveLength(5)
  })

  test('writes all responses of a turn at once', () => {
    const { world, connect } = harness()
    const client = connect()
    client.end.send(Buffer.concat(Array.from({ length: 20 }, () => client.frame(ApiVersionsApi, 3, ASK_VERSIONS))))
    world.time.turn()
    expect(client.end.writes).toBe(1)
    expect(client.receive()).toHaveLength(20)
  })

  test('lets other clients be served between its requests if these take long', () => {
    const { world, groups, client, connect } = groupHarness()
    let served = 0
    groups.list = () => {
      served++
      world.time.sleep(20)
      return []
    }
    const requests = Array.from({ length: 200 }, () => client.frame(ListGroupsApi, 5, ALL_GROUPS))
    client.end.send(Buffer.concat(requests))
    world.time.turn()
    expect(served).toBe(1)
    connect().ask(ApiVersionsApi, 3, ASK_VERSIONS)
    expect(served).toBeLessThan(3)
    world.time.pass(10_000)
    expect(client.receive()).toHaveLength(200)
  })

  test('stops reading with 64 pending requests', () => {
    const { world, broker, connect } = harness()
    const [replica] = broker.topic('t')
    if (replica !== undefined) replica.hasNoFollowers = false
    const client = connect()
    for (let i = 0; i < 100; i++) client.send(ProduceApi, 9, produceRequest('t', batch(['x']), { timeoutMs: 60_000 }))
    world.time.turn()
    expect(replica?.batches).toHaveLength(64)
    expect(client.end.paused).toBe(true)
    expect(client.end.undelivered).toBe(36)
    replica?.replicate()
    world.time.turn()
    client.end.deliver()
    world.time.turn()
    expect(replica?.batches).toHaveLength(100)
  })

  test('stops reading and serving requests when the client does not read its responses, and is closed after the idle timeout', () => {
    const { world, broker, connect } = harness({ config: { idleConnectionMs: 60_000 } })
    broker.topic('t', 500)
    const client = connect()
    client.end.stalled = true
    const one = client.frame(MetadataApi, 12, {
      topics: null,
      allowAutoTopicCreation: false,
      includeClusterAuthorizedOperations: false,
      includeTopicAuthorizedOperations: false,
    })
    for (let i = 0; i < 1000; i++) client.end.send(Buffer.concat(Array.from({ length: 100 }, () => one)))
    world.time.turn()
    expect(client.end.writes).toBe(1)
    expect(client.end.receivedBytes).toBeLessThan(3 * 1024 * 1024)
    expect(client.end.paused).toBe(true)
    expect(client.end.undelivered).toBeGreaterThan(990)
    world.time.pass(62_000)
    expect(client.end.closedByServer).toBe(true)
  })

  test('continues when the client reads its responses again', () => {
    const { world, connect } = harness()
    const client = connect()
    client.end.stalled = true
    client.send(ApiVersionsApi, 3, ASK_VERSIONS)
    world.time.turn()
    for (let i = 0; i < 10; i++) client.send(ApiVersionsApi, 3, ASK_VERSIONS)
    expect(client.receive()).toHaveLength(1)
    client.end.drain()
    client.end.deliver()
    expect(client.receive()).toHaveLength(10)
  })

  test('has one fetch response in memory at a time, however many fetches are pipelined', () => {
    const { world, broker, connect } = harness()
    const [replica] = broker.topic('t')
    const client = connect()
    client.ask(ProduceApi, 9, produceRequest('t', batch(['a'.repeat(500_000)])))
    if (replica !== undefined) replica.readsFromDisk = true
    client.end.stalled = true
    for (let i = 0; i < 10; i++) client.send(FetchApi, 11, fetchRequest([{ topic: 't' }]))
    world.time.pass(100)
    expect(client.receive()).toHaveLength(1)
    client.end.drain()
    client.end.stalled = true
    world.time.pass(100)
    expect(client.receive()).toHaveLength(1)
    client.end.drain()
    world.time.pass(100)
    expect(client.receive()).toHaveLength(8)
  })

  test('cancels a waiting fetch when the client disconnects', () => {
    const { world, broker, connect } = harness()
    const [replica] = broker.topic('t')
    const client = connect()
    client.send(FetchApi, 11, fetchRequest([{ topic: 't' }], { maxWaitMs: 2_000_000 }))
    world.time.turn()
    expect(replica?.watchers.size).toBe(1)
    client.end.hangUp()
    replica?.notifyWatchers()
    world.time.pass(60_000)
    expect(replica?.watchers.size).toBe(0)
    expect(client.end.receivedBytes).toBe(0)
    // Only the maintenance timer of the listener is left.
    expect(world.time.pendingTimers).toBe(1)
  })

  test('cancels a produce request that waits for followers when the client disconnects', () => {
    const { world, broker, connect } = harness()
    const [replica] = broker.topic('t')
    if (replica !== undefined) replica.hasNoFollowers = false
    const client = connect()
    client.send(ProduceApi, 9, produceRequest('t', batch(['a']), { timeoutMs: 2 ** 31 - 1 }))
    world.time.turn()
    expect(world.time.pendingTimers).toBe(2)
    client.end.hangUp()
    world.time.pass(200)
    expect(world.time.pendingTimers).toBe(1)
    replica?.replicate()
    world.time.turn()
    expect(world.log.lines).toEqual([])
  })

  test('is never closed as idle with connections.max.idle.ms=-1', () => {
    const { world, connect } = harness({ config: { idleConnectionMs: -1 } })
    const client = connect()
    world.time.pass(3_600_000)
    expect(client.ask(ApiVersionsApi, 3, ASK_VERSIONS).errorCode).toBe(ErrorCode.NONE)
  })

  test('accepts a negative correlation id and a missing client id', () => {
    const { world, connect } = harness()
    const client = connect()
    client.end.send(prefixed(10, 0, 18, 0, 0, 0xff, 0xff, 0xff, 0xfe, 0xff, 0xff))
    world.time.turn()
    expect(client.end.takeFrames()[0]?.subarray(0, 6)).toEqual(Buffer.from([0xff, 0xff, 0xff, 0xfe, 0, 0]))
  })
})

describe('an error in a handler', () => {
  test('closes its connection and logs an error, and other connections are not affected', () => {
    const { world, broker, connect } = harness()
    broker.topic('t')
    const [client, other] = [connect(), connect()]
    const find = broker.image.topicByName.bind(broker.image)
    broker.image.topicByName = () => {
      throw new TypeError('a bug')
    }
    client.send(MetadataApi, 1, {
      topics: [{ name: 't', topicId: ZERO_UUID }],
      allowAutoTopicCreation: true,
      includeClusterAuthorizedOperations: false,
      includeTopicAuthorizedOperations: false,
    })
    world.time.turn()
    broker.image.topicByName = find
    expect(client.end.closedByServer).toBe(true)
    expect(world.log.lines.map(({ level }) => level)).toEqual(['error'])
    expect(other.ask(ApiVersionsApi, 3, ASK_VERSIONS).errorCode).toBe(ErrorCode.NONE)
  })

  test('stops the node when it is a broken invariant', () => {
    const { broker, connect } = harness()
    const [replica] = broker.topic('t')
    if (replica !== undefined)
      replica.fetchState = () => {
        throw new BrokenInvariant('the watermark fell')
      }
    const client = connect()
    expect(() => client.send(FetchApi, 11, fetchRequest([{ topic: 't' }]))).toThrow(/broken-invariant/)
  })
})

describe('the request budget', () => {
  const chunk = new Uint8Array(1024 * 1024)

  test('stops all connections from reading when it is exhausted, and closes those with the largest incomplete requests', () => {
    const { world, connect } = harness({ properties: { 'queued.max.request.bytes': String(16 * 1024 * 1024) } })
    const hogs = Array.from({ length: 40 }, () => connect())
    const good = connect()
    for (const hog of hogs) hog.end.send(prefixed(90 * 1024 * 1024))
    for (let i = 0; i < 12; i++) for (const hog of hogs) hog.end.send(chunk)
    const taken = hogs.reduce((sum, { end }) => sum + 12 - end.undelivered, 0)
    // Each connection may have read one chunk before the budget was exhausted.
    expect(taken).toBeLessThanOrEqual(16 + 40)
    const late = hogs.filter(({ end }) => end.closedByServer).length
    expect(late).toBe(0)
    expect(good.ask(ApiVersionsApi, 3, ASK_VERSIONS).errorCode).toBe(ErrorCode.NONE)
    world.time.pass(3000)
    expect(hogs.filter(({ end }) => end.closedByServer).length).toBeGreaterThan(5)
    for (const hog of hogs) hog.end.deliver()
    expect(good.ask(ApiVersionsApi, 3, ASK_VERSIONS).errorCode).toBe(ErrorCode.NONE)
  })

  test('follows the memory limit, unless it is set', () => {
    using _ = limitMemory(512 * 2 ** 20, { brokers: 1, listeners: 1, consoles: 1 })
    const limitOf = (properties: Record<string, string>): number =>
      (harness({ properties }).listener as ServingListener).requestBudget.limit
    expect(limitOf({})).toBeLessThan(32 * 2 ** 20)
    expect(limitOf({ 'queued.max.request.bytes': '400000000' })).toBe(400_000_000)
  })

  test('serves requests that are larger than the whole budget, one after another', () => {
    const { world, broker, connect } = harness({ properties: { 'queued.max.request.bytes': '200000' } })
    broker.topic('t')
    const request = produceRequest('t', batch(['x'.repeat(800_000)]))
    const clients = Array.from({ length: 5 }, () => connect())
    const frames = clients.map((client) => client.frame(ProduceApi, 9, request))
    for (let at = 0; at < 800_000 + 1000; at += 100_000)
      for (const [who, { end }] of clients.entries()) end.send((frames[who] as Uint8Array).subarray(at, at + 100_000))
    const served = new Set<number>()
    for (let second = 0; second < 8; second++) {
      world.time.pass(1000)
      for (const [who, client] of clients.entries()) {
        client.end.deliver()
        if (client.receive().length > 0) served.add(who)
      }
    }
    expect(served.size).toBe(5)
  })

  test('does not let a stalled, incomplete request block other clients', () => {
    const { world, connect } = harness({ properties: { 'queued.max.request.bytes': '200000' } })
    const [silent, other] = [connect(), connect()]
    for (const { end } of [silent, other]) {
      end.send(prefixed(800_000))
      end.send(new Uint8Array(300_000))
    }
    world.time.pass(6000)
    expect(silent.end.closedByServer).toBe(true)
  })

  test('does not disconnect any client because another client is silent', () => {
    const { world, broker, connect } = harness({ properties: { 'queued.max.request.bytes': '200000' } })
    broker.topic('t')
    const silent = connect()
    silent.end.send(prefixed(800_000))
    silent.end.send(new Uint8Array(300_000))
    const clients = Array.from({ length: 5 }, () => connect())
    for (const client of clients) {
      const frame = client.frame(ProduceApi, 9, produceRequest('t', batch(['x'.repeat(500_000)])))
      for (let at = 0; at < frame.length; at += 60_000) client.end.send(frame.subarray(at, at + 60_000))
    }
    const served = new Set<TestClient>()
    for (let tenth = 0; tenth < 100; tenth++) {
      world.time.pass(100)
      for (const client of clients) {
        client.end.deliver()
        if (client.receive().length > 0) served.add(client)
      }
    }
    expect([served.size, silent.end.closedByServer]).toEqual([5, true])
  })

  test('is charged with the decoded size of a long list, and a list that is longer than any client needs is refused', () => {
    const { world, broker, connect } = harness()
    broker.topic('t')
    const client = connect()
    const one = fetchRequest([{ topic: 'nowhere' }], { maxWaitMs: 0 })
    const repeated = (length: number) => ({ ...one, topics: Array.from({ length }, () => one.topics).flat() })
    client.send(FetchApi, 11, repeated(100_000))
    expect(client.receive()).toHaveLength(1)
    client.send(FetchApi, 11, repeated(300_000))
    world.time.turn()
    expect(client.end.closedByServer).toBe(true)
  })

  test('is released when requests are answered and connections are closed', () => {
    const { world, broker, connect } = harness({ properties: { 'queued.max.request.bytes': String(8 * 1024 * 1024) } })
    broker.topic('t')
    for (let round = 0; round < 5; round++) {
      const client = connect()
      client.end.send(prefixed(50 * 1024 * 1024))
      for (let i = 0; i < 4; i++) client.end.send(chunk)
      client.end.hangUp()
      world.time.turn()
    }
    const client = connect()
    for (let round = 0; round < 300; round++)
      client.ask(ListOffsetsApi, 5, {
        replicaId: -1,
        isolationLevel: 0,
        topics: [{ name: 't', partitions: [{ partitionIndex: 0, currentLeaderEpoch: -1, timestamp: -1 }] }],
        timeoutMs: 0,
      })
    const big = connect()
    const answer = big.ask(
      ProduceApi,
      9,
      produceRequest('t', Buffer.concat([batch(['a']), new Uint8Array(4 * 1024 * 1024)])),
    )
    // Bytes after the batch are ignored, as in Kafka.
    expect(answer.responses[0]?.partitionResponses[0]?.errorCode).toBe(ErrorCode.NONE)
    expect(broker.replicas.find('t', 0)).toMatchObject({ endOffset: 1 })
  })
})

describe('the listener', () => {
  test('closes all connections when it stops', () => {
    const { world, listener, connect } = harness()
    const clients = [connect(), connect()]
    let stops = 0
    listener.stop(() => stops++)
    world.time.turn()
    expect(stops).toBe(1)
    expect(clients.every(({ end }) => end.closedByServer)).toBe(true)
    expect(world.time.pendingTimers).toBe(0)
  })
})

test.each([
  ['127.0.0.1:5000', '127.0.0.1'],
  ['::ffff:10.0.0.7:5000', '10.0.0.7'],
  ['[::ffff:10.0.0.7]:5000', '10.0.0.7'],
  ['::1:5000', '::1'],
])('a client at %s has the address %s, for which ACLs and quotas apply', (remote, host) => {
  const { listener } = harness()
  expect(new Connection({ remote } as ByteStream, listener as ServingListener).caller.host).toBe(host)
})

test('clients that do not read their responses are disconnected when these use up the memory, the largest first', () => {
  const { world, broker, listener, connect } = harness()
  broker.topic('t', 500)
  const { responseBudget } = listener as ServingListener
  const clients = [connect(), connect(), connect()]
  clients.forEach((client, at) => {
    client.end.stalled = at < 2
    for (let i = 0; i <= at; i++) client.end.send(client.frame(MetadataApi, 12, ALL_TOPICS))
  })
  world.time.turn()
  // Exhaust the budget, as if other clients had used the rest of it.
  const used = responseBudget.used
  responseBudget.charge(responseBudget.limit - used)
  world.time.pass(12_000)
  expect(clients.map(({ end }) => end.closedByServer)).toEqual([false, false, false])
  responseBudget.charge(1)
  world.time.pass(2_000)
  expect(clients.map(({ end }) => end.closedByServer)).toEqual([true, true, false])
})

test('a client that reads a response slowly is not disconnected for it, neither as idle nor when the memory is used up', () => {
  const { world, broker, listener, connect } = harness({ config: { idleConnectionMs: 20_000 } })
  broker.topic('t', 500)
  const { responseBudget } = listener as ServingListener
  const client = connect()
  const { end } = client
  let unsentBytes = 3_000_000
  Object.defineProperty(end.stream, 'unsentBytes', { get: () => unsentBytes })
  end.stalled = true
  client.send(MetadataApi, 12, ALL_TOPICS)
  world.time.turn()
  responseBudget.charge(responseBudget.limit)
  for (; unsentBytes > 0; unsentBytes -= 300_000) world.time.pass(5_000)
  expect(end.closedByServer).toBe(false)
  world.time.pass(12_000)
  expect(end.closedByServer).toBe(true)
})
