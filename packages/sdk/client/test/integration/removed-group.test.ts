import { expect, test, vi } from 'vitest'
import { createTestCluster, text } from '../../../../node/testing/src/index.ts'
import { QUICK_COORDINATORS, quickClient } from '../../../../node/testing/test/quick-groups.ts'

test.each(['classic', 'consumer'] as const)(
  'a running consumer (protocol %s) joins again after its group was deleted',
  async (protocol) => {
    await using cluster = await createTestCluster({
      topics: { orders: { partitions: 1 } },
      properties: QUICK_COORDINATORS,
    })
    await using client = quickClient(cluster.connection)
    const { groups } = cluster.client.admin
    const seen: (string | null)[] = []
    let losses = 0
    const consumer = client.consumer({
      group: 'g',
      topics: ['orders'],
      protocol,
      value: text,
      commitIntervalMs: 50,
      onRebalance: ({ reason }) => void (losses += reason === 'fenced' ? 1 : 0),
    })
    const running = consumer.run(({ value }) => void seen.push(value))
    await cluster.send('orders', [{ value: 'before' }])
    await expect.poll(async () => (await groups.offsets('g'))[0]?.offset).toBe(1)
    // The consumer may join again between the two calls.
    await vi.waitFor(async () => {
      await groups.removeMembers('g')
      await groups.delete('g')
    }, 10_000)
    await expect.poll(() => losses).toBeGreaterThan(0)
    await cluster.send('orders', [{ value: 'after' }])
    await expect.poll(() => seen.at(-1)).toBe('after')
    await consumer.close()
    await running
  },
)
