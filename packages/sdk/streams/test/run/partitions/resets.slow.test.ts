import { expect, it } from 'vitest'
import { startCluster } from '../workers.ts'
import { collecting, each, placed, results, start } from './counting.ts'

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
