import { ErrorCode } from '@millrace/base'
import { FetchApi, type FetchRequest } from '@millrace/protocol'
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
    message: expect.stringContaining('it was deleted and recreated') as string,
  })
})

function withheld(throttleTimeMs: number) {
  return { throttleTimeMs, errorCode: 0, sessionId: 0, responses: [], nodeEndpoints: [] }
}

it('a read that a quota holds back is repeated after the throttle time', async () => {
  await using cluster = await FakeCluster.start()
  const { topicId } = cluster.topic('t')
  cluster.write('t', 0, 'late')
  cluster.script(FetchApi, () => withheld(300), 2)
  cluster.time.hurry()
  const beganMs = cluster.time.now()
  const { bytes } = await cluster.client().batchReader().read({ topic: 't', topicId, partition: 0, offset: 0 })
  expect(Buffer.from(bytes).includes('late')).toBe(true)
  expect(cluster.time.now() - beganMs).toBeGreaterThan(590)
})

it('a read that a quota never lets through names the quota', async () => {
  await using cluster = await FakeCluster.start()
  const { topicId } = cluster.topic('t')
  const slowly = () => {
    cluster.time.skip(20_000)
    return withheld(1)
  }
  cluster.script(FetchApi, slowly, Number.POSITIVE_INFINITY)
  const reader = cluster.client().batchReader()
  await expect(reader.read({ topic: 't', topicId, partition: 0, offset: 0 })).rejects.toMatchObject({
    code: ErrorCode.THROTTLING_QUOTA_EXCEEDED,
    message: expect.stringContaining('consumer_byte_rate') as string,
  })
})

it('a read asks for less while other requests leave only a part of the quota', async () => {
  await using cluster = await FakeCluster.start()
  const { topicId } = cluster.topic('t')
  cluster.write('t', 0, 'late')
  // Imitate Kafka's fetch quota. Kafka returns no records if they would push the bytes fetched in the last ten seconds
  // over the quota, so only a fetch of at most `freeBytes` succeeds.
  const freeBytes = 3_000_000
  const withholdLarge = ({ request }: { readonly request: FetchRequest }) => {
    cluster.time.skip(2_000)
    if (request.maxBytes <= freeBytes) cluster.forgetScripts()
    return withheld(1)
  }
  cluster.script(FetchApi, withholdLarge, Number.POSITIVE_INFINITY)
  const { bytes } = await cluster.client().batchReader().read({ topic: 't', topicId, partition: 0, offset: 0 })
  expect(Buffer.from(bytes).includes('late')).toBe(true)
})

it('a response includes the epoch of the leader that served it', async () => {
  await using cluster = await FakeCluster.start()
  const { topicId } = cluster.topic('t')
  cluster.write('t', 0, 'one')
  cluster.partition('t', 0).epoch = 4
  const answer = await cluster.client().batchReader().read({ topic: 't', topicId, partition: 0, offset: 0 })
  expect(answer.leaderEpoch).toBe(4)
})
