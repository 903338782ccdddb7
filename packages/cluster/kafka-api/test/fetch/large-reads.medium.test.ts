import { Draw, overrideLimits } from '@millrace/base'
import { FetchApi, type FetchResponse, ProduceApi } from '@millrace/protocol'
import { SeededRandom } from '@millrace/runtime'
import { beforeEach, expect, test } from 'vitest'
import { batch, fetchRequest, harness, produceRequest, type TestClient } from '../harness.ts'

const LARGE = batch(['x'.repeat(40_000)]).length
const SMALL = batch(['x']).length

beforeEach(() => {
  const limits = overrideLimits({ fetchPieceBytes: 16_384, responseBudgetBytes: 100_000 })
  return () => limits[Symbol.dispose]()
})

/** Partitions 0 to 2 have a large batch, of which two fit into the budget. Partition 3 has a small one. */
function filled(valueBytes = 40_000) {
  const made = harness()
  const replicas = made.broker.topic('t', 4)
  const producer = made.connect()
  for (let index = 0; index < 4; index++)
    producer.ask(ProduceApi, 9, produceRequest('t', batch(['x'.repeat(index < 3 ? valueBytes : 1)]), { index }))
  for (const replica of replicas) replica.readsFromDisk = true
  const fetching = (partitions: number[], isStalled = false): TestClient => {
    const client = made.connect()
    client.end.stalled = isStalled
    client.send(FetchApi, 11, fetchRequest(partitions.map((partition) => ({ topic: 't', partition }))))
    made.world.time.pass(5)
    return client
  }
  return { ...made, fetching }
}

const sizes = (client: TestClient): number[] =>
  client
    .receive()
    .flatMap(({ value }) => (value as FetchResponse).responses)
    .flatMap(({ partitions }) => partitions.map(({ errorCode, records }) => (records?.length ?? 0) || 0 - errorCode))

test('readers of large batches take turns in their order of arrival, and do not delay other readers', () => {
  const { world, fetching } = filled()
  const clients = [0, 1, 2, 3].map(() => fetching([0], true))
  const writes = () => clients.map(({ end }) => end.writes)
  expect(writes()).toEqual([1, 1, 0, 0])
  expect(sizes(fetching([3]))).toEqual([SMALL])
  clients[1]!.end.drain()
  world.time.pass(5)
  expect(writes()).toEqual([1, 1, 1, 0])
  clients[0]!.end.hangUp()
  world.time.pass(5)
  clients[3]!.end.drain()
  expect([sizes(clients[1]!), sizes(clients[3]!)]).toEqual([[LARGE], [LARGE]])
})

test('a batch that exceeds the whole budget is served alone', () => {
  const { world, fetching } = filled(150_000)
  const [first, second] = [fetching([0], true), fetching([1])]
  expect(second.end.writes).toBe(0)
  first.end.drain()
  world.time.pass(5)
  expect(sizes(second)[0]).toBeGreaterThan(150_000)
})

test('a fetch of several large batches returns those that fit, without waiting for itself', () => {
  expect(sizes(filled().fetching([0, 1, 2]))).toEqual([LARGE, LARGE, 0])
})

test('a fetch that waits too long returns its other partitions', () => {
  const { world, fetching } = filled()
  for (const partition of [0, 1]) fetching([partition], true)
  const waiting = fetching([2, 3])
  world.time.pass(6_500)
  expect(sizes(waiting)).toEqual([0, SMALL])
})

test('a client that stops reading a large batch is disconnected only if another one waits', () => {
  const { world, fetching } = filled()
  const stalled = [fetching([0], true), fetching([1], true)]
  world.time.pass(30_000)
  expect(stalled.map(({ end }) => end.closedByServer)).toEqual([false, false])
  const waiting = fetching([2])
  world.time.pass(1_500)
  expect(stalled.map(({ end }) => end.closedByServer)).toEqual([true, true])
  stalled[0]!.end.hangUp()
  world.time.pass(5)
  expect(sizes(waiting)).toEqual([LARGE])
})

test.each([1, 2, 3, 4, 5])('clients that stall and disconnect at random leave the budget whole (seed %i)', (seed) => {
  const { world, fetching } = filled()
  const draw = new Draw(new SeededRandom(`large-reads/${seed}`))
  const clients: TestClient[] = []
  for (let step = 0; step < 60; step++) {
    const action = clients.length === 0 ? 'fetch' : draw.weighted({ fetch: 4, drain: 2, hangUp: 1, wait: 1 })
    if (action === 'fetch') clients.push(fetching(draw.pick([[0], [1, 2], [3, 0], [2, 1, 0]]), draw.chance(50)))
    else if (action === 'wait') world.time.pass(draw.between(1, 4000))
    else draw.pick(clients).end[action]()
  }
  for (const { end } of clients) end.hangUp()
  world.time.pass(5)
  expect([0, 1, 2].map((partition) => fetching([partition], true).end.writes)).toEqual([1, 1, 0])
})
