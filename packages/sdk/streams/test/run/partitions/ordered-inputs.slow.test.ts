import { setTimeout } from 'node:timers/promises'
import { text } from '@millrace/client'
import { schemaRegistry } from '@millrace/registry'
import { type App, collect, count, streams } from '@millrace/streams'
import type { TestCluster } from '@millrace/testing'
import { expect, it } from 'vitest'
import { storedVersion } from '../../../src/run/versions/stored-topology.ts'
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

async function isScattered({ client }: TestCluster): Promise<boolean> {
  return (await storedVersion(client, 'app'))?.description.placements?.['events']?.isScattered === true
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
  expect(await isScattered(cluster)).toBe(false)
  await admin.groups.alterOffsets('app', all)
  await using _ = await start(cluster, collecting('keyBy', 'again'), { dropState: ['seen'] })
  expect(await isScattered(cluster)).toBe(true)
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

it('reads an input once if its producers only differ in their partitioners', async () => {
  await using cluster = await startCluster({ topics })
  await cluster.send('events', [...placed('a', 3), ...placed('a', 3, { partitioner: 'crc32' })])
  await using _ = await start(cluster, collecting())
  await expect.poll(() => results(cluster)).toEqual(each('aa'))
  expect(await isScattered(cluster)).toBe(false)
})

it('reads a grown input once if it has no keys', async () => {
  await using cluster = await startCluster({ topics })
  await cluster.send('events', [{ value: 'a' }])
  await (await start(cluster, collecting())).close()
  await cluster.client.admin.createPartitions('events', 4)
  await using _ = await start(cluster, collecting())
  expect(await isScattered(cluster)).toBe(false)
})

it('reads a grown input once if the order of its records does not matter', async () => {
  await using cluster = await startCluster({ topics })
  const app = streams('app')
  app.stream('events').repartition('moved').aggregate('counts', { n: count() }).to('out')
  await using _ = await start(cluster, app)
  await grow(cluster, [3, 8], 'ab')
  await expect.poll(() => results(cluster)).toEqual(each({ n: 2 }))
  expect(await isScattered(cluster)).toBe(false)
})

it('keeps no state by registry keys that are divided by their bytes, unless they are repartitioned', async () => {
  await using cluster = await startCluster({ topics, registry: true })
  const key = schemaRegistry({ url: cluster.registry }).avro<string>({ schema: { type: 'string' } })
  const version = (counts?: 'directly' | 'repartitioned'): App => {
    const app = streams('app')
    const events = app.stream('events', { key, value: text })
    events.repartition('moved').toTable('last')
    if (counts) (counts === 'directly' ? events : events.repartition('own')).aggregate('counts', { n: count() })
    return app
  }
  await (await start(cluster, version())).close()
  await cluster.client.admin.createPartitions('events', 4)
  await (await start(cluster, version())).close()
  await expect(start(cluster, version('directly'))).rejects.toThrow('by the bytes of its keys')
  await cluster.send(
    'events',
    KEYS.map((id) => ({ key: id, value: '' })),
    { key },
  )
  await using worker = await start(cluster, version('repartitioned'))
  for (const id of KEYS) await expect.poll(() => worker.store('counts').get(id)).toEqual({ n: 1 })
})
