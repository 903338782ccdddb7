import { createTestCluster } from '@millrace/testing'
import { expect, it, onTestFinished, vi } from 'vitest'

it('a consumer that closes in doubt tells first that its partitions may be lost', async () => {
  await using cluster = await createTestCluster({ topics: { orders: { records: [{ value: 'one' }] } } })
  const reasons: string[] = []
  const consumer = cluster.client.consumer({
    group: 'billing',
    topics: ['orders'],
    from: 'earliest',
    onRebalance: ({ reason }) => void reasons.push(reason),
  })
  await consumer[Symbol.asyncIterator]().next()
  cluster.kill(1)
  const now = Date.now.bind(Date)
  const clock = vi.spyOn(Date, 'now').mockImplementation(() => now() + 10_000)
  onTestFinished(() => clock.mockRestore())
  const told = consumer.doubt?.then(() => reasons.at(-1))
  await consumer.close({ timeoutMs: 0 })
  expect(await told).toBe('fenced')
})
