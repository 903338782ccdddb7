import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { createTestCluster } from '@millrace/testing'

let cluster

before(async () => {
  cluster = await createTestCluster({
    nodes: 3,
    topics: { orders: { records: [{ value: 'first' }] } },
    timeoutMs: 60_000,
  })
})

after(() => cluster.close())

void test('reads its records', async () => {
  const records = await cluster.records('orders', { count: 1 })
  assert.deepEqual(
    records.map(({ value }) => value),
    ['first'],
  )
})
