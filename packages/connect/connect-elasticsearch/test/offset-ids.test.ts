// Tests the document IDs of keyless records when topics and indices are recreated.
import { type Properties, runSink, type SinkRun } from '@millrace/connect'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { elasticsearchSink } from '../src/index.ts'
import { FakeCluster } from './fake-cluster.ts'

let cluster: FakeCluster
beforeEach(async () => {
  cluster = await FakeCluster.start()
})
afterEach(() => cluster[Symbol.asyncDispose]())

const stored = (): readonly string[] =>
  Array.from(
    cluster.documents,
    ([documentKey, { document }]) => `${documentKey.split('/')[1]} ${(document as { text: string }).text}`,
  )
const put = (run: SinkRun, text: string): Promise<void> =>
  run.put([{ topic: 'events', value: { schema: null, value: { text } } }])

describe.each<{ index: string; settings: Properties }>([
  { index: 'logs-shop-events', settings: { 'data.stream.type': 'logs', 'data.stream.dataset': 'shop' } },
  { index: 'events', settings: { 'key.ignore': 'true' } },
])('$index', ({ index, settings }) => {
  const start = (id: string, more: Properties = {}): Promise<SinkRun> =>
    runSink(
      elasticsearchSink,
      { 'connection.url': cluster.url, ...settings, ...more },
      { topics: { events: { id, partitions: 1 } } },
    )

  /** Starts a task and stores one record at offset 0. */
  async function store(id: string, text: string): Promise<void> {
    await using run = await start(id)
    await put(run, text)
  }

  it('stores each record once when a topic is recreated', async () => {
    for (const id of ['first', 'first', 'second', 'second', 'third']) await store(id, `of ${id}`)
    expect(stored()).toEqual(['events+0+0 of first', 'events+0+0+second of second', 'events+0+0+third of third'])
  })

  it('stores a record once when it reuses an offset lost in a restore', async () => {
    await store('first', 'lost')
    const options = { topics: { events: { id: 'first', partitions: 1, restores: 1 } } }
    for (let task = 0; task < 2; task++) {
      await using run = await runSink(elasticsearchSink, { 'connection.url': cluster.url, ...settings }, options)
      await put(run, 'new')
    }
    expect(stored()).toEqual(['events+0+0 lost', 'events+0+0+restore1 new'])
  })

  it('stores the records from before and after an unclean election once', async () => {
    const record = (text: string, leaderEpoch: number) => ({
      topic: 'events',
      value: { schema: null, value: { text } },
      leaderEpoch,
    })
    for (const second of [record('lost', 1), { ...record('new', 2), reusesOffset: true }, record('new', 2)]) {
      await using run = await start('first')
      await run.put([record('kept', 1), second])
    }
    expect(stored()).toEqual(['events+0+0 kept', 'events+0+1 lost', 'events+0+1+epoch2 new'])
  })

  it('has each record of a migrated topic once, and keeps those that a failover has lost', async () => {
    await using before = await start('first')
    for (const text of ['a', 'b', 'lost']) await put(before, text)
    let endOffset = Number.POSITIVE_INFINITY
    const options = { topics: { events: { id: 'copy', partitions: 1 } }, origin: () => ({ id: 'first', endOffset }) }
    // The mirror topic is promoted while the first task runs. The second task replays the same records.
    for (let task = 0; task < 2; task++) {
      await using after = await runSink(elasticsearchSink, { 'connection.url': cluster.url, ...settings }, options)
      for (const text of ['a', 'b']) await put(after, text)
      endOffset = 2
      await put(after, 'new')
    }
    expect(stored()).toEqual(['events+0+0 a', 'events+0+1 b', 'events+0+2 lost', 'events+0+2+copy new'])
  })

  it('does not duplicate a record that an earlier release stored', async () => {
    cluster.documents.set(`${index}/events+0+0`, { version: 0, document: { text: 'old' } })
    await store('first', 'old')
    await store('second', 'new')
    expect(stored()).toEqual(['events+0+0 old', 'events+0+0+second new'])
  })

  it('keeps the ids when it is deleted while the task runs', async () => {
    await store('first', 'old')
    await using run = await start('second')
    await put(run, 'gone')
    cluster.deleteIndices()
    await put(run, 'kept')
    await store('second', 'again')
    expect(stored()).toEqual(['events+0+1+second kept', 'events+0+0+second again'])
  })

  it('is written by a user who may not change its mapping, with topic.id.check=false', async () => {
    cluster.intercept = (method) => (method === 'PUT' ? 403 : null)
    await using run = await start('first', { 'topic.id.check': 'false' })
    for (const text of ['a', 'b']) await put(run, text)
    expect(stored()).toEqual(['events+0+0 a', 'events+0+1 b'])
  })
})

/** Starts a task after a number of restores, and stores a record for each leader epoch, from offset 0. */
async function storeEpochs(restores: number, epochs: readonly number[]): Promise<void> {
  const topics = { events: { id: 'first', partitions: 1, restores } }
  const config = { 'connection.url': cluster.url, 'key.ignore': 'true' }
  await using run = await runSink(elasticsearchSink, config, { topics })
  const value = { schema: null, value: { text: 'a' } }
  await run.put(epochs.map((leaderEpoch) => ({ topic: 'events', value, leaderEpoch })))
}

it('keeps the ID of a record from before a restore in an index', async () => {
  await storeEpochs(0, [3])
  await storeEpochs(1, [3, 100_003])
  expect(stored()).toEqual(['events+0+0 a', 'events+0+1+restore1 a'])
})

it('keeps the IDs that version 0.2 has used in an index since a restore', async () => {
  cluster.mappings.set('events', { _meta: { topic_ids: { events: 'first' } } })
  cluster.documents.set('events/events+0+0', { version: 0, document: { text: 'a' } })
  await storeEpochs(1, [100_003, 100_003])
  await storeEpochs(2, [100_003, 200_003])
  expect(stored()).toEqual(['events+0+0 a', 'events+0+1 a', 'events+0+1+restore2 a'])
})

it('replaces the keyed document of a record that an unclean election has lost', async () => {
  for (const [key, offset, reusesOffset] of [
    ['a', 9, false],
    ['b', 1, true],
    ['a', 2, false],
  ] as const) {
    await using run = await runSink(elasticsearchSink, { 'connection.url': cluster.url })
    const value = { schema: null, value: { text: offset } }
    await run.put([{ topic: 'events', key: { schema: null, value: key }, value, offset, reusesOffset }])
  }
  expect(stored()).toEqual(['a 2', 'b 1'])
})

it('writes nothing if the topic ID cannot be stored', async () => {
  cluster.intercept = (method) => (method === 'PUT' ? 403 : null)
  const config = { 'connection.url': cluster.url, 'key.ignore': 'true' }
  await using run = await runSink(elasticsearchSink, config)
  await expect(put(run, 'a')).rejects.toThrow('update the index mapping')
  expect(stored()).toEqual([])
})
