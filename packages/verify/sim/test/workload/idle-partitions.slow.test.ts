import { expect, it } from 'vitest'
import { CalmCluster } from './calm-cluster.ts'

const PARTITIONS = 60

/** Returns the total number of inputs that all replica state machines have processed. */
function steps({ nodes }: CalmCluster): number {
  return [...nodes.values()].reduce((sum, { broker }) => sum + (broker?.status().counters.replicaSteps ?? 0), 0)
}

it('the replicas of an idle partition get an input every few seconds', async () => {
  const topics = [{ name: 'idle', partitions: PARTITIONS, replicas: 3, minInSync: 1 }]
  const cluster = new CalmCluster('idle', { clients: 1, topics, rates: { adminMeanUs: 0, groups: 0 } })
  await cluster.pass(5)
  await cluster.readAll()
  await cluster.pass(10)
  const leaders = [...cluster.nodes.values()].map(({ broker }) => broker?.status().partitions.leaders ?? 0)
  expect(leaders.reduce((sum, count) => sum + count, 0)).toBeGreaterThanOrEqual(PARTITIONS)
  const before = steps(cluster)
  await cluster.pass(60)
  const perMinute = (steps(cluster) - before) / (3 * PARTITIONS)
  expect(perMinute).toBeGreaterThan(5)
  expect(perMinute).toBeLessThan(30)
})
