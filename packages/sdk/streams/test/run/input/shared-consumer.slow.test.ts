import { expect, it } from 'vitest'
import { SharedConsumer } from '../../../src/run/input/shared-consumer.ts'
import { PROCESS } from '../../../src/run/process-world.ts'
import { Random } from '../../model/random.ts'
import { startCluster } from '../workers.ts'

it.each([1, 2, 3])('delivers each record once while queues overflow and records arrive (seed %i)', async (seed) => {
  await using cluster = await startCluster({ topics: { events: { partitions: 4 } } })
  const random = new Random(seed)
  const positions = [0, 1, 2, 3].map((partition) => ({ topic: 'events', partition, offset: 0 }))
  const shared = new SharedConsumer({ world: PROCESS, client: cluster.client }, positions, 4)
  const readers = positions.map(({ partition }) => ({ feed: shared.feed(partition), offsets: [] as number[] }))
  for (let written = 1; written <= 40; written++) {
    await cluster.send(
      'events',
      positions.map(({ partition }) => ({ partition, value: '' })),
    )
    const { feed, offsets } = random.pick(readers)
    while (offsets.length < written) offsets.push(...((await feed.next()) ?? []).map(({ offset }) => offset))
    expect(offsets).toEqual([...Array(written).keys()])
    for (const { batches } of shared['queues']) expect(batches.length).toBeLessThanOrEqual(1)
  }
  shared.feed(0).close()
})
