import { expect, test } from 'vitest'
import { startMove } from '../src/index.ts'
import { smallCluster } from './sites.ts'

test('a copy comes with its send-back progress, and without the replicas that the source is adding', async () => {
  await using source = await smallCluster({ nodes: 3 })
  await using target = await smallCluster({ nodes: 2 })
  const { admin } = source.client
  await admin.createTopics(['dead', 'dead.sent-back'].map((name) => ({ name, assignments: [[1]] })))
  await source.stop(3)
  await admin.reassign('dead', [{ partition: 0, replicas: [3] }])
  await expect.poll(async () => (await admin.describeTopic('dead')).partitions[0]?.replicas).toHaveLength(2)

  const { created } = await startMove(source.client, target.client, { topics: ['dead'], prefix: 'old.' })
  expect(created).toEqual(['old.dead', 'old.dead.sent-back'])
  expect((await target.client.admin.describeTopic('old.dead')).partitions[0]?.replicas).toHaveLength(1)
})
