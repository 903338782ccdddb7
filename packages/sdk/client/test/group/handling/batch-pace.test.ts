import { expect, it } from 'vitest'
import { FakeCluster } from '../../fake-cluster.ts'
import { ScriptedGroup } from '../scripted-group.ts'

const COUNT = 40

it.each([
  { recordMs: 0, options: {}, expected: [1, 16, 23] },
  { recordMs: 5_000, options: {}, expected: [1, 2, 1] },
  { recordMs: 2_000, options: { rebalanceTimeoutMs: 8_000 }, expected: [1, 1, 1] },
  { recordMs: 500, options: { maxBatchRecords: 15 }, expected: [15, 15, 10] },
])('a loop with $recordMs ms per record and $options gets batches of $expected', async (given) => {
  await using cluster = await FakeCluster.with('orders')
  for (let at = 0; at < COUNT; at++) cluster.write('orders', 0, `${at}`)
  ScriptedGroup.on(cluster)
  const consumer = cluster.client().consumer({ group: 'billing', topics: ['orders'], ...given.options })
  const sizes: number[] = []
  for await (const records of consumer.batches()) {
    if (sizes.push(records.length) === 3 || records.length === COUNT) break
    cluster.time.skip(given.recordMs * records.length)
  }
  expect(sizes).toEqual(given.expected)
})

it('gives a larger batch to a slow handler that has marked nothing', async () => {
  await using cluster = await FakeCluster.with('orders')
  cluster.topic('payments', 1)
  for (let at = 0; at < COUNT; at++) cluster.write('orders', 0, `${at}`)
  ScriptedGroup.on(cluster)
  const consumer = cluster.client().consumer({ group: 'billing', topics: ['orders', 'payments'] })
  const sizes: number[] = []
  await consumer.runBatches({ mark: 'manual' }, ({ records }) => {
    if (sizes.push(records.length) === 6 || records.length === COUNT) void consumer.close()
    else cluster.time.skip(100 * records.length)
  })
  expect(sizes).toEqual([1, 16, COUNT])
})
