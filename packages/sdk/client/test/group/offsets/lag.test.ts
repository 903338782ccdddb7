import { expect, it } from 'vitest'
import { FakeCluster } from '../../fake-cluster.ts'
import { ScriptedGroup } from '../scripted-group.ts'

it.each(['paused', 'retried'])('the lag metric of a %s partition follows its log', async (state) => {
  await using cluster = await FakeCluster.with('orders')
  cluster.write('orders', 0, 'first')
  const group = ScriptedGroup.on(cluster)
  const client = cluster.client()
  const consumer = client.consumer({ group: 'billing', topics: ['orders'], maxWaitMs: 20 })
  void consumer.run({ retry: { attempts: Number.POSITIVE_INFINITY } }, (record) => {
    if (state === 'retried') throw new Error('the database is down')
    consumer.pause(record)
  })
  await expect.poll(() => client.metrics().lag).toHaveLength(1)
  await group.heartbeats(5)
  cluster.write('orders', 0, 'second', 'third')
  await expect.poll(() => (cluster.time.skip(2_000), client.metrics().lag[0]?.end)).toBe(3)
})
