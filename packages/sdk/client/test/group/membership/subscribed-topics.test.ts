import { type ConsumerGroupHeartbeatRequest, MetadataApi } from '@millrace/protocol'
import { expect, it } from 'vitest'
import type { Cluster } from '../../../src/cluster/cluster.ts'
import { SubscribedTopics } from '../../../src/group/membership/subscribed-topics.ts'
import { FakeCluster } from '../../fake-cluster.ts'
import { ScriptedGroup } from '../scripted-group.ts'

/** Returns the subscriptions that members have sent so far. */
function subscriptionsOf(cluster: FakeCluster): readonly string[] {
  return cluster.seen.flatMap(({ request }) => {
    const { subscribedTopicNames = null } = request as Partial<ConsumerGroupHeartbeatRequest>
    return subscribedTopicNames === null ? [] : [subscribedTopicNames.join()]
  })
}

it('a member with a pattern keeps a topic that a broker does not know for a moment, and gives it up when it is gone', async () => {
  await using cluster = await FakeCluster.start()
  for (const name of ['orders-a', 'orders-b']) cluster.topic(name)
  ScriptedGroup.on(cluster)
  let lists = 0
  let isBehind = false
  cluster.script(
    MetadataApi,
    ({ request }) => {
      if (request.topics === null) lists++
      const answer = cluster.metadata(request)
      return { ...answer, topics: answer.topics.filter(({ name }) => !isBehind || name !== 'orders-b') }
    },
    Number.POSITIVE_INFINITY,
  )
  const subscriptions = (): readonly string[] => subscriptionsOf(cluster)
  const consumer = cluster.client({ metadataMaxAgeMs: 20 }).consumer({ group: 'billing', topics: [/orders-.*/] })
  const running = consumer.run(() => undefined)
  await expect.poll(() => consumer.assignment).toHaveLength(2)
  isBehind = true
  const before = lists
  await expect.poll(() => lists).toBeGreaterThan(before + 5)
  isBehind = false
  await expect.poll(() => lists).toBeGreaterThan(before + 10)
  expect(subscriptions()).toEqual(['orders-a,orders-b'])
  cluster.time.hurry()
  cluster.topics.delete('orders-b')
  await expect.poll(subscriptions, { timeout: 10_000 }).toEqual(['orders-a,orders-b', 'orders-a'])
  await consumer.close()
  await running
})

it('a member with a pattern finds a new topic within seconds', async () => {
  await using cluster = await FakeCluster.with('orders-a')
  ScriptedGroup.on(cluster)
  const consumer = cluster.client().consumer({ group: 'billing', topics: [/orders-.*/] })
  const running = consumer.run(() => undefined)
  await expect.poll(() => consumer.assignment).toHaveLength(1)
  cluster.topic('orders-b')
  cluster.time.skip(2_000)
  await expect.poll(() => subscriptionsOf(cluster).at(-1), { timeout: 20_000 }).toBe('orders-a,orders-b')
  await consumer.close()
  await running
})

it('topic discovery slows down only if listing topics is consistently slow', () => {
  const cluster = { options: { metadataMaxAgeMs: 300_000 } } as Cluster
  const topics = new SubscribedTopics(cluster, [/orders-.*/])
  // The inputs are the durations of successive topic listings. The 20 s one is an outlier, as during an election.
  const pauses = [0, 10, 20_000, 10, 1_000, 1_000].map((tookMs) => topics.pauseAfter(tookMs))
  expect(pauses).toEqual([2_000, 2_000, 2_000, 2_000, 2_000, 50_000])
})
