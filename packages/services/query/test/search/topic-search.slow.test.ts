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

function search(filter: string, maxFound: number, options: Partial<SearchOptions> = {}): TopicSearch {
  const { client } = cluster
  const decode = new RecordDecoder()
  return new TopicSearch({ client, topic: 'orders', filter: compileFilter(filter), decode, maxFound, ...options })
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

  it('says once what it could not judge, and reads new records and partitions when it is extended', async () => {
    const { admin } = cluster.client
    await admin.createTopic({ name: 'growing', partitions: 1 })
    const write = (partition: number, values: readonly (string | Buffer)[]) =>
      cluster.client.producer().sendAll(values.map((value) => ({ topic: 'growing', partition, value })))
    await write(0, ['{"id":', '{"id":1}', Buffer.of(0xff), '\0\0\0\0\x07x', '{"id":2}', '{"id":3}'])
    const growing = search('value.id > 0', 1, { topic: 'growing' })
    await growing.run(NEVER)
    expect(await growing.extend()).toBe(false)
    await write(0, ['{"id":4}'])
    await admin.createPartitions('growing', 2)
    await expect.poll(() => write(1, ['{"id":5}']).then(() => true)).toBe(true)
    expect(await growing.extend()).toBe(true)
    while (!growing.state.isDone) await growing.run(NEVER)
    expect([
      idsOf(growing)
        .slice(0, 2)
        .toSorted((a, b) => a - b),
      idsOf(growing).slice(2),
    ]).toEqual([
      [4, 5],
      [3, 2, 1],
    ])
    expect(growing.state.notes.map(({ kind, count }) => `${count} ${kind}`).toSorted()).toEqual([
      '1 not-json',
      '1 not-utf8',
      '1 undecoded',
    ])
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
    await expect(search('tea', 1, { topic: 'again', position }).run(NEVER)).rejects.toThrow(/deleted and recreated/)
  })
})
