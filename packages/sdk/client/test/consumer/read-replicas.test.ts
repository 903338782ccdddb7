import { ErrorCode } from '@millrace/base'
import { FetchApi, type FetchResponse } from '@millrace/protocol'
import { describe, expect, it } from 'vitest'
import { text } from '../../src/index.ts'
import { fetched } from '../fake-answers.ts'
import { FakeCluster } from '../fake-cluster.ts'

type PartitionData = FetchResponse['responses'][number]['partitions'][number]
const [LEADER, FOLLOWER] = [1, 2]
const EMPTY = fetched(0, ErrorCode.NONE)

/**
 * Starts a cluster whose leader redirects every consumer with a rack to the follower, even if the follower is
 * unhealthy.
 */
async function startRacks() {
  const cluster = await FakeCluster.with('orders', 1, 2)
  const state = { isr: [LEADER, FOLLOWER], fault: null as PartitionData | 'close' | 'silence' | null, source: -1 }
  cluster.alterTopics(
    ({ partitions }) => ({ partitions: partitions.map((partition) => ({ ...partition, isrNodes: state.isr })) }),
    Infinity,
  )
  cluster.script(
    FetchApi,
    async ({ request, broker }) => {
      const honest = await cluster.fetch({ ...request, maxWaitMs: 0 }, LEADER)
      const redirect = request.rackId === '' ? null : { ...EMPTY, preferredReadReplica: FOLLOWER }
      const answer = broker === LEADER ? redirect : state.fault
      if (typeof answer === 'string') return answer
      if (answer !== null)
        return { ...honest, responses: honest.responses.map((topic) => ({ ...topic, partitions: [answer] })) }
      if (honest.responses[0]?.partitions[0]?.records?.length) state.source = broker
      return honest
    },
    Infinity,
  )
  const consumer = cluster.client().consumer({ assign: [{ topic: 'orders' }], rack: 'b', value: text })
  const records = consumer[Symbol.asyncIterator]()
  /** Writes a record, checks that the consumer reads it next, and returns the broker that served it. */
  const read = async (value: string): Promise<number> => {
    cluster.write('orders', 0, value)
    const ticking = state.fault === null ? undefined : setInterval(() => cluster.time.skip(250), 3)
    expect(await records.next().finally(() => clearInterval(ticking))).toMatchObject({ value: { value } })
    return state.source
  }
  return { cluster, state, read, [Symbol.asyncDispose]: () => cluster[Symbol.asyncDispose]() }
}

describe('a consumer with a rack keeps its position, reads from the leader and later returns, if its follower', () => {
  it.each([
    ['lacks the offset', fetched(0, ErrorCode.OFFSET_OUT_OF_RANGE)],
    ['has a diverging log', { ...EMPTY, divergingEpoch: { epoch: 0, endOffset: 0 } }],
    ['refers it back', { ...EMPTY, preferredReadReplica: LEADER }],
    ['closes the connection', 'close'],
    ['does not respond', 'silence'],
    ['is out of sync', EMPTY],
  ] as const)('%s', async (_, fault) => {
    await using racks = await startRacks()
    const { cluster, state, read } = racks
    expect(await read('first')).toBe(FOLLOWER)
    Object.assign(state, { fault }, fault === EMPTY && { isr: [LEADER] })
    expect(await read('second')).toBe(LEADER)
    Object.assign(state, { fault: null, isr: [LEADER, FOLLOWER] })
    cluster.time.skip(30_000)
    let count = 0
    const readLater = (): Promise<number> => {
      cluster.time.skip(5_000)
      return read(`later ${count++}`)
    }
    await expect.poll(readLater, { interval: 5 }).toBe(FOLLOWER)
  })
})
