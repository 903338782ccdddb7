import { ErrorCode } from '@millrace/base'
import { FetchApi } from '@millrace/protocol'
import { expect, it } from 'vitest'
import { fetched } from '../fake-answers.ts'
import { FakeCluster, type FakePartition } from '../fake-cluster.ts'

it.each(['earliest', 'latest'] as const)('a deposed leader does not reset a consumer to %s', async (onOutOfRange) => {
  await using cluster = await FakeCluster.start(2)
  const { topicId, partitions } = cluster.topic('orders')
  const partition = partitions[0] as FakePartition
  cluster.write('orders', 0, 'a', 'b', 'c')
  cluster.script(FetchApi, async ({ request, broker }) => {
    const response = await cluster.fetch(request, broker)
    Object.assign(partition, { leader: 3 - broker, epoch: partition.epoch + 1 })
    const outOfRange = { topic: 'orders', topicId, partitions: [fetched(0, ErrorCode.OFFSET_OUT_OF_RANGE)] }
    return { ...response, responses: [outOfRange] }
  })
  const assign = [{ topic: 'orders', partition: 0, from: { offset: 1 } }]
  const offsets: number[] = []
  for await (const { offset } of cluster.client().consumer({ assign, until: 'end', onOutOfRange })) offsets.push(offset)
  expect(offsets).toEqual([1, 2])
})
