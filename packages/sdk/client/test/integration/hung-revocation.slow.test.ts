import { expect, test } from 'vitest'
import { createTestCluster } from '../../../../node/testing/src/index.ts'
import { QUICK_COORDINATORS } from '../../../../node/testing/test/quick-groups.ts'

const POLL = { timeout: 30_000 }

test.each([
  ['loses its partitions if its handlers outlast', true],
  ['loses no partition if its handlers end within', false],
])('a member of a cooperative classic group %s rebalanceTimeoutMs', async (_, hangs) => {
  const records = [0, 1].map((partition) => ({ partition, value: 'order' }))
  await using cluster = await createTestCluster({
    topics: { orders: { partitions: 2, records } },
    properties: QUICK_COORDINATORS,
  })
  const options = { group: 'billing', topics: ['orders'], heartbeatIntervalMs: 100, rebalanceTimeoutMs: 3_000 }
  const released = Promise.withResolvers<void>()
  const reasons: string[] = []
  let [calls, events] = [0, 0]
  const first = cluster.client.consumer({
    ...options,
    onRebalance: ({ reason }) => reasons.push(reason),
    onMembership: () => events++,
  })
  void first.run({ concurrency: 2 }, () => (calls++, hangs ? released.promise : undefined))
  await expect.poll(() => calls, POLL).toBe(2)
  const second = cluster.client.consumer({ ...options, protocol: 'classic' })
  void second.run(() => undefined)
  await expect.poll(() => second.assignment, POLL).toHaveLength(1)
  released.resolve()
  await expect.poll(() => events, POLL).toBeGreaterThan(events + 35)
  expect(reasons.filter((reason) => reason === 'fenced')).toHaveLength(hangs ? 1 : 0)
})
