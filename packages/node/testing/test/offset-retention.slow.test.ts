import { expect, test } from 'vitest'
import { createTestCluster } from '../src/index.ts'

test.each([
  [{}, 1],
  [{ 'offsets.retention.minutes': '10080' }, 0],
])('with %j, a group that was stopped for a month has %i offsets', async (properties, count) => {
  await using cluster = await createTestCluster({ properties, topics: { orders: { records: [{ value: 'a' }] } } })
  const { groups } = cluster.client.admin
  await groups.alterOffsets('billing', [{ topic: 'orders', partition: 0, offset: 0 }])
  for (let day = 0; day < 30; day++) await cluster.advance('1d')
  expect(await groups.offsets('billing')).toHaveLength(count)
})
