import { expect, test } from 'vitest'
import { createTestCluster } from '../src/index.ts'

test('an unused offset expires only after its record, whichever broker has the partition', async () => {
  await using cluster = await createTestCluster({
    nodes: 3,
    properties: { 'offsets.retention.check.interval.ms': '500' },
  })
  const { admin } = cluster.client
  const partitions = [0, 1, 2]
  await admin.createTopic({ name: 'orders', partitions: 3, replicationFactor: 1, configs: { 'retention.ms': '-1' } })
  await cluster.send(
    'orders',
    partitions.flatMap((partition) => ['a', 'b'].map((value) => ({ partition, value }))),
  )
  await admin.groups.alterOffsets(
    'billing',
    partitions.map((partition) => ({ topic: 'orders', partition, offset: 1 })),
  )
  for (let day = 0; day < 9; day++) await cluster.advance('1d')
  expect(await admin.groups.offsets('billing')).toHaveLength(3)

  await admin.deleteRecordsOf(partitions.map((partition) => ({ topic: 'orders', partition, before: 2 })))
  await expect.poll(() => admin.groups.offsets('billing'), { timeout: 20_000 }).toEqual([])
})
