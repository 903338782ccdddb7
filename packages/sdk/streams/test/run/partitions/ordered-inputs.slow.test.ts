import { setTimeout } from 'node:timers/promises'
import { text } from '@millrace/client'
import { type App, collect, count, type Partitioner, streams } from '@millrace/streams'
import type { TestCluster } from '@millrace/testing'
import { expect, it } from 'vitest'
import { LOG } from '../application.ts'
import { startCluster } from '../workers.ts'
import { each, KEYS, placed, results, start } from './counting.ts'

const topics = { events: { partitions: 3 }, out: {} }

function collecting(via: 'keyBy' | 'repartition' = 'keyBy', step = 'seen'): App {
  const app = streams('app')
  const events = app.stream('events', { value: text })
  ;(via === 'keyBy' ? events.keyBy((_, { key }) => `${key}`) : events.repartition('moved'))
    .aggregate(step, { all: collect((value: string) => value) })
    .map(({ all }) => all.join(''))
    .to('out')
  return app
}

async function grow(cluster: TestCluster, [from, to]: [number, number], [before, after]: string): Promise<void> {
  await cluster.client.admin.createPartitions('events', to)
  await cluster.send('events', placed(`${before}`, from))
  await cluster.send('events', placed(`${after}`, to))
}

it.each([
  ['keyBy', 'exactlyOnce'],
  ['repartition', 'atLeastOnce'],
] as const)('keeps the order of a key through %s while the input grows, with %s', async (via, guarantee) => {
  await using cluster = await startCluster({ topics })
  await using _ = await start(cluster, collecting(via), { guarantee })
  await using __ = await start(cluster, collecting(via), { guarantee })
  await cluster.send('events', placed('a', 3, { partitioner: 'crc32' }))
  await expect.poll(() => results(cluster)).toEqual(each('a'))
  await grow(cluster, [3, 8], 'bc')
  await expect.poll(() => results(cluster)).toEqual(each('abc'))
  await grow(cluster, [8, 10], 'de')
  await expect.poll(() => results(cluster)).toEqual(each('abcde'))
})

it.each([true, false])('keeps the order of a backlog across growth (has run before: %s)', async (hasRun) => {
  await using cluster = await startCluster({ topics })
  if (hasRun) await (await start(cluster, collecting())).close()
  await grow(cluster, [3, 8], 'ab')
  await using _ = await start(cluster, collecting())
  await expect.poll(() => results(cluster)).toEqual(each('ab'))
})

it('keeps the order when it reprocesses records from before a growth that it has not seen', async () => {
  await using cluster = await startCluster({ topics })
  const { admin } = cluster.client
  await grow(cluster, [3, 5], 'ab')
  const all = [0, 1, 2, 3, 4].map((partition) => ({ topic: 'events', partition, offset: 0 }))
  const ends = await admin.partitionOffsets(
    all.map(({ topic, partition }) => ({ topic, partition })),
    'latest',
  )
  await admin.groups.alterOffsets(
    'app',
    all.map((own) => ({ ...own, offset: ends[own.partition] ?? 0 })),
  )
  await (await start(cluster, collecting())).close()
  await admin.groups.alterOffsets('app', all)
  await using _ = await start(cluster, collecting('keyBy', 'again'), { dropState: ['seen'] })
  await expect.poll(() => results(cluster)).toEqual(each('ab'))
})

it.each(['murmur2', 'crc32'] as const)(
  'makes no record late if one task lags at the growth, with %s',
  async (partitioner) => {
    await using cluster = await startCluster({ topics: { events: { partitions: 2 }, out: {} } })
    const at = (minute: number, partitions: number) =>
      placed(`${minute}`, partitions, { partitioner, timestamp: Date.UTC(2025, 0, 1, 0, minute) })
    // If another hash gave these keys to task 0, its watermark would let the other tasks close their window.
    const slow = placed('', partitioner === 'murmur2' ? 3 : 2).filter(({ partition }) => partition === 0)
    const app = streams('app', { idle: '1h' })
    app
      .stream('events', { value: text })
      .mapAsync((minute, { key }) =>
        setTimeout(minute === '1' && slow.some((own) => own.key === key) ? 2_500 : 0, minute),
      )
      .keyBy((_, { key }) => `${key}`)
      .window({ tumbling: '1m' })
      .aggregate('minutes', { all: collect((value: string) => value) }, { emit: 'onChange' })
      .to('out')
    const processed = [...at(0, 2), ...at(10, 2).filter(({ partition }) => partition === 0)]
    await cluster.send('events', processed)
    await using first = await start(cluster, app)
    await cluster.records('out', { count: processed.length })
    await first.close()
    await cluster.send(
      'events',
      at(1, 2).filter(({ partition }) => partition === 1),
    )
    await cluster.client.admin.createPartitions('events', 3)
    await cluster.send('events', at(11, 3))
    await using _ = await start(cluster, app)
    await expect.poll(() => cluster.records('out')).toHaveLength(3 * KEYS.length)
  },
)

it('keeps the order of a key whose producers differ in their partitioners', async () => {
  await using cluster = await startCluster({ topics })
  await cluster.send('events', [...placed('a', 3), ...placed('b', 3, { partitioner: 'crc32' })])
  await using _ = await start(cluster, collecting())
  await expect.poll(() => results(cluster)).toEqual(each('ab'))
})

it('gives each added partition a task if the order of the records does not matter', async () => {
  await using cluster = await startCluster({ topics })
  const app = streams('app')
  app.stream('events').repartition('moved').aggregate('counts', { n: count() }).to('out')
  await using worker = await start(cluster, app)
  await grow(cluster, [3, 8], 'ab')
  await expect.poll(() => results(cluster)).toEqual(each({ n: 2 }))
  expect(worker.tasks).toHaveLength(8 + 3)
})

it.each(['repartitioned', 'directly'] as const)(
  'adds a step by keys of a custom format %s to tasks that divide them by their bytes',
  async (way) => {
    await using cluster = await startCluster({ topics })
    const key = { ...text }
    const version = (counts?: typeof way): App => {
      const app = streams('app')
      const events = app.stream('events', { key, value: text })
      events.repartition('moved').toTable('last')
      if (counts) (counts === 'directly' ? events : events.repartition('own')).aggregate('counts', { n: count() })
      return app
    }
    const send = () =>
      cluster.send(
        'events',
        KEYS.map((id) => ({ key: id, value: '' })),
        { key },
      )
    await using first = await start(cluster, version())
    await send()
    await cluster.caughtUp('app')
    await expect(start(cluster, version('directly'))).rejects.toMatchObject({
      fix: 'Stop all workers, and then start this version.',
    })
    await first.close()
    await send()
    await using worker = await start(cluster, version(way))
    for (const id of KEYS) await expect.poll(() => worker.store('counts').get(id)).toEqual({ n: 1 })
  },
)

it.each([
  ['custom', 'crc32'],
  ['murmur2', 'murmur2'],
] as const)('declares %s only once the tasks are at the same offsets', async (partitioner, producers) => {
  await using cluster = await startCluster({ topics })
  const failure = Promise.withResolvers<never>()
  // The task of the stuck key may not have begun to wait when the promise rejects.
  failure.promise.catch(() => undefined)
  const version = (declared: { partitioner?: Partitioner }, stuck = ''): App => {
    const app = streams('app')
    const events = app.stream('events', { value: text, ...declared })
    events.mapAsync(async (value, { key }) => (key === stuck ? failure.promise : value)).to('out')
    return app
  }
  await cluster.send('events', placed('a', 3, { partitioner: producers }))
  await using first = await start(cluster, version({}, 'key-0'))
  await cluster.records('out', { count: 1 })
  failure.reject(new Error('broken'))
  await expect(first.finished).rejects.toThrow('broken')
  const warnings: unknown[] = []
  const log = { ...LOG, warn: (_: unknown, message: unknown) => warnings.push(message) }
  await using second = await start(cluster, version({ partitioner }), { log })
  expect(warnings.join()).toContain('these are at different offsets')
  await cluster.caughtUp('app')
  await second.close()

  await cluster.client.admin.createPartitions('events', 5)
  await cluster.send('events', placed('b', 5))
  await using third = await start(cluster, version({ partitioner: 'custom' }))
  await cluster.caughtUp('app')
  expect(third.tasks).toHaveLength(5)
  expect(await cluster.records('out')).toHaveLength(2 * KEYS.length)
})

it.each([
  ['is new', 1],
  ['has keyed state too', 1],
  ['has run before', 1],
  ['is still running', 1],
  ['declares its partitioner', 3],
] as const)('keeps the order of a partition through keyBy if the application %s', async (way, tasks) => {
  await using cluster = await startCluster({ topics })
  const version = (isOrdered: boolean): App => {
    const app = streams('app')
    const events = app.stream('events', { value: text, ...(tasks > 1 && { partitioner: 'custom' }) })
    if (way === 'has keyed state too') events.toTable('latest')
    const all = events.keyBy(() => 'all')
    all.aggregate('counts', { n: count() })
    if (isOrdered) all.aggregate('seen', { all: collect((value: string) => value) }).to('out')
    return app
  }
  await using first = way.includes('run') ? await start(cluster, version(false)) : null
  if (first !== null) await cluster.send('events', placed('', 3)).then(() => cluster.caughtUp('app'))
  if (way === 'has run before') await first?.close()
  await using worker = await start(cluster, version(true))
  await first?.close()
  const tasksOf = (prefix: string): number => worker.tasks.filter(({ id }) => id.startsWith(prefix)).length
  await expect.poll(() => ['events', 'app-seen'].map(tasksOf)).toEqual([tasks, 3])
  await cluster.send(
    'events',
    KEYS.map((key) => ({ key, value: key, partition: 1 })),
  )
  await expect.poll(() => results(cluster)).toEqual({ all: { all: KEYS } })
  await expect.poll(() => worker.store('counts').get('all')).toEqual({ n: (first ? 2 : 1) * KEYS.length })
  await cluster.client.admin.createPartitions('events', 4)
  await cluster.send('events', [
    { key: 'late', value: 'late', partition: 3 },
    { key: 'next', value: 'next', partition: 0 },
  ])
  await expect
    .poll(async () => Object(await results(cluster)).all.all.toSorted())
    .toEqual([...KEYS, 'late', 'next'].toSorted())
})

it.each(['murmur2', 'crc32'] as const)(
  'adds keyBy to divided state only if that keeps the order of a partition (producers: %s)',
  async (partitioner) => {
    await using cluster = await startCluster({ topics })
    const version = (way?: 'keyBy' | 'repartition', name = 'app'): App => {
      const app = streams(name)
      const events = app.stream('events', { value: text })
      events.aggregate('counts', { n: count() })
      if (way) (way === 'keyBy' ? events : events.repartition('moved')).keyBy(() => 'all').to(`${name}-out`, text)
      return app
    }
    const records = placed('', 3, { partitioner }).map((record) => ({ ...record, value: record.key }))
    const [first, second] = [0, 1].map((at) => records.filter(({ partition }) => partition === at))
    const expectOrder = async (name: string, written = first ?? []): Promise<void> => {
      const found = async () => (await cluster.records(`${name}-out`)).map(({ value }) => value).slice(-written.length)
      await expect.poll(found).toEqual(written.map(({ value }) => value))
    }
    await cluster.send('events', first ?? [])
    await using old = await start(cluster, version())
    await cluster.caughtUp('app')
    await old.close()
    if (partitioner === 'murmur2') {
      await using worker = await start(cluster, version('keyBy'))
      await cluster.send('events', second ?? [])
      await expectOrder('app', second)
      await worker.close()
      // A stray key does not keep a version from starting again.
      await cluster.send('events', placed('', 1))
      return (await start(cluster, version('keyBy'))).close()
    }
    await expect(start(cluster, version('keyBy'))).rejects.toThrow('keyBy would lose the order of a partition')
    await using byKey = await start(cluster, version('repartition'))
    await cluster.send('events', first ?? [])
    await cluster.records('app-out', { count: first?.length ?? 0 })
    await byKey.close()
    await using _ = await start(cluster, version('keyBy', 'renamed'))
    await expectOrder('renamed')
  },
)

it('gives each partition a task again once the partitioner is declared', async () => {
  await using cluster = await startCluster({ topics })
  for (const [declared, tasks] of [
    [{}, 1],
    [{ partitioner: 'murmur2' }, 3],
    [{}, 1],
  ] as const) {
    const app = streams('app')
    app
      .stream('events', { value: text, ...declared })
      .keyBy(String)
      .to('out')
    await cluster.send('events', placed('', 3))
    await using worker = await start(cluster, app)
    await cluster.caughtUp('app')
    expect(worker.tasks).toHaveLength(tasks)
  }
  expect(await cluster.records('out')).toHaveLength(3 * KEYS.length)
})

it('a ttl after keyBy does not expire a key because one partition of a backlog is read first', async () => {
  await using cluster = await startCluster({ topics })
  const app = streams('app')
  app
    .stream('events')
    .keyBy(() => 'all')
    .aggregate('counts', { n: count() }, { ttl: '90s' })
    .to('out')
  const minutes = Array.from({ length: 30 }, (_, at) => ({ timestamp: Date.now() - (30 - at) * 60_000 }))
  await cluster.send(
    'events',
    minutes.map((own, at) => ({ ...own, value: '', partition: at % 3 })),
  )
  await using _ = await start(cluster, app)
  await expect.poll(() => results(cluster)).toEqual({ all: { n: 30 } })
})

it('keeps the tasks of an input before keyBy if it is joined with a repartition topic of a fixed size', async () => {
  await using cluster = await startCluster({ topics: { ...topics, others: { partitions: 3 } } })
  const app = streams('app')
  const events = app.stream('events', { value: text })
  const others = app.stream('others', { value: text }).repartition('moved', { partitions: 3 })
  events.merge(others).aggregate('counts', { n: count() }).to('out')
  events.keyBy((value) => value).toTable('last')
  await using _ = await start(cluster, app)
  await cluster.send('events', placed('a', 3))
  await expect.poll(() => results(cluster)).toEqual(each({ n: 1 }))
})
