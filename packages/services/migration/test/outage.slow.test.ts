import type { TestCluster } from '@millrace/testing'
import { expect, test } from 'vitest'
import { startMove } from '../src/index.ts'
import { besides, ORDERS, smallCluster } from './sites.ts'

async function values(cluster: TestCluster): Promise<readonly unknown[]> {
  return (await cluster.records('orders')).map(({ value }) => value)
}

test('committed records of a copy can be read, also after a restart, when its source has deleted markers that were not copied', async () => {
  await using source = await smallCluster({ topics: { orders: {} } })
  await using target = await besides(source)
  const copiedEnd = (): Promise<unknown> => target.client.admin.partitionOffsets([ORDERS], 'latest')
  const sourceEnd = (): Promise<unknown> => source.client.admin.partitionOffsets([ORDERS], 'latest')
  const inTransaction = (id: string, meanwhile: () => Promise<unknown>): Promise<unknown> =>
    source.client.producer({ transactionalId: id }).transaction(async (transaction) => {
      await transaction.send({ topic: 'orders', value: id })
      await meanwhile()
    })
  // The gap is one offset wide, so it has no room for the markers of both transactions.
  await inTransaction('long', async () => {
    await inTransaction('short', async () => {
      await startMove(source.client, target.client, { topics: [] })
      await expect.poll(copiedEnd).toEqual([2])
      await target.stop(1)
    })
    await expect.poll(sourceEnd).toEqual([3])
    await source.client.admin.deleteRecords('orders', 0, 3)
    await target.start(1)
    await source.send('orders', [{ value: 'later' }])
    await expect.poll(() => values(target)).toEqual(['later'])
    await target.stop(1)
    await target.start(1)
    await expect.poll(() => values(target)).toEqual(['later'])
  })
  await inTransaction('next', () => Promise.resolve())
  await expect.poll(() => values(target)).toEqual(['later', 'next'])
})

test('a copy continues after an unclean election, although the log of its source starts within a batch', async () => {
  const orders = { replicationFactor: 2, records: [{ value: 'first' }] }
  await using source = await smallCluster({ nodes: 2, topics: { orders } })
  await using target = await besides(source, 3)
  const { admin } = target.client
  await startMove(source.client, target.client, { topics: [] })
  await expect.poll(() => values(target)).toEqual(['first'])
  await admin.alterTopicConfigs('orders', { 'unclean.leader.election.enable': 'true', 'min.insync.replicas': '1' })
  const { partitions } = await admin.describeTopic('orders')
  const [leader = 0, follower = 0] = partitions[0]?.replicas ?? []
  await target.inSync('orders')
  await target.stop(follower)
  await source.send('orders', [{ value: 'a' }, { value: 'b' }, { value: 'c' }])
  await source.client.admin.deleteRecords('orders', 0, 2)
  await expect.poll(() => values(target)).toEqual(['b', 'c'])
  // Once this topic is created, all earlier metadata changes are known to be committed.
  await admin.createTopic({ name: 'other', replicationFactor: 1 })
  target.kill(leader)
  await target.start(follower)
  await source.send('orders', [{ value: 'd' }])
  await expect.poll(() => values(target)).toEqual(['b', 'c', 'd'])
})
