import { streams } from '@millrace/streams'
import { expect, it } from 'vitest'
import { startCluster, startWorker, stateFolder } from '../workers.ts'

it('a running task reads the new partition of the smaller of its inputs', async () => {
  await using cluster = await startCluster({ topics: { orders: { partitions: 2 }, refunds: {} }, timeoutMs: 60_000 })
  const app = streams('payments')
  app.stream(['orders', 'refunds']).to('out')
  await using worker = await startWorker(cluster, app, { stateDir: await stateFolder() })
  await expect.poll(() => worker.tasks.map(({ state }) => state)).toEqual(['running', 'running'])
  await cluster.client.admin.createPartitions('refunds', 2)
  await cluster.client.producer().send({ topic: 'refunds', partition: 1, value: 'tea' })
  await worker['watch'].look()
  expect(await cluster.records('out', { count: 1 })).toMatchObject([{ value: 'tea' }])
})
