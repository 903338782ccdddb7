import { ErrorCode, ZERO_UUID } from '@millrace/base'
import { DeleteTopicsApi, type DeleteTopicsResponse, MetadataApi } from '@millrace/protocol'
import { describe, expect, it } from 'vitest'
import { FakeCluster } from '../fake-cluster.ts'
import { within } from '../promises.ts'

const TOPIC = 'orders'
const ALWAYS = Number.POSITIVE_INFINITY

function answer(errorCode: number): DeleteTopicsResponse {
  return { throttleTimeMs: 0, responses: [{ name: TOPIC, topicId: ZERO_UUID, errorCode, errorMessage: null }] }
}

/** Makes the controller delete the topic on request, and respond as a real broker does. */
function deleteWhenAsked(cluster: FakeCluster): void {
  const remove = (): DeleteTopicsResponse =>
    answer(cluster.topics.delete(TOPIC) ? ErrorCode.NONE : ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
  cluster.script(DeleteTopicsApi, remove, ALWAYS)
}

describe('the deletion of a topic', () => {
  it.each([
    ['the controller has changed', answer(ErrorCode.NOT_CONTROLLER)],
    ['the connection was closed', 'close'],
  ] as const)('is retried when %s, although no broker answered the initial lookup', async (_why, refusal) => {
    await using cluster = await FakeCluster.with(TOPIC, 1, 3)
    cluster.script(MetadataApi, () => 'close', 6)
    cluster.script(DeleteTopicsApi, () => refusal)
    deleteWhenAsked(cluster)
    await cluster.client().admin.deleteTopic(TOPIC)
    expect(cluster.topics.has(TOPIC)).toBe(false)
  })

  it('fails for a missing topic, even if no broker answered the initial lookup', async () => {
    await using cluster = await FakeCluster.start()
    cluster.script(MetadataApi, () => 'close', 2)
    deleteWhenAsked(cluster)
    await expect(cluster.client().admin.deleteTopic(TOPIC)).rejects.toThrow('the topic does not exist')
  })

  it.each([1, 3])('does not wait for broker %i, which is frozen', async (frozen) => {
    await using cluster = await FakeCluster.start(3)
    cluster.controller = 2
    cluster.topic(TOPIC)
    const { admin } = cluster.client()
    await admin.listTopics()
    cluster.script(MetadataApi, ({ broker }) => (broker === frozen ? 'silence' : 'pass'), ALWAYS)
    deleteWhenAsked(cluster)
    await within(1_000, admin.deleteTopic(TOPIC))
    expect(cluster.topics.has(TOPIC)).toBe(false)
  })
})
