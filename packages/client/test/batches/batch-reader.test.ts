import { ErrorCode } from '@millrace/base'
import { expect, it } from 'vitest'
import { FakeCluster } from '../fake-cluster.ts'

it.each([
  ['a partition without a leader', 't', 0, ErrorCode.LEADER_NOT_AVAILABLE],
  ['a partition that does not exist', 't', 1, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION],
  ['a topic that does not exist', 'other', 0, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION],
])('a read of %s is refused', async (_, topic, partition, code) => {
  await using cluster = await FakeCluster.start()
  const { topicId } = cluster.topic('t')
  cluster.partition('t', 0).leader = -1
  const reader = cluster.client().batchReader()
  await expect(reader.read({ topic, topicId, partition, offset: 0 })).rejects.toMatchObject({ code })
})

it('a topic that was created again is not read in place of the deleted one', async () => {
  await using cluster = await FakeCluster.start()
  const { topicId } = cluster.topic('t')
  cluster.topic('t')
  const reader = cluster.client().batchReader()
  await expect(reader.read({ topic: 't', topicId, partition: 0, offset: 0 })).rejects.toMatchObject({
    code: ErrorCode.UNKNOWN_TOPIC_ID,
    message: expect.stringContaining('it was deleted and created again') as string,
  })
})
