import { retryTopic } from '@millrace/client'
import { createTestCluster } from '@millrace/testing'
import { expect, it } from 'vitest'

it('a group consumer recreates its deleted retry topic, and gets the next attempt from it', async () => {
  await using cluster = await createTestCluster({ topics: { orders: {} } })
  await cluster.send('orders', [{ value: 'a' }])
  const consumer = cluster.client.consumer({ group: 'billing', topics: ['orders'] })
  const attempts: number[] = []
  await consumer.run({ retry: { delays: [10] } }, async (_, { attempt }) => {
    if (attempts.push(attempt) > 1) return void consumer.close()
    await cluster.client.admin.deleteTopic(retryTopic('billing'))
    throw new Error('no database')
  })
  expect(attempts).toEqual([1, 2])
})
