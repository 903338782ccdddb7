import { SeededRandom } from '@millrace/runtime'
import { createTestCluster, type TestCluster } from '@millrace/testing'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import {
  compileFilter,
  type Offsets,
  type PageRequest,
  readPage,
  RecordDecoder,
  type RecordPage,
  TopicSearch,
} from '../../src/index.ts'

let cluster: TestCluster

beforeAll(async () => {
  cluster = await createTestCluster({ nodes: 1 })
})
afterAll(() => cluster.close())

function valuesOf({ records }: RecordPage): readonly string[] {
  return records.map(({ value }) => Buffer.from(value ?? []).toString())
}

const NOW = Date.UTC(2026, 0, 1)

async function fill(topic: string, partitions: number, times: readonly (readonly [number, number])[]): Promise<void> {
  await cluster.client.admin.createTopic({ name: topic, partitions })
  const records = times.map(([partition, time], at) => ({ topic, partition, timestamp: NOW + time, value: String(at) }))
  await cluster.client.producer().sendAll(records)
}

describe('a page of records', () => {
  it('has the newest ones of all partitions, in the order of their time, and leads to the older and newer ones', async () => {
    await fill(
      'busy',
      3,
      Array.from({ length: 100 }, (_, at) => [at % 10 === 0 ? 1 : 0, at] as const),
    )
    const read = (at: Parameters<typeof readPage>[1]['at']) =>
      readPage(cluster.client, { topic: 'busy', at, count: 30 })
    const newest = await read('newest')
    expect(valuesOf(newest)).toEqual(Array.from({ length: 30 }, (_, at) => String(70 + at)))
    expect(newest).toMatchObject({ hasOlder: true, hasNewer: false })
    expect(valuesOf(await read({ before: newest.before }))).toEqual(
      Array.from({ length: 30 }, (_, at) => String(40 + at)),
    )
    expect(valuesOf(await read({ after: newest.after }))).toEqual([])
    await cluster.client.producer().send({ topic: 'busy', partition: 2, value: 'new' })
    expect(valuesOf(await read({ after: newest.after }))).toEqual(['new'])
    expect(valuesOf(await read({ after: newest.after, topicId: 'another' })).slice(0, 2)).toEqual(['0', '1'])
    const oldest = await read('oldest')
    expect(valuesOf(oldest)).toEqual(Array.from({ length: 30 }, (_, at) => String(at)))
    expect(oldest).toMatchObject({ hasOlder: false, hasNewer: true })
    const around = valuesOf(await read({ timeMs: NOW + 50 }))
    expect(around).toEqual(Array.from({ length: 30 }, (_, at) => String(35 + at)))
    expect(
      valuesOf(await readPage(cluster.client, { topic: 'busy', at: 'newest', partitions: [1], count: 2 })),
    ).toEqual(['80', '90'])
  })

  it('is empty for an empty topic, and an error for one that does not exist', async () => {
    await fill('empty', 2, [])
    for (const at of ['newest', 'oldest', { timeMs: NOW }, { after: {} }] as const)
      expect(await readPage(cluster.client, { topic: 'empty', at, count: 5 })).toMatchObject({
        records: [],
        hasOlder: false,
      })
    await expect(readPage(cluster.client, { topic: 'nosuch', at: 'newest', count: 5 })).rejects.toThrow(/nosuch/)
    await expect(readPage(cluster.client, { topic: 'empty', at: 'newest', partitions: [7], count: 5 })).rejects.toThrow(
      /partition 7/,
    )
  })

  it('has only committed records, and finds those before many gaps', async () => {
    await fill('gaps', 1, [
      [0, 1],
      [0, 2],
    ])
    const producer = cluster.client.producer({ transactionalId: 'gaps' })
    for (let at = 0; at < 3; at++)
      await expect(
        producer.transaction(async (transaction) => {
          await transaction.sendAll(Array.from({ length: 20 }, () => ({ topic: 'gaps', value: 'aborted' })))
          throw new Error('no')
        }),
      ).rejects.toThrow('no')
    expect(valuesOf(await readPage(cluster.client, { topic: 'gaps', at: 'newest', count: 2 }))).toEqual(['0', '1'])
  })

  it('leads through the whole topic, each record once and in the order of its partition, whatever the times are', async () => {
    const draw = new SeededRandom(`pages ${process.env['MILLRACE_SEED'] ?? 1}`)
    const times = Array.from({ length: 300 }, () => [draw.below(4), draw.below(100)] as const)
    await fill('drawn', 4, times)
    const seen: RecordPage['records'][number][] = []
    let at: 'newest' | { before: Offsets } = 'newest'
    for (let more = true; more;) {
      const page: RecordPage = await readPage(cluster.client, { topic: 'drawn', at, count: 1 + draw.below(40) })
      seen.unshift(...page.records)
      at = { before: page.before }
      more = page.hasOlder
    }
    expect(seen).toHaveLength(300)
    for (const own of Map.groupBy(seen, ({ partition }) => partition).values())
      expect(own.map(({ offset }) => offset)).toEqual(own.map((_, offset) => offset))
  })

  it('leaves out partitions without a leader, and goes on with them when they are back', async () => {
    await using two = await createTestCluster({ nodes: 2 })
    const { client } = two
    await client.admin.createTopic({ name: 'half', assignments: [[1], [2]] })
    const producer = client.producer()
    const write = (value: string) =>
      producer.sendAll([0, 1].map((partition) => ({ topic: 'half', partition, value: `${value}${partition}` })))
    await write('a')
    const read = (at: PageRequest['at']) => readPage(client, { topic: 'half', at, count: 10 })
    const both = await read('newest')
    two.kill(2)
    await expect.poll(async () => (await read('newest')).withoutLeader).toEqual([1])
    const one = await read({ after: both.after })
    const newest = await read('newest')
    expect([valuesOf(one), valuesOf(newest)]).toEqual([[], ['a0']])
    const search = new TopicSearch({
      client,
      topic: 'half',
      filter: compileFilter('a'),
      decode: new RecordDecoder(),
      maxFound: 9,
    })
    await search.run(new AbortController().signal)
    expect(search.state).toMatchObject({ totalRecords: 1, notes: [{ kind: 'without-leader', count: 1 }] })
    await two.start(2)
    await write('b')
    await expect.poll(async () => valuesOf(await read({ after: one.after })).toSorted()).toEqual(['b0', 'b1'])
    expect(valuesOf(await read({ before: newest.before })).toSorted()).toEqual(['a1', 'b1'])
  })
})
