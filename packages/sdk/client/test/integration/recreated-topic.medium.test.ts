import { expect, test } from 'vitest'
import { createTestCluster, text } from '../../../../node/testing/src/index.ts'
import { QUICK_COORDINATORS, quickClient } from '../../../../node/testing/test/quick-groups.ts'

test.each(['consumer', 'classic'] as const)(
  'a topic that is deleted, created and filled again while its consumer is busy is read from its start (%s)',
  async (protocol) => {
    const old = Array.from({ length: 100 }, (_, at) => ({ value: `old ${at}` }))
    const fresh = Array.from({ length: 200 }, (_, at) => ({ value: `new ${at}` }))
    await using cluster = await createTestCluster({
      topics: { orders: { partitions: 1, records: old } },
      properties: QUICK_COORDINATORS,
    })
    await using client = quickClient(cluster.connection)
    const { admin } = cluster.client
    const values: (string | null)[] = []
    const reached = Promise.withResolvers<void>()
    const mayGoOn = Promise.withResolvers<void>()
    const consumer = client.consumer({ group: 'g', topics: ['orders'], value: text, protocol })
    const running = consumer.run(async ({ value }) => {
      values.push(value)
      if (value !== 'old 50') return
      reached.resolve()
      await mayGoOn.promise
    })
    await reached.promise
    await admin.deleteTopic('orders')
    await admin.createTopic({ name: 'orders', partitions: 1 })
    await cluster.send('orders', fresh)
    // Wait for a few heartbeats, through which the member learns that the deleted topic's partition is revoked.
    const heartbeats = (): number => client.metrics().requests.find(({ api }) => api.endsWith('Heartbeat'))?.count ?? 0
    const before = heartbeats()
    await expect.poll(heartbeats).toBeGreaterThan(before + 2)
    mayGoOn.resolve()
    await expect.poll(() => values.at(-1)).toBe('new 199')
    expect(values.filter((value) => value?.startsWith('new'))).toEqual(fresh.map(({ value }) => value))
    await consumer.close()
    await running
  },
)
