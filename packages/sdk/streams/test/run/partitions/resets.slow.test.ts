import { text } from '@millrace/client'
import { type App, count, streams } from '@millrace/streams'
import type { TestCluster } from '@millrace/testing'
import { expect, it } from 'vitest'
import { startCluster } from '../workers.ts'
import { collecting, each, expire, KEYS, placed, results, start } from './counting.ts'

it.each(['exactlyOnce', 'atLeastOnce'] as const)(
  'follows two resets of an added partition, with %s',
  async (guarantee) => {
    await using cluster = await startCluster({ topics: { events: { partitions: 2 }, out: {} } })
    const { admin } = cluster.client
    const runUntil = async (result: string): Promise<void> => {
      await using worker = await start(cluster, collecting(), { guarantee })
      await expect.poll(() => worker.tasks.map(({ state }) => state)).toEqual(['running', 'running'])
      await expect.poll(() => results(cluster)).toEqual(each(result))
    }
    await cluster.send('events', placed('a', 2))
    await runUntil('a')
    await admin.createPartitions('events', 3)
    await cluster.send('events', placed('b', 3))
    await runUntil('ab')
    // The first task commits for the added partition, but has nothing to process after either reset.
    for (const skipped of ['x', 'y']) {
      await cluster.send(
        'events',
        placed(skipped, 3).filter(({ partition }) => partition > 0),
      )
      for (const partition of [1, 2])
        await admin.groups.alterOffsets('app', [
          { topic: 'events', partition, offset: (await admin.offsets('events', partition)).latest },
        ])
      await runUntil('ab')
    }
    await cluster.send('events', placed('c', 3))
    await runUntil('abc')
  },
)

async function shown({ client }: TestCluster): Promise<number[]> {
  return (await client.admin.groups.offsets('app')).map(({ offset }) => offset)
}

function counting(isBroken: (key: unknown) => Promise<boolean>): App {
  const app = streams('app')
  app
    .stream('events', { value: text })
    .mapAsync(async (value, { key }) => ((await isBroken(key)) ? Promise.reject(new Error('broken')) : value))
    .aggregate('counts', { n: count() })
    .to('out')
  return app
}

it('shows the offset of the slowest task, and skips only the records before a later one', async () => {
  await using cluster = await startCluster({ topics: { events: { partitions: 2 }, out: {} } })
  const { 0: fast = [], 1: slow = [] } = Object.groupBy(placed('', 2), ({ partition }) => partition)
  const failure = Promise.withResolvers<boolean>()
  await using first = await start(
    cluster,
    counting(async (key) => slow.some((own) => own.key === key) && failure.promise),
  )
  await cluster.send(
    'events',
    [...slow, ...fast].map((record) => ({ ...record, partition: 0 })),
  )
  await cluster.records('out', { count: fast.length })
  failure.resolve(true)
  await expect(first.finished).rejects.toThrow('broken')
  expect(await shown(cluster)).toEqual([0, 0])

  await cluster.client.admin.groups.alterOffsets('app', [{ topic: 'events', partition: 0, offset: 1 }])
  await using second = await start(
    cluster,
    counting(async () => false),
  )
  await cluster.caughtUp('app')
  await second.close()
  expect(await results(cluster)).toEqual({ ...each({ n: 1 }), [`${slow[0]?.key}`]: undefined })
  expect(await shown(cluster)).toEqual([KEYS.length, 0])
})

it('follows a reset with a renamed step, after the old version has refused it', async () => {
  await using cluster = await startCluster({ topics: { events: { partitions: 2 }, out: {} } })
  const { admin } = cluster.client
  await cluster.send('events', placed('a', 2))
  await using first = await start(cluster, collecting())
  await cluster.records('out', { count: KEYS.length })
  await cluster.caughtUp('app')
  await expire(cluster, 'events', 2)
  await admin.createPartitions('events', 3)
  // Partition 0 has no records within the retention, so the reset does not move its offset.
  const recent = placed('b', 3).filter(({ partition }) => partition > 0)
  const having = (value: string) => Object.fromEntries(recent.map(({ key }) => [key, value]))
  await cluster.send('events', recent)
  await expect.poll(() => results(cluster)).toMatchObject(having('ab'))
  await first.close()
  const all = [0, 1, 2].map((partition) => ({ topic: 'events', partition }))
  const starts = await admin.partitionOffsets(all, 'earliest')
  await admin.groups.alterOffsets(
    'app',
    all.map((own) => ({ ...own, offset: starts[own.partition] ?? 0 })),
  )
  await expect(start(cluster, collecting()).then(({ finished }) => finished)).rejects.toThrow('counted twice')
  await using _ = await start(cluster, collecting('app', 'again'), { dropState: ['seen'] })
  await expect.poll(() => results(cluster)).toMatchObject(having('b'))
})

it('counts each row once after the topic of a table was recreated with fewer partitions, and has got more', async () => {
  await using cluster = await startCluster({ topics: { events: { partitions: 4 }, out: {} } })
  const { admin } = cluster.client
  const app = streams('app')
  app.table('events', { value: text }).groupBy(String).aggregate('per-city', { n: count() }).to('out')
  await cluster.send('events', placed('oslo', 4))
  await using first = await start(cluster, app)
  await expect.poll(() => results(cluster)).toEqual({ oslo: { n: KEYS.length } })
  await first.close()
  await admin.deleteTopics(['events'])
  await admin.createTopics([{ name: 'events', partitions: 2 }])
  await cluster.send('events', placed('rome', 2))
  await expect(start(cluster, app, { onOutOfRange: 'earliest' })).rejects.toMatchObject({
    fix: expect.stringContaining('Give it 4 partitions'),
  })
  await admin.createPartitions('events', 4)
  await using _ = await start(cluster, app, { onOutOfRange: 'earliest' })
  await expect.poll(() => results(cluster)).toEqual({ oslo: { n: 0 }, rome: { n: KEYS.length } })
})
