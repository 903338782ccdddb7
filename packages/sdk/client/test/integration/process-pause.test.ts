import { createTestCluster, type TestCluster } from '../../../../node/testing/src/index.ts'
import { expect, it, onTestFinished, vi } from 'vitest'
import { FEW_PARTITIONS } from '../../../../node/testing/test/quick-groups.ts'

/**
 * Starts a group member, lets it read a record, and then simulates a process pause. Returns the member, and a list that
 * collects the reasons for its rebalances.
 */
async function afterStandstill({ client }: TestCluster) {
  const reasons: string[] = []
  const consumer = client.consumer({
    group: 'billing',
    topics: ['orders'],
    from: 'earliest',
    commit: 'manual',
    onRebalance: ({ reason }) => void reasons.push(reason),
  })
  const records = consumer[Symbol.asyncIterator]()
  await records.next()
  const now = Date.now.bind(Date)
  const clock = vi.spyOn(Date, 'now').mockImplementation(() => now() + 10_000)
  onTestFinished(() => clock.mockRestore())
  return { consumer, records, reasons, told: consumer.membershipConfirmed()?.then(() => reasons.at(-1)) }
}

const OPTIONS = { topics: { orders: { records: [{ value: 'one' }] } }, properties: FEW_PARTITIONS }

it('a consumer whose close times out while unconfirmed first reports that its partitions may be lost', async () => {
  await using cluster = await createTestCluster(OPTIONS)
  const { consumer, told } = await afterStandstill(cluster)
  cluster.kill(1)
  await consumer.close({ timeoutMs: 0 })
  expect(await told).toBe('fenced')
})

it('a consumer that has handed over its partitions does not report them as lost', async () => {
  await using cluster = await createTestCluster(OPTIONS)
  const { records, reasons, told } = await afterStandstill(cluster)
  await records.return?.()
  expect(await told).toBe('rebalance')
  expect(reasons).toEqual(['rebalance'])
})
