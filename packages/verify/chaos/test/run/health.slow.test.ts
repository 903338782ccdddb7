import { createTestCluster } from '@millrace/testing'
import { expect, test } from 'vitest'
import { Health } from '../../src/run/health.ts'

test.each([
  { promotes: false, inSync: 2 },
  { promotes: true, inSync: 3 },
])('a demoted broker that keeps up does not fail a run: %j', async ({ promotes, inSync }) => {
  await using cluster = await createTestCluster({ nodes: 3 })
  const { admin } = cluster.client
  const isr = async (): Promise<unknown> => (await admin.describeTopic('orders')).partitions[0]?.isr
  await admin.createTopic({ name: 'orders', assignments: [[1, 2, 3]] })
  await admin.health.demote([3])
  await expect.poll(isr, { timeout: 30_000 }).toHaveLength(2)
  await using health = new Health({ bootstrap: cluster.bootstrap, brokers: 3, prefix: '', promotes })
  expect(await health.waitUntilHealthy(AbortSignal.timeout(30_000))).toBeNull()
  expect(await isr()).toHaveLength(inSync)
})
