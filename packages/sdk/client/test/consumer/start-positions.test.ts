import { ErrorCode } from '@millrace/base'
import { FetchApi } from '@millrace/protocol'
import { expect, it } from 'vitest'
import { fetched } from '../fake-answers.ts'
import { FakeCluster } from '../fake-cluster.ts'
import { take, text, TOPIC } from './reading.ts'

it.each([{}, { until: 'end' as const }])(
  "a start above the log follows onOutOfRange: 'earliest' with %j",
  async (options) => {
    await using cluster = await FakeCluster.with(TOPIC)
    cluster.write(TOPIC, 0, 'a', 'b')
    const assign = [{ topic: TOPIC, from: { offset: 50 } }]
    const consumer = cluster.client().consumer({ assign, onOutOfRange: 'earliest', ...options })
    expect((await take(consumer, 2)).map(text)).toEqual(['a', 'b'])
  },
)

it('an outage between two unknown-topic errors does not count toward the deletion timeout', async () => {
  await using cluster = await FakeCluster.with(TOPIC)
  cluster.write(TOPIC, 0, 'a')
  const partitions = [fetched(0, ErrorCode.UNKNOWN_TOPIC_ID)]
  const responses = [{ topic: '', topicId: cluster.topics.get(TOPIC)?.topicId ?? '', partitions }]
  const unknown = { throttleTimeMs: 0, errorCode: 0, sessionId: 0, nodeEndpoints: [], responses }
  cluster.script(FetchApi, () => unknown)
  cluster.script(FetchApi, () => (cluster.time.skip(60_000), 'close'))
  cluster.script(FetchApi, () => unknown)
  expect((await take(cluster.client().consumer({ assign: [{ topic: TOPIC }] }), 1)).map(text)).toEqual(['a'])
})

it('the position of a partition without a leader is its given offset, or absent', async () => {
  await using cluster = await FakeCluster.with(TOPIC, 3)
  cluster.write(TOPIC, 0, 'a')
  for (const partition of [1, 2]) cluster.partition(TOPIC, partition).leader = -1
  const starts = ['earliest', { offset: 3 }, 'latest'] as const
  const consumer = cluster
    .client()
    .consumer({ assign: starts.map((from, partition) => ({ topic: TOPIC, partition, from })) })
  await take(consumer, 1)
  expect(consumer.position.map(({ partition, offset }) => `${partition}@${offset}`)).toEqual(['0@1', '1@3'])
})
