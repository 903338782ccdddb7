import { effectOfAddedPartitions, streams } from '@millrace/streams'
import type { TestCluster } from '@millrace/testing'
import { expect, it } from 'vitest'
import { startCluster } from '../workers.ts'
import { collecting, each, KEYS, placed, results, start } from './counting.ts'

const topics = { events: { partitions: 3 }, out: {} }

async function obstacle(cluster: TestCluster, topic = 'events'): Promise<unknown> {
  return effectOfAddedPartitions((await cluster.records('app-topology')).at(-1)?.value ?? '', topic)?.obstacle
}

it.each([
  ['crc32', 'a stray key'],
  ['fnv1a', 'growth'],
] as const)(
  'with %s declared, %s stops the worker, which continues without the declaration',
  async (partitioner, cause) => {
    await using cluster = await startCluster({ topics })
    await using first = await start(cluster, collecting('app', 'seen', { partitioner }))
    await cluster.send('events', placed('a', 3, { partitioner }))
    await expect.poll(() => results(cluster)).toEqual(each('a'))
    expect((await first.metrics()).tasks.map(({ inputs }) => inputs.length)).toEqual([1, 1, 1])
    for (const key of KEYS) await expect.poll(() => first.store('seen').get(key)).toEqual({ all: ['a'] })
    expect(await obstacle(cluster)).toContain('first deploy a version without the option partitioner')

    if (cause === 'growth') await cluster.client.admin.createPartitions('events', 8)
    await cluster.send('events', cause === 'growth' ? placed('b', 8, { partitioner }) : placed('b', 3))
    await cluster.send('events', placed('c', 3, { partitioner }))
    await expect(first.finished).rejects.toMatchObject({
      fix: expect.stringContaining('Remove the option partitioner'),
    })
    expect(await results(cluster)).toEqual(each(expect.stringMatching(cause === 'growth' ? /^a$/ : /^a/)))
    await using _ = await start(cluster, collecting())
    await cluster.caughtUp('app')
    // A task that reads its own partition cannot know of a stray key in another, so it may have gone ahead.
    const sorted = Object.values(await results(cluster)).map((all: string) =>
      cause === 'growth' ? all : all.split('').sort().join(''),
    )
    expect(sorted).toEqual(KEYS.map(() => 'abc'))
    expect([await obstacle(cluster), await obstacle(cluster, 'out')]).toEqual([null, undefined])
  },
)

it('a declaration that comes too late leaves the state where it is', async () => {
  await using cluster = await startCluster({ topics })
  for (const [value, declared] of [
    ['a', {}],
    ['b', { partitioner: 'crc32' }],
    ['c', { partitioner: 'custom' }],
  ] as const) {
    await cluster.send('events', placed(value, 3, { partitioner: 'crc32' }))
    await using _ = await start(cluster, collecting('app', 'seen', declared))
    await cluster.caughtUp('app')
  }
  expect(await results(cluster)).toEqual(each('abc'))
})

it('keeps state per partition for a custom partitioner, and advises a way to grow', async () => {
  await using cluster = await startCluster({ topics })
  const inPartition = (value: string, partition: number) => placed(value, 1).map((own) => ({ ...own, partition }))
  await cluster.send('events', inPartition('a', 2))
  await using first = await start(cluster, collecting('app', 'seen', { partitioner: 'custom' }))
  await expect.poll(() => results(cluster)).toEqual(each('a'))
  await cluster.send('events', inPartition('b', 1))
  await expect.poll(() => results(cluster)).toEqual(each('b'))
  expect(await obstacle(cluster)).toContain('an application of another name')
  await cluster.client.admin.createPartitions('events', 4)
  await cluster.send('events', inPartition('c', 0))
  await expect(first.finished).rejects.toThrow('tasks for 3 of the 4 partitions of events')
  await expect(start(cluster, collecting())).rejects.toThrow('No hash of its keys explains')
  await using _ = await start(cluster, collecting('renamed'))
  await expect.poll(() => results(cluster)).toEqual(each('abc'))
})

it('joins inputs per partition only if all of them say so', async () => {
  await using cluster = await startCluster({ topics: { ...topics, prices: { partitions: 3 } } })
  const joining = (table: { partitioner?: 'custom' }) => {
    const app = streams('app')
    app
      .stream('events', { partitioner: 'custom' })
      .join('priced', app.table('prices', table), {}, () => 1)
      .to('out')
    return app
  }
  expect(await joining({}).check(cluster.connection)).toMatchObject({
    refusals: [{ fix: 'Declare it for all of them, or for none.' }],
  })
  await cluster.send('prices', placed('', 1))
  await cluster.send('events', placed('', 1))
  await using _ = await start(cluster, joining({ partitioner: 'custom' }))
  await expect.poll(() => results(cluster)).toEqual(each(1))
})

it('rejects a partitioner that it does not know', () => {
  expect(() => streams('app').stream('events', { partitioner: 'md5' as never })).toThrow('must be murmur2, crc32')
})
