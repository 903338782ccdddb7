import { FetchApi } from '@millrace/protocol'
import type { FetchResponse } from '@millrace/protocol'
import { baseOffset, encodeGap, nextOffset, recordCount, setBaseOffset, splitBatches } from '@millrace/records'
import { describe, expect, test } from 'vitest'
import type { FakeReplica } from '../fake-replica.ts'
import { batch, fetchRequest, harness } from '../harness.ts'
import type { FetchChange, FetchPosition, Harness, TestClient } from '../harness.ts'

/** The content of a compacted log. A number is a gap of that many offsets, and a string is a record. */
type Content = readonly (number | string)[]

const LARGE = 'x'.repeat(5000)

function add(replica: FakeReplica, content: Content): void {
  for (const item of content) {
    const base = replica.endOffset
    if (typeof item === 'number')
      replica.batches.push(encodeGap({ baseOffset: base, lastOffset: base + item - 1, leaderEpoch: 5 }))
    else {
      const record = batch([item])
      setBaseOffset(record, 0, base)
      replica.batches.push(record)
    }
  }
  replica.replicate()
}

type CompactedLog = Harness & { readonly replicas: readonly FakeReplica[]; readonly client: TestClient }

/** Creates the topic `t` with one partition per argument. */
function compacted(...contents: readonly Content[]): CompactedLog {
  const made = harness()
  const replicas = made.broker.topic('t', contents.length)
  contents.forEach((content, partition) => add(replicas[partition] as FakeReplica, content))
  return { ...made, replicas, client: made.connect() }
}

/** Start offset, end offset and number of records of each batch, by partition. */
function batchesOf(answer: FetchResponse): number[][][] {
  return answer.responses
    .flatMap(({ partitions }) => partitions)
    .map(({ records, errorCode }) => {
      expect(errorCode).toBe(0)
      return splitBatches(records ?? new Uint8Array(0)).map((stored) => [
        baseOffset(stored, 0),
        nextOffset(stored, 0),
        recordCount(stored, 0),
      ])
    })
}

function fetch(
  client: TestClient,
  positions: readonly Partial<FetchPosition>[],
  change: FetchChange = {},
): number[][][] {
  const asked = positions.map((position) => ({ topic: 't', ...position }))
  return batchesOf(client.ask(FetchApi, 11, fetchRequest(asked, { maxWaitMs: 60_000, ...change }), 100))
}

describe.each([false, true])('Fetch from a compacted log (from disk: %s)', (cold) => {
  const made = (...contents: readonly Content[]): CompactedLog => {
    const all = compacted(...contents)
    for (const replica of all.replicas) replica.readsFromDisk = cold
    return all
  }

  test.each([
    ['a gap', [20, LARGE, 'a'], 0, 20],
    ['the rest of a gap', [20, LARGE, 'a'], 13, 20],
    ['several gaps', [3, 4, 5, LARGE, 'a'], 0, 12],
  ] as const)('skips %s and returns a record that is larger than all limits', (_, content, offset, at) => {
    for (const change of [{}, { maxBytes: 1 }, { maxBytes: 0 }])
      for (const maxBytes of [0, 1, 100]) {
        const { client } = made(content)
        expect(fetch(client, [{ offset, maxBytes }], change)).toEqual([[[at, at + 1, 1]]])
      }
  })

  test('returns the record of a later partition when the first one has none', () => {
    const { client } = made([20], [7, LARGE], ['a'])
    const positions = [0, 1, 2].map((partition) => ({ partition, maxBytes: 10 }))
    const [first, second] = fetch(client, positions, { maxBytes: 10 })
    expect(first).toEqual([[0, 20, 0]])
    expect(second).toEqual([[7, 8, 1]])
  })

  test('waits behind a gap at the end of the log, and returns the next record', () => {
    const { world, broker, client, replicas } = made([20])
    client.send(FetchApi, 11, fetchRequest([{ topic: 't' }], { maxWaitMs: 60_000 }))
    world.time.pass(1000)
    expect(client.receive()).toEqual([])
    // A waiting fetch holds no buffer.
    expect(broker.buffers.available).toBe(32)
    add(replicas[0] as FakeReplica, ['a'])
    world.time.pass(2)
    const [answer] = client.receive()
    expect(batchesOf(answer?.value as FetchResponse)).toEqual([[[20, 21, 1]]])
    expect(broker.buffers.available).toBe(32)
  })

  test('returns the gap after the timeout, so that the client can advance', () => {
    const { client } = made([3, 4, 5])
    expect(fetch(client, [{}], { maxWaitMs: 50 })).toEqual([[[7, 12, 0]]])
    expect(fetch(client, [{}], { maxWaitMs: 0 })).toEqual([[[7, 12, 0]]])
    expect(fetch(client, [{}], { minBytes: 0 })).toEqual([[[7, 12, 0]]])
    expect(fetch(client, [{ offset: 12 }], { maxWaitMs: 50 })).toEqual([[]])
  })

  test('does not wait behind a gap when another partition has an error', () => {
    const { world, client, replicas } = made([20], ['a'])
    const positions = [0, 1].map((partition) => ({ topic: 't', partition, offset: partition }))
    client.send(FetchApi, 11, fetchRequest(positions, { maxWaitMs: 60_000 }))
    world.time.pass(1000)
    expect(client.receive()).toEqual([])
    Object.assign(replicas[1] as FakeReplica, { error: 6 }).notifyWatchers()
    world.time.pass(2)
    const [answer] = client.receive()
    const { responses } = (answer as { value: FetchResponse }).value
    expect(responses.flatMap(({ partitions }) => partitions).map(({ errorCode }) => errorCode)).toEqual([0, 6])
  })

  test('reads again from its offset when the log was truncated below the skipped gap', () => {
    const { world, client, replicas } = made([20])
    const [replica] = replicas as [FakeReplica]
    client.send(FetchApi, 11, fetchRequest([{ topic: 't' }], { maxWaitMs: 60_000 }))
    world.time.pass(1000)
    replica.batches.length = 0
    replica.replicate()
    add(replica, ['a'])
    world.time.pass(2)
    const [answer] = client.receive()
    expect(batchesOf(answer?.value as FetchResponse)).toEqual([[[0, 1, 1]]])
  })

  test('of a session skips gaps too', () => {
    const { world, client, replicas } = made([20], ['a'])
    const positions = [0, 1].map((partition) => ({ topic: 't', partition }))
    const { sessionId, ...first } = client.ask(FetchApi, 11, fetchRequest(positions, { sessionEpoch: 0 }), 100)
    expect(batchesOf({ sessionId, ...first })).toEqual([[[0, 20, 0]], [[0, 1, 1]]])
    const next = fetchRequest([{ topic: 't', partition: 1, offset: 1 }], {
      sessionId,
      sessionEpoch: 1,
      maxWaitMs: 60_000,
    })
    client.send(FetchApi, 11, next)
    world.time.pass(1000)
    expect(client.receive()).toEqual([])
    add(replicas[0] as FakeReplica, [5, LARGE])
    world.time.pass(5)
    const [answer] = client.receive()
    expect(batchesOf(answer?.value as FetchResponse)).toEqual([
      [
        [20, 25, 0],
        [25, 26, 1],
      ],
    ])
  })
})
