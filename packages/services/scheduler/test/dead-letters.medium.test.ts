import { createTestCluster, type TestCluster } from '@millrace/testing'
import { expect, test } from 'vitest'

const SCHEDULE = '__scheduled.mail'
const DEAD_LETTERS = '__undeliverable.mail'

/** Makes the target compacted, so that waiting records without a key become dead letters. */
const compact = ({ client }: TestCluster) => client.admin.alterTopicConfigs('mail', { 'cleanup.policy': 'compact' })

test('the dead letter topic gets the replication factor that the schedule has at that time', async () => {
  await using cluster = await createTestCluster({ nodes: 2, timeoutMs: 60_000 })
  const { admin } = cluster.client
  await admin.createTopic({ name: 'mail', partitions: 1, replicationFactor: 2 })
  await cluster.client.producer().sendAll([
    { topic: 'mail', key: 'first', value: 'first', deliverAfter: 0 },
    { topic: 'mail', value: 'no key', deliverAfter: '1m' },
  ])
  await cluster.records('mail', { count: 1 })
  const leader = (await admin.describeTopic(SCHEDULE)).partitions[0]?.leader ?? -1
  await admin.reassign(SCHEDULE, [{ partition: 0, replicas: [leader] }])
  await expect.poll(() => admin.reassignments(SCHEDULE)).toEqual([])
  await compact(cluster)
  await cluster.advance('1m')
  await cluster.records(DEAD_LETTERS, { count: 1 })
  expect((await admin.describeTopic(DEAD_LETTERS)).partitions[0]?.replicas).toHaveLength(1)
})

test('a deleted dead letter topic is created again, without aborted copies of other records', async () => {
  await using cluster = await createTestCluster({ timeoutMs: 60_000, topics: { mail: {} } })
  const { admin } = cluster.client
  await cluster.client.producer().sendAll([
    { topic: 'mail', value: 'no key', deliverAfter: '1m' },
    { topic: 'mail', value: 'no key', deliverAfter: '2m' },
    { topic: 'mail', key: 'k', value: 'fine', deliverAfter: '2m' },
  ])
  await compact(cluster)
  await cluster.advance('1m')
  await cluster.records(DEAD_LETTERS, { count: 1 })
  await admin.deleteTopic(DEAD_LETTERS)
  await cluster.advance('1m')
  await cluster.records('mail', { count: 1 })
  // An end offset of 2 means one record and one transaction marker, so there are no aborted duplicates.
  expect(await admin.partitionOffsets([{ topic: 'mail', partition: 0 }], 'latest')).toEqual([2])
})
