import { expect, test } from 'vitest'
import { createTestCluster, text } from '../../../../node/testing/src/index.ts'
import { expectIntactReplicas } from '../../../../node/testing/test/intact-replicas.ts'
import { FEW_PARTITIONS } from '../../../../node/testing/test/quick-groups.ts'

test("a member reads all records of the new leader, although its log has grown past the member's position", async () => {
  await using cluster = await createTestCluster({ nodes: 5, properties: FEW_PARTITIONS })
  const { client } = cluster
  const configs = { 'min.insync.replicas': '1', 'unclean.leader.election.enable': 'true' }
  await client.admin.createTopic({ name: 'orders', assignments: [[4, 5]], configs })
  await cluster.inSync('orders')
  const send = (...values: string[]): Promise<unknown> =>
    cluster.send(
      'orders',
      values.map((value) => ({ value })),
    )
  await send('kept')
  await cluster.stop(5)
  await send('lost 1', 'lost 2')
  const topicPartition = { topic: 'orders', partition: 0 }
  const consumer = client.consumer({ group: 'billing', topics: ['orders'], value: text })
  const seen: (string | null)[] = []
  const running = consumer.run(({ value }) => void seen.push(value))
  await expect.poll(() => seen).toHaveLength(3)
  // Pause the consumer until the new leader's log has grown again. The consumer must then detect the truncation without
  // ever seeing a shorter log.
  consumer.pause(topicPartition)
  cluster.kill(4)
  await cluster.start(5)
  await send('new 1', 'new 2', 'new 3')
  consumer.resume(topicPartition)
  await expect.poll(() => seen.at(-1)).toBe('new 3')
  await consumer.close()
  await running
  expect(seen.slice(3)).toEqual(['new 1', 'new 2', 'new 3'])
  await cluster.start(4)
  await cluster.inSync('orders')
  await expectIntactReplicas(client)
})
