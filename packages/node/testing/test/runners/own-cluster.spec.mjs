// Runs in vitest and jest, whose global functions are the same.
import { createTestCluster } from '@millrace/testing'

let cluster

beforeAll(async () => {
  const topics = { orders: { records: [{ value: { id: 1 } }] } }
  cluster = await createTestCluster({ nodes: 3, topics, timeoutMs: 60_000 })
})

afterAll(() => cluster.close())

test('reads its records, also after a restart', async () => {
  const leader = await cluster.leader('orders')
  cluster.kill(leader)
  await cluster.start(leader)
  const records = await cluster.records('orders', { count: 1 })
  expect(records.map(({ value }) => value)).toEqual(['{"id":1}'])
})
