import type { Client } from '@millrace/client'
import { createTestCluster, type TestCluster } from '@millrace/testing'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { compileFilter, followQuery, readPage, RecordDecoder, runQuery, TopicSearch } from '../src/index.ts'

let cluster: TestCluster

beforeAll(async () => {
  cluster = await createTestCluster({ nodes: 1 })
})
afterAll(() => cluster.close())

async function fill(topic: string, value: string): Promise<void> {
  await cluster.client.admin.createTopic({ name: topic, partitions: 1 })
  await using producer = cluster.client.producer()
  await producer.sendAll(Array.from({ length: 10 }, () => ({ topic, value })))
}

/** Returns a client that runs `event` after the offsets are looked up, and before the first record is read. */
function clientWith(event: () => Promise<unknown>): Client {
  const { client } = cluster
  let happened: Promise<unknown> | undefined
  async function* batches(options: Parameters<Client['consumer']>[0]): AsyncGenerator {
    await (happened ??= event())
    yield* client.consumer(options).batches()
  }
  const consumer = (options: Parameters<typeof batches>[0]) => ({ batches: () => batches(options) })
  return { admin: client.admin, consumer } as unknown as Client
}

const decode = new RecordDecoder()

describe('a topic that is created again', () => {
  it.each<[string, (client: Client, topic: string) => Promise<unknown>]>([
    ['query', (client, topic) => runQuery(client, `select value from ${topic}`, { decode })],
    ['page', (client, topic) => readPage(client, { topic, at: 'newest', count: 5 })],
    [
      'search',
      (client, topic) =>
        new TopicSearch({ client, topic, filter: compileFilter('old'), decode, maxFound: 5 }).run(
          new AbortController().signal,
        ),
    ],
  ])('fails the %s that reads it', async (topic, read) => {
    await fill(topic, 'old')
    const client = clientWith(async () => {
      await cluster.client.admin.deleteTopic(topic)
      await fill(topic, 'new')
    })
    await expect(read(client, topic)).rejects.toThrow('deleted and recreated')
  })
})

describe('a query', () => {
  it.each([
    [undefined, 4, ['deleted']],
    [8, 4, ['deleted']],
    [3, 3, ['record-limit']],
  ])('of the last %s records says if some were deleted before it read them', async (maxRecords, count, kinds) => {
    const topic = `expiring_${maxRecords}`
    await fill(topic, 'tea')
    const client = clientWith(() => cluster.client.admin.deleteRecords(topic, 0, 6))
    const { rows, notes } = await runQuery(client, `select count(*) from ${topic}`, { decode, maxRecords })
    expect([rows, notes.map(({ kind }) => kind)]).toEqual([[[count]], kinds])
  })

  it('says that records are behind an open transaction', async () => {
    await fill('held', 'before')
    await using plain = cluster.client.producer()
    await using producer = cluster.client.producer({ transactionalId: 'held' })
    await producer.transaction(async (transaction) => {
      await transaction.send({ topic: 'held', value: 'open' })
      await plain.send({ topic: 'held', value: 'behind' })
      expect(await runQuery(cluster.client, 'select count(*) from held', { decode })).toMatchObject({
        rows: [[10]],
        notes: [{ kind: 'open-transaction', count: 1 }],
      })
      expect((await runQuery(cluster.client, 'select 1 from held where offset < 5', { decode })).notes).toEqual([])
      const page = (at: 'newest' | 'oldest') => readPage(cluster.client, { topic: 'held', at, count: 5 })
      expect((await page('newest')).notes).toMatchObject([{ kind: 'open-transaction', count: 1 }])
      expect((await page('oldest')).notes).toEqual([])
    })
  })

  it.each([
    [0, []],
    [6, ['deleted']],
  ])('that follows a topic which begins at offset %d after a gap has the notes %j', async (start, expected) => {
    const topic = `followed_${start}`
    await fill(topic, 'tea')
    const { admin } = cluster.client
    const { records } = await readPage(cluster.client, { topic, at: 'oldest', count: 10 })
    async function* batches(): AsyncGenerator {
      yield records.slice(0, 2)
      await admin.deleteRecords(topic, 0, start)
      yield records.slice(6)
    }
    const kinds: string[] = []
    await followQuery({ admin, consumer: () => ({ batches }) } as unknown as Client, `select offset from ${topic}`, {
      decode,
      signal: new AbortController().signal,
      onRows: async () => {},
      onNote: ({ kind }) => kinds.push(kind),
    })
    expect(kinds).toEqual(expected)
  })
})

it('a search says that records are behind an open transaction, until it has ended', async () => {
  const { client } = cluster
  await fill('waiting', 'before')
  const search = new TopicSearch({ client, topic: 'waiting', filter: compileFilter('behind'), decode, maxFound: 5 })
  await using plain = client.producer()
  await using producer = client.producer({ transactionalId: 'waiting' })
  await producer.transaction(async (transaction) => {
    await transaction.send({ topic: 'waiting', value: 'open' })
    await plain.send({ topic: 'waiting', value: 'behind' })
    await search.run(new AbortController().signal)
    expect(search.state).toMatchObject({ found: [], isDone: true, notes: [{ kind: 'open-transaction', count: 1 }] })
  })
  await expect.poll(() => search.extend(), { timeout: 30_000 }).toBe(true)
  expect(search.state.notes).toEqual([])
})

describe('a partition without a leader', () => {
  /**
   * Returns a client whose offset lookups find no partition leader. With `isLost`, the leader is missing from the
   * start. Otherwise it disappears at the first lookup by timestamp.
   */
  function leaderless(isLost: boolean): Client {
    const { admin } = cluster.client
    const partitionOffsets: typeof admin.partitionOffsets = async (partitions, at) => {
      isLost ||= typeof at === 'object'
      return isLost ? partitions.map(() => null) : admin.partitionOffsets(partitions, at)
    }
    return {
      admin: { describeTopic: (name: string) => admin.describeTopic(name), partitionOffsets },
      consumer: (options: Parameters<Client['consumer']>[0]) => cluster.client.consumer(options),
    } as unknown as Client
  }

  it('is read from its start by the page that follows the oldest one', async () => {
    await fill('away', 'tea')
    const { after } = await readPage(leaderless(true), { topic: 'away', at: 'oldest', count: 20 })
    expect((await readPage(cluster.client, { topic: 'away', at: { after }, count: 20 })).records).toHaveLength(10)
  })

  it('is named by a page around a time, also if it had one a moment before', async () => {
    await fill('leaving', 'tea')
    const page = await readPage(leaderless(false), { topic: 'leaving', at: { timeMs: 1 }, count: 4 })
    expect(page).toMatchObject({ records: [], withoutLeader: [0] })
  })
})
