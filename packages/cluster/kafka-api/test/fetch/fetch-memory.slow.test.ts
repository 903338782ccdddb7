import { ErrorCode } from '@millrace/base'
import { FetchApi, ProduceApi } from '@millrace/protocol'
import type { FetchResponse } from '@millrace/protocol'
import { baseOffset, splitBatches } from '@millrace/records'
import { describe, expect, test } from 'vitest'
import type { FakeReplica } from '../fake-replica.ts'
import { batch, fetchRequest, harness, produceRequest } from '../harness.ts'
import type { FetchChange, Harness, TestClient } from '../harness.ts'

const ALL = 32
/** The size of a batch with one record of 100,000 bytes. */
const BATCH_BYTES = 100_075

/** A listener with a topic of four partitions, 100 KB in each. Returned buffers are overwritten at once. */
function filled(): Harness & { places: { topic: string; partition: number; maxBytes?: number }[] } {
  const made = harness()
  const replicas = made.broker.topic('t', 4)
  const client = made.connect()
  for (let index = 0; index < 4; index++)
    client.ask(ProduceApi, 9, produceRequest('t', batch([`${index}`.repeat(100_000)]), { index }))
  for (const replica of replicas) replica.readsFromDisk = true
  return { ...made, places: [0, 1, 2, 3].map((partition) => ({ topic: 't', partition })) }
}

function send(client: TestClient, positions: Parameters<typeof fetchRequest>[0], change: FetchChange = {}): void {
  client.send(FetchApi, 11, fetchRequest(positions, change))
}

function errorsOf(client: TestClient): number[] {
  return client
    .receive()
    .flatMap(({ value }) => (value as FetchResponse).responses)
    .flatMap(({ partitions }) => partitions.map(({ errorCode, records }) => (records?.length ?? 0) || -errorCode))
}

describe('the memory of fetch responses', () => {
  test('is borrowed from the first read until the response is in the kernel', () => {
    const { world, broker, connect, places } = filled()
    const client = connect()
    client.end.stalled = true
    send(client, places)
    world.time.turn()
    expect(broker.buffers.available).toBe(ALL - 1)
    world.time.pass(2)
    expect(client.end.writes).toBe(1)
    expect(broker.buffers.available).toBe(ALL - 1)
    client.end.drain()
    expect(broker.buffers.available).toBe(ALL)
    expect(errorsOf(client)).toEqual(Array.from({ length: 4 }, () => BATCH_BYTES))
  })

  test('is returned after the last read when the client disconnects during the reads', () => {
    const { world, broker, connect, places } = filled()
    const client = connect()
    send(client, places)
    world.time.turn()
    client.end.hangUp()
    expect(broker.buffers.available).toBe(ALL - 1)
    world.time.pass(2)
    expect(broker.buffers.available).toBe(ALL)
    expect(client.end.writes).toBe(0)
  })

  test('is returned when the client disconnects while the response is being sent', () => {
    const { world, broker, connect, places } = filled()
    const client = connect()
    client.end.stalled = true
    send(client, places)
    world.time.pass(2)
    expect(client.end.writes).toBe(1)
    expect(broker.buffers.available).toBe(ALL - 1)
    client.end.hangUp()
    expect(broker.buffers.available).toBe(ALL)
  })

  test('is returned when the client disconnects while the response waits for an earlier one', () => {
    const { world, broker, connect, places } = filled()
    const [replica] = broker.topic('slow')
    if (replica !== undefined) replica.hasNoFollowers = false
    const client = connect()
    client.send(ProduceApi, 9, produceRequest('slow', batch(['x']), { timeoutMs: 60_000 }))
    send(client, places)
    world.time.pass(2)
    expect(client.end.writes).toBe(0)
    expect(broker.buffers.available).toBe(ALL - 1)
    client.end.hangUp()
    expect(broker.buffers.available).toBe(ALL)
  })

  test('is returned when the listener stops', () => {
    const { world, broker, listener, connect, places } = filled()
    for (let i = 0; i < 4; i++) send(connect(), places)
    world.time.turn()
    expect(broker.buffers.available).toBe(ALL - 4)
    listener.stop(() => {})
    world.time.pass(2)
    expect(broker.buffers.available).toBe(ALL)
  })

  test('is returned when reads fail', () => {
    const { world, broker, connect, places } = filled()
    const replica = broker.replicas.find('t', 2)
    if (typeof replica !== 'number') Object.assign(replica, { readErrors: 1 })
    const client = connect()
    send(client, places)
    world.time.pass(2)
    expect(errorsOf(client)).toEqual([BATCH_BYTES, BATCH_BYTES, -ErrorCode.KAFKA_STORAGE_ERROR, BATCH_BYTES])
    expect(broker.buffers.available).toBe(ALL)
  })

  test('is available to fast clients although slow clients hold all buffers', () => {
    const { world, broker, connect, places } = filled()
    const slow = Array.from({ length: ALL + 8 }, () => connect())
    for (const client of slow) {
      client.end.stalled = true
      send(client, places)
    }
    world.time.pass(2)
    expect(broker.buffers.available).toBe(0)
    const fast = connect()
    send(fast, places)
    world.time.pass(2)
    expect(errorsOf(fast)).toEqual(Array.from({ length: 4 }, () => BATCH_BYTES))
    world.time.pass(4000)
    expect(broker.buffers.available).toBe(ALL)
    for (const client of slow) client.end.drain()
    for (const client of slow) expect(errorsOf(client)).toEqual(Array.from({ length: 4 }, () => BATCH_BYTES))
    expect(broker.buffers.available).toBe(ALL)
  })

  test('limits the size of one response; the next fetch gets the rest', () => {
    const { broker, connect } = harness()
    const replicas = broker.topic('wide', 20)
    const client = connect()
    for (let index = 0; index < 20; index++)
      client.ask(ProduceApi, 9, produceRequest('wide', batch(['x'.repeat(900_000)]), { index }))
    const positions = replicas.map(({ partition }) => ({ topic: 'wide', partition }))
    const read = new Set<number>()
    for (let round = 0; round < 4 && read.size < 20; round++) {
      const left = positions.filter(({ partition }) => !read.has(partition))
      const { responses } = client.ask(FetchApi, 11, fetchRequest(left), 1000)
      const found = responses.flatMap(({ partitions }) => partitions).filter(({ records }) => records?.length)
      expect(found.length).toBeLessThanOrEqual(9)
      for (const { partitionIndex } of found) read.add(partitionIndex)
    }
    expect(read.size).toBe(20)
    expect(broker.buffers.available).toBe(ALL)
  })
})

describe('a partition that is read in several pieces', () => {
  const asked = [{ topic: 'big', maxBytes: 5_000_000 }]
  const sent = (world: Harness['world'], client: TestClient): void => {
    send(client, asked)
    world.time.turn()
  }
  const only = (client: TestClient): { error: number; batches: number; bytes: number } => {
    const [answer] = client.receive()
    const [partition] = (answer as { value: FetchResponse }).value.responses.flatMap(({ partitions }) => partitions)
    const records = partition?.records ?? new Uint8Array(0)
    const batches = splitBatches(records)
    for (const [at, one] of batches.entries()) expect(baseOffset(one, 0)).toBe(at)
    return { error: partition?.errorCode ?? -1, batches: batches.length, bytes: records.length }
  }
  const big = (batches: number, bytes: number): Harness & { replica: FakeReplica } => {
    const made = harness()
    const replica = made.broker.topic('big')[0] as FakeReplica
    const client = made.connect()
    for (let i = 0; i < batches; i++) client.ask(ProduceApi, 9, produceRequest('big', batch(['x'.repeat(bytes)])))
    return { ...made, replica }
  }

  test.each([true, false])('returns as many batches as its limit allows, from disk: %s', (cold) => {
    const { world, broker, replica, connect } = big(20, 300_000)
    replica.readsFromDisk = cold
    const client = connect()
    client.end.stalled = true
    sent(world, client)
    world.time.pass(20)
    expect(only(client)).toMatchObject({ error: 0, batches: 15 })
    expect(broker.buffers.available).toBe(ALL - 5)
    client.end.drain()
    expect(broker.buffers.available).toBe(ALL)
  })

  test('returns all batches when they are fewer', () => {
    const { world, replica, connect } = big(5, 300_000)
    replica.readsFromDisk = true
    const client = connect()
    sent(world, client)
    world.time.pass(20)
    expect(only(client)).toMatchObject({ error: 0, batches: 5 })
  })

  test('keeps to its limit when the next batch is too large', () => {
    const { world, replica, connect } = big(7, 900_000)
    replica.readsFromDisk = true
    const client = connect()
    sent(world, client)
    world.time.pass(20)
    expect(only(client)).toMatchObject({ error: 0, batches: 5 })
  })

  test.each(['an error', 'a change of leadership'])('returns the pieces before %s', (what) => {
    const { world, broker, replica, connect } = big(20, 300_000)
    replica.readsFromDisk = true
    const client = connect()
    sent(world, client)
    if (what === 'an error') {
      // Make the next read fail. That is the read of the second piece, because the first has already started.
      replica.readErrors = 1
    } else replica.error = ErrorCode.NOT_LEADER_OR_FOLLOWER
    world.time.pass(20)
    expect(only(client)).toMatchObject({ error: 0, batches: 3 })
    expect(broker.buffers.available).toBe(ALL)
  })

  test('returns its memory when the client disconnects between two pieces', () => {
    const { world, broker, replica, connect } = big(20, 300_000)
    replica.readsFromDisk = true
    const client = connect()
    sent(world, client)
    world.time.pass(1)
    expect(broker.buffers.available).toBe(ALL - 2)
    client.end.hangUp()
    world.time.pass(20)
    expect(broker.buffers.available).toBe(ALL)
    expect(client.end.writes).toBe(0)
  })
})
