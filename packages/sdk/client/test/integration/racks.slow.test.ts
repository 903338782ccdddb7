import { createClient, text } from '@millrace/client'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { expect, it, onTestFinished } from 'vitest'
import { createTestCluster } from '../../../../node/testing/src/index.ts'

it('a group reads from the follower in its rack, and from the leader when that follower dies', async () => {
  await using cluster = await createTestCluster({ nodes: 3, racks: ['a', 'b', 'c'] })
  await cluster.client.admin.createTopic({ name: 'orders', assignments: [[1, 2, 3]] })
  await using client = createClient({ ...cluster.connection, rack: 'b' })
  const read: unknown[] = []
  let source = ''
  const observe = (message: unknown): void => {
    const { api, broker } = message as { readonly api: string; readonly broker: string }
    if (api === 'Fetch') source = broker
  }
  subscribe('millrace:client:request', observe)
  onTestFinished(() => void unsubscribe('millrace:client:request', observe))
  const consumer = client.consumer({ group: 'billing', topics: ['orders'], value: text })
  const running = consumer.run(({ value }) => void read.push(value))
  await cluster.send('orders', [{ value: 'near' }])
  await expect.poll(() => [source, ...read]).toEqual([cluster.bootstrap[1], 'near'])
  cluster.kill(2)
  await cluster.send('orders', [{ value: 'far' }])
  await expect.poll(() => [source, ...read]).toEqual([cluster.bootstrap[0], 'near', 'far'])
  await consumer.close()
  await running
})
