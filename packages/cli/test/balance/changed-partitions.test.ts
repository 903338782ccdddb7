import { MoveProgress, Mover, MoveThrottle, type PlannedMove } from '@millrace/operations'
import { createTestCluster } from '@millrace/testing'
import { expect, it } from 'vitest'

it('a plan does not undo what others have changed since it was made', async () => {
  await using cluster = await createTestCluster({ nodes: 3, topics: { orders: {} } })
  const { client } = cluster
  await client.admin.createTopic({ name: 'old', assignments: [[1]] })
  await client.admin.createTopic({ name: 'jobs', assignments: [[1], [1]] })
  const move = (topic: string, partition: number): PlannedMove => {
    return { topic, partition, replicas: [1], to: [2], bytes: 0, copiedBytes: 0 }
  }
  const warnings: string[] = []
  const mover = new Mover({
    client,
    throttle: new MoveThrottle(client.admin, null),
    progress: new MoveProgress(Infinity),
    stop: new AbortController().signal,
    warn: (text) => void warnings.push(text),
  })
  // Meanwhile, another operator adds a replica and deletes a topic.
  await client.admin.reassign('jobs', [{ partition: 0, replicas: [1, 3] }])
  await expect.poll(() => client.admin.reassignments()).toEqual([])
  await client.admin.deleteTopics(['old'])
  await mover.run([move('jobs', 0), move('jobs', 1), move('old', 0)])
  const replicas = async (): Promise<unknown> =>
    (await client.admin.describeTopic('jobs')).partitions.map((partition) => partition.replicas)
  await expect.poll(replicas).toEqual([[1, 3], [2]])
  expect(warnings).toEqual(['2 partitions were not moved as planned, because another client changed them meanwhile.'])
})
