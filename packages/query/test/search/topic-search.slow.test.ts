import { createTestCluster, type TestCluster } from '@millrace/testing'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { compileFilter, RecordDecoder, type SearchOptions, TopicSearch } from '../../src/index.ts'

const RECORDS = 6_000

let cluster: TestCluster

beforeAll(async () => {
  const records = Array.from({ length: RECORDS }, (_, id) => ({
    value: { id, even: id % 2 === 0 },
    timestamp: 1e12 + id,
  }))
  cluster = await createTestCluster({ nodes: 1, topics: { orders: { partitions: 3, records } } })
})
afterAll(() => cluster.close())

function search(filter: string, mostFound: number, options: Partial<SearchOptions> = {}): TopicSearch {
  const { client } = cluster
  const decode = new RecordDecoder()
  return new TopicSearch({ client, topic: 'orders', filter: compileFilter(filter), decode, mostFound, ...options })
}

function idsOf({ state }: TopicSearch): readonly number[] {
  return state.found.map(({ value }) => (JSON.parse(Buffer.from(value ?? []).toString()) as { id: number }).id)
}

const NEVER = new AbortController().signal

describe('a search', () => {
  it('finds the newest records first, and goes on where it has stopped', async () => {
    const first = search('value.even = true', 100)
    await first.run(NEVER)
    expect(idsOf(first)).toEqual(Array.from({ length: 100 }, (_, at) => RECORDS - 2 - 2 * at))
    expect(first.state).toMatchObject({ isDone: false, totalRecords: RECORDS })
    await first.run(NEVER)
    expect(idsOf(first)).toEqual(Array.from({ length: 200 }, (_, at) => RECORDS - 2 - 2 * at))
    const { position } = first.state
    const second = search('value.even = true', 10_000, position === null ? {} : { position })
    await second.run(NEVER)
    expect([...idsOf(first), ...idsOf(second)]).toEqual(Array.from({ length: 3_000 }, (_, at) => RECORDS - 2 - 2 * at))
    expect(second.state).toMatchObject({ isDone: true, readRecords: RECORDS, oldestMs: 1e12 })
  })

  it('reads all for one record, and nothing of an empty range', async () => {
    const one = search('value.id = 3', 10)
    await one.run(NEVER)
    expect(idsOf(one)).toEqual([3])
    expect(one.state.readBytes).toBe(one.state.totalBytes)
    const none = search('tea', 10, { from: { timestamp: 2e12 } })
    await none.run(NEVER)
    expect(none.state).toMatchObject({ isDone: true, totalRecords: 0, found: [] })
  })

  it('keeps few large records at once, and misses none', async () => {
    const padding = 'x'.repeat(900_000)
    const { client } = cluster
    await client.admin.createTopic({ name: 'large', partitions: 2 })
    const producer = client.producer()
    for (let id = 0; id < 24; id++)
      await producer.send({
        topic: 'large',
        partition: id % 2,
        value: Buffer.from(JSON.stringify({ id, padding })),
        timestamp: 1e12 + id,
      })
    const all = search('value.id >= 0', 1_000, { topic: 'large' })
    await all.run(NEVER)
    expect(all.state.isDone).toBe(false)
    expect(all.state.found.length).toBeLessThan(12)
    while (!all.state.isDone) await all.run(NEVER)
    expect(idsOf(all)).toEqual(Array.from({ length: 24 }, (_, at) => 23 - at))
  })

  it('stops when it is aborted, and can go on', async () => {
    const ending = new AbortController()
    const stopping = search('value.id = 3', 10, {
      filter: {
        ...compileFilter('value.id = 3'),
        matches: () => {
          ending.abort()
          return false
        },
      },
    })
    await stopping.run(ending.signal)
    expect(stopping.state).toMatchObject({ isDone: false, readRecords: 0 })
  })

  it('does not go on in another topic of the same name', async () => {
    await cluster.client.admin.createTopic({ name: 'again', partitions: 1 })
    const position = { topicId: 'another', before: {} }
    await expect(search('tea', 1, { topic: 'again', position }).run(NEVER)).rejects.toThrow(/deleted and created again/)
  })
})
