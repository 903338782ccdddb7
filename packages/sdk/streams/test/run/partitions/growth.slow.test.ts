import { setTimeout } from 'node:timers/promises'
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

it.each([true, false])('orders a backlog by timestamp across growth (has run before: %s)', async (hasRun) => {
  await using cluster = await startCluster({ topics })
  if (hasRun) await (await start(cluster, collecting())).close()
  await cluster.send('events', placed('a', 3))
  await cluster.client.admin.createPartitions('events', 8)
  await cluster.send('events', placed('b', 8))
  await cluster.send('events', placed('c', 3))
  await using _ = await start(cluster, collecting())
  await expect.poll(() => results(cluster)).toEqual(each('abc'))
})

it('writes the latest value of each key last, also on a path without state', async () => {
  await using cluster = await startCluster({ topics })
  const app = streams('app')
  app
    .stream('events', { value: text })
    .mapAsync((value) => setTimeout(value === 'a' ? 500 : 0, value))
    .to('out')
  await (await start(cluster, app)).close()
  await cluster.send('events', placed('a', 3))
  await cluster.client.admin.createPartitions('events', 8)
  await cluster.send('events', placed('b', 8))
  await using _ = await start(cluster, app)
  await cluster.records('out', { count: 2 * KEYS.length })
  expect(await results(cluster)).toEqual(each('b'))
})

it('continues if a second input grows while the worker adapts to the first', async () => {
  await using cluster = await startCluster({ topics: { web: { partitions: 2 }, shop: { partitions: 2 }, out: {} } })
  const { client } = cluster
  const app = streams('app')
  app.stream(['web', 'shop']).repartition('moved').aggregate('counts', { n: count() }).to('out')
  await using worker = await app.run({ client, stateDir: await stateFolder(), log: LOG })
  const describeTopics = client.admin.describeTopics.bind(client.admin)
  let growth: Promise<unknown> | undefined
  // The worker looks for its outputs after it has counted the partitions of its inputs.
  using _ = vi.spyOn(client.admin, 'describeTopics').mockImplementation(async (names, options) => {
    if (names.includes('out')) await (growth ??= client.admin.createPartitions('shop', 3))
    return describeTopics(names, options)
  })
  await client.admin.createPartitions('web', 3)
  await expect.poll(() => worker.tasks).toHaveLength(5)
  await growth
  await cluster.send('shop', placed('', 3))
  await expect.poll(() => results(cluster)).toEqual(each({ n: 1 }))
})

it('makes no record late that an open transaction hides for longer than the idle timeout', async () => {
  await using cluster = await startCluster({ topics })
  const app = streams('app', { idle: '300ms' })
  app
    .stream('events', { value: text })
    .window({ tumbling: '1m' })
    .aggregate('minutes', { n: count() }, { emit: 'onChange' })
    .to('out')
  const warnings: unknown[] = []
  await using _ = await start(cluster, app, { log: { ...LOG, warn: (__, message) => warnings.push(message) } })
  const timestamp = Date.UTC(2025, 0, 1)
  const hidden = placed('', 3, { timestamp }).filter(({ partition }) => partition === 1)
  const others = placed('', 3, { timestamp: timestamp + 61_000 }).filter(({ partition }) => partition !== 1)
  await using producer = cluster.client.producer({ transactionalId: 'slow' })
  await producer.transaction(async (open) => {
    await open.sendAll(hidden.map((record) => ({ ...record, topic: 'events' })))
    await cluster.send('events', others)
    await expect.poll(() => warnings).toContain('the task waits for the records that an open transaction hides')
  })
  await expect.poll(() => results(cluster)).toEqual(each(expect.objectContaining({ n: 1 })))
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

it('follows a reset only once, although one task starts later than the other', async () => {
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
    if (topic === 'events' && partition === 1) await setTimeout(1_000)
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
  await using _ = await start(cluster, app)
  await cluster.client.admin.createPartitions('events', 2)
  await cluster.send('events', placed('tea', 2))
  await expect.poll(() => results(cluster)).toEqual(each('3'))
})

it('counts each record once while a version that merges the input replaces one that does not', async () => {
  await using cluster = await startCluster({ topics })
  const version = (isOrdered: boolean): App => {
    const app = streams('app')
    const events = app.stream('events', { value: text })
    events.repartition('moved').aggregate('counts', { n: count() }).to('out')
    if (isOrdered) events.to('copies')
    return app
  }
  await using first = await start(cluster, version(false))
  await using second = await start(cluster, version(false))
  await cluster.send('events', placed('a', 3, { partitioner: 'crc32' }))
  await using _ = await start(cluster, version(true))
  await cluster.send('events', placed('b', 3, { partitioner: 'crc32' }))
  await first.close()
  await cluster.send('events', placed('c', 3, { partitioner: 'crc32' }))
  await expect.poll(() => results(cluster)).toEqual(each({ n: 3 }))
  await second.close()
  await cluster.caughtUp('app')
  expect(await cluster.records('out')).toHaveLength(3 * KEYS.length)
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
