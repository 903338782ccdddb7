import { json, text } from '@millrace/client'
import { type App, count, streams } from '@millrace/streams'
import { expect, it, vi } from 'vitest'
import { abridge } from '../../../src/run/resume/offset-metadata.ts'
import { LOG } from '../application.ts'
import { startCluster, stateFolder } from '../workers.ts'
import { collecting, each, expire, KEYS, placed, results, start } from './counting.ts'

const topics = { events: { partitions: 3 }, out: {} }

it.each(['exactlyOnce', 'atLeastOnce'] as const)(
  'keeps its state when the input grows twice, with %s',
  async (guarantee) => {
    await using cluster = await startCluster({ topics })
    await using first = await start(cluster, collecting(), { guarantee })
    await cluster.send('events', placed('a', 3))
    await expect.poll(() => results(cluster)).toEqual(each('a'))
    await expire(cluster, 'events', 3)
    await cluster.client.admin.createPartitions('events', 8)
    await cluster.send('events', placed('b', 3))
    await cluster.send('events', placed('c', 8))
    await expect.poll(() => results(cluster)).toEqual(each('abc'))
    await using second = await start(cluster, collecting(), { guarantee })
    await cluster.client.admin.createPartitions('events', 10)
    await cluster.send('events', placed('d', 10))
    await first.close()
    await expect.poll(() => results(cluster)).toEqual(each('abcd'))
    for (const key of KEYS)
      await expect.poll(() => second.store('seen').get(key)).toEqual({ all: ['a', 'b', 'c', 'd'] })
    const offsets = async () =>
      (await cluster.client.admin.groups.offsets('app')).reduce((sum, { offset }) => sum + offset, 0)
    await expect.poll(offsets).toBe(4 * KEYS.length)
  },
)

it('takes the records of a key in its old partition first, whatever their timestamps', async () => {
  await using cluster = await startCluster({ topics })
  await cluster.send('events', placed('a', 3))
  await using first = await start(cluster, collecting())
  await expect.poll(() => results(cluster)).toEqual(each('a'))
  await first.close()
  await cluster.send('events', placed('b', 3))
  await cluster.client.admin.createPartitions('events', 8)
  await cluster.send('events', placed('c', 8, { timestamp: Date.now() - 60_000 }))
  await using _ = await start(cluster, collecting())
  await expect.poll(() => results(cluster)).toEqual(each('abc'))
})

it('a new application counts the records of a key together, on a topic that grew earlier', async () => {
  await using cluster = await startCluster({ topics })
  await cluster.send('events', placed('a', 3))
  await cluster.client.admin.createPartitions('events', 8)
  await cluster.send('events', placed('b', 8, { timestamp: Date.now() - 60_000 }))
  await using _ = await start(cluster, collecting())
  await expect.poll(() => results(cluster)).toEqual(each('ab'))
})

it.each(['directly', 'after keyBy'])('makes no record late in a window that is fed %s', async (way) => {
  await using cluster = await startCluster({ topics })
  const app = streams('app', { idle: '1h' })
  const events = app.stream('events', { value: text })
  ;(way === 'directly' ? events : events.keyBy((_, { key }) => `${key}`))
    .window({ tumbling: '1m' })
    .aggregate('minutes', { n: count() }, { emit: 'onChange' })
    .keyBy(({ key, start: from }) => `${key} ${from}`)
    .to('out')
  await using _ = await start(cluster, app)
  const timestamp = Date.UTC(2025, 0, 1)
  await cluster.send('events', placed('', 3, { timestamp }))
  await cluster.records('out', { count: KEYS.length })
  await cluster.client.admin.createPartitions('events', 8)
  // The old partitions are a minute further before the worker looks for new ones.
  await cluster.send('events', placed('', 8, { timestamp }))
  await cluster.send('events', placed('', 3, { timestamp: timestamp + 60_000 }))
  const results = await cluster.records('out', { count: 3 * KEYS.length, value: json<{ n: number }>() })
  expect(results.filter(({ value }) => value?.n === 2)).toHaveLength(KEYS.length)
})

it('closes windows by the records of all partitions, although most have no keys of a task', async () => {
  await using cluster = await startCluster({ topics })
  const app = streams('app', { idle: '1h' })
  app
    .stream('events', { value: json<number>(), at: (time) => time })
    .window({ tumbling: '1m' })
    .aggregate('minutes', { n: count() }, { emit: 'onClose' })
    .map(({ n }) => n)
    .to('out')
  await using _ = await start(cluster, app)
  await cluster.send('events', placed('1000', 3))
  await cluster.client.admin.createPartitions('events', 6)
  await cluster.send('events', placed('2000', 6))
  await cluster.send('events', placed('60000', 6))
  await expect.poll(() => results(cluster)).toEqual(each(2))
})

function pricing(table = 'prices'): App {
  const app = streams('app')
  const prices = app.table('prices', { value: text, name: table })
  app
    .stream('events', { value: text })
    .join('priced', prices, { kind: 'left' }, (event, price) => `${event}${price}`)
    .to('out')
  return app
}

it('joins while one side grows and then the other, and loads a renamed table from all partitions', async () => {
  await using cluster = await startCluster({ topics: { ...topics, prices: { partitions: 3 } } })
  await cluster.send('prices', placed('1', 3))
  await using first = await start(cluster, pricing())
  await cluster.client.admin.createPartitions('prices', 8)
  await cluster.send('prices', placed('2', 8))
  await cluster.send('events', placed('a', 3, { timestamp: Date.now() + 1 }))
  await expect.poll(() => results(cluster)).toEqual(each('a2'))
  await cluster.client.admin.createPartitions('events', 5)
  await cluster.send('events', placed('b', 5))
  await expect.poll(() => results(cluster)).toEqual(each('b2'))
  await first.close()
  await using _ = await start(cluster, pricing('renamed'), { dropState: ['prices'] })
  await cluster.send('events', placed('c', 5))
  await expect.poll(() => results(cluster)).toEqual(each('c2'))
})

it('follows the offsets that an operator sets after the input has grown', async () => {
  await using cluster = await startCluster({ topics })
  const { admin } = cluster.client
  const setOffsets = async (to: 'earliest' | 'latest'): Promise<void> => {
    const all = Array.from({ length: 8 }, (_, partition) => ({ topic: 'events', partition }))
    const offsets = await admin.partitionOffsets(all, to)
    await admin.groups.alterOffsets(
      'app',
      all.map((at) => ({ ...at, offset: offsets[at.partition] ?? 0 })),
    )
  }
  const runUntil = async (result: string, app: App, dropState: string[] = []): Promise<void> => {
    await using _ = await start(cluster, app, { dropState })
    await expect.poll(() => results(cluster)).toEqual(each(result))
  }
  await cluster.send('events', placed('a', 3))
  await runUntil('a', collecting())
  await admin.createPartitions('events', 8)
  await cluster.send('events', placed('b', 8))
  await runUntil('ab', collecting())
  await cluster.send('events', placed('c', 8))
  await setOffsets('latest')
  await cluster.send('events', placed('d', 8))
  await runUntil('abd', collecting())
  await setOffsets('earliest')
  await runUntil('abcd', collecting('app', 'again'), ['seen'])
})

it('follows a reset only once, although another task commits while this one starts', async () => {
  await using cluster = await startCluster({ topics: { events: { partitions: 2 }, out: {} } })
  const { client } = cluster
  const app = streams('app')
  app.table('events', { value: text }).to('out')
  const runUntil = async (value: string): Promise<void> => {
    await using _ = await app.run({ client, stateDir: await stateFolder(), log: LOG })
    await cluster.send('events', placed(JSON.stringify(value), value === 'a' ? 2 : 3))
    await expect.poll(() => results(cluster)).toEqual(each(value))
  }
  await runUntil('a')
  await client.admin.createPartitions('events', 3)
  await runUntil('b')
  await client.admin.groups.alterOffsets(
    'app',
    [0, 1, 2].map((partition) => ({ topic: 'events', partition, offset: 0 })),
  )
  const offsets = client.admin.offsets.bind(client.admin)
  vi.spyOn(client.admin, 'offsets').mockImplementation(async (topic, partition) => {
    if (topic === 'events' && partition === 1)
      await vi.waitUntil(async () => Object.values(await results(cluster)).includes('c'), { timeout: 30_000 })
    return offsets(topic, partition)
  })
  await runUntil('c')
  vi.restoreAllMocks()
  const { length } = await cluster.records('out')
  await runUntil('d')
  expect(await cluster.records('out')).toHaveLength(length + KEYS.length)
})

it('resumes from the backups of commits that had no room for the offsets of all partitions', async () => {
  await using cluster = await startCluster({ topics })
  const { admin } = cluster.client
  await cluster.send('events', placed('a', 3))
  await using first = await start(cluster, collecting())
  await expect.poll(() => results(cluster)).toEqual(each('a'))
  await admin.createPartitions('events', 5)
  await cluster.send('events', placed('b', 5))
  await expect.poll(() => results(cluster)).toEqual(each('ab'))
  await first.close()
  const abridgeCommits = async () => {
    const commits = (await admin.groups.offsets('app')).filter(({ partition }) => partition < 3)
    await admin.groups.alterOffsets('app', commits.map(abridge))
  }
  await abridgeCommits()
  await cluster.send('events', placed('c', 5))
  await using second = await start(cluster, collecting())
  await expect.poll(() => results(cluster)).toEqual(each('abc'))
  await second.close()

  await abridgeCommits()
  await admin.alterTopicConfigs('app-topology-offsets', { 'cleanup.policy': 'compact,delete' })
  await expire(cluster, 'app-topology-offsets', 1)
  const failed = start(cluster, collecting()).then(({ finished }) => finished)
  await expect(failed).rejects.toThrow('has lost the offsets')
  const partitions = [0, 1, 2, 3, 4].map((partition) => ({ topic: 'events', partition }))
  const ends = await admin.partitionOffsets(partitions, 'latest')
  await admin.groups.alterOffsets(
    'app',
    partitions.map((own) => ({ ...own, offset: ends[own.partition] ?? 0 })),
  )
  await cluster.send('events', placed('d', 5))
  await using _ = await start(cluster, collecting())
  await expect.poll(() => results(cluster)).toEqual(each('abcd'))
})

it('gives a step the partition count of its own input, although its task reads others', async () => {
  await using cluster = await startCluster({ topics: { events: {}, notes: { partitions: 2 }, out: {} } })
  const app = streams('app')
  const counts = app.stream('events').aggregate('counts', { n: count() }).changes()
  app
    .stream('notes')
    .map(() => ({ n: 0 }))
    .merge(counts)
    .to('out')
  await using _ = await start(cluster, app)
  await cluster.send('events', placed('', 1))
  await expect.poll(() => results(cluster)).toEqual(each({ n: 1 }))
  await cluster.client.admin.createPartitions('events', 2)
  await cluster.client.admin.createPartitions('notes', 4)
  await cluster.send('events', placed('', 2))
  await expect.poll(() => results(cluster)).toEqual(each({ n: 2 }))
  await cluster.send('notes', placed('', 4))
  await expect.poll(() => results(cluster)).toEqual(each({ n: 0 }))
})

it('needs no equal partition counts for topics that look up a global table', async () => {
  await using cluster = await startCluster({
    topics: { events: {}, others: {}, prices: { records: [{ key: 'tea', value: '3' }] }, out: {} },
  })
  const app = streams('app')
  app
    .stream(['events', 'others'], { value: text })
    .join('priced', app.globalTable('prices', { value: text }), { key: (item) => item }, (_, price) => price)
    .to('out')
  await using worker = await start(cluster, app)
  await cluster.client.admin.createPartitions('events', 2)
  await cluster.send('events', placed('tea', 2))
  await expect.poll(() => results(cluster)).toEqual(each('3'))
  expect(worker.tasks).toHaveLength(2)
})

it('waits for the workers of a version that reads the input without looking at its keys', async () => {
  await using cluster = await startCluster({ topics })
  const stateless = streams('app')
  stateless
    .stream('events')
    .filter(() => false)
    .to('out')
  await using earlier = await start(cluster, stateless)
  await using replaced = await start(cluster, stateless)
  await expect.poll(() => replaced.tasks[0]?.state).toBe('running')
  await using worker = await start(cluster, collecting())
  await replaced.close()
  await expect.poll(() => worker.tasks[0]?.state).toBe('running')
  await cluster.client.admin.createPartitions('events', 8)
  await cluster.send('events', placed('b', 8))
  await expect.poll(() => worker.tasks[0]?.error?.message).toContain('waits until all workers')
  await earlier.close()
  await expect.poll(() => worker.tasks.map(({ state }) => state)).toEqual(['running', 'running', 'running'])
})

it('continues after a restart if its topology was deleted', async () => {
  await using cluster = await startCluster({ topics })
  const reasons: unknown[] = []
  await cluster.send('events', placed('a', 3))
  await using first = await start(cluster, collecting(), {
    log: { ...LOG, warn: ({ reason }) => reasons.push(reason) },
  })
  await expect.poll(() => results(cluster)).toEqual(each('a'))
  await cluster.client.admin.deleteTopics(['app-topology'])
  await cluster.client.admin.createPartitions('events', 8)
  await cluster.send('events', placed('b', 8))
  await expect.poll(() => reasons.join()).toContain('app-topology is missing')
  await first.close()
  await using _ = await start(cluster, collecting())
  await expect.poll(() => results(cluster)).toEqual(each('ab'))
})
