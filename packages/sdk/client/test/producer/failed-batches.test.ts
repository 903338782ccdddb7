import { ErrorCode } from '@millrace/base'
import { MetadataApi, ProduceApi } from '@millrace/protocol'
import { baseSequence, producerEpoch, recordCount } from '@millrace/records'
import { setTimeout as sleep } from 'node:timers/promises'
import { describe, expect, it } from 'vitest'
import { KafkaError, TimeoutError } from '../../src/index.ts'
import { answerAll, produced, refusing } from '../fake-answers.ts'
import { FakeCluster } from '../fake-cluster.ts'
import { batchesSeen, numbered, sendNumbered } from '../numbered-records.ts'
import { failureOf, within } from '../promises.ts'
import { SequencedLogs } from '../sequenced-log.ts'

const TOPIC = 'orders'

describe('a producer whose batch is refused', () => {
  it('repeats the same bytes after a temporary error, before later batches of the partition', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    for (const code of [ErrorCode.NOT_LEADER_OR_FOLLOWER, ErrorCode.NOT_ENOUGH_REPLICAS, ErrorCode.KAFKA_STORAGE_ERROR])
      cluster.script(ProduceApi, refusing(code))
    const producer = cluster.client().producer({ lingerMs: 0 })
    const first = sendNumbered(producer, 10)
    await new Promise((resolve) => setTimeout(resolve, 30))
    await Promise.all([first, sendNumbered(producer, 10, 10)])
    expect(cluster.values(TOPIC)).toEqual(numbered(20))
    const [one, two, three, four] = batchesSeen(cluster)
    for (const again of [two, three, four]) expect(again?.equals(one as Buffer)).toBe(true)
  })

  it('sends the batch to the new leader', async () => {
    await using cluster = await FakeCluster.start(2)
    const topic = cluster.topic(TOPIC)
    const producer = cluster.client().producer({ lingerMs: 0 })
    await sendNumbered(producer, 1)
    Object.assign(topic.partitions[0] as object, { leader: 2, epoch: 1 })
    await sendNumbered(producer, 1, 1)
    expect(cluster.values(TOPIC)).toEqual(numbered(2))
    // Allow several requests to the old leader, because the backoff may end before the new metadata arrives.
    const requested = cluster.seen.filter(({ api }) => api === ProduceApi.name).map(({ broker }) => broker)
    expect(requested.join('')).toMatch(/^11+2$/)
  })

  it('uses the new leader in the error response without another look-up', async () => {
    await using cluster = await FakeCluster.start(2)
    const topic = cluster.topic(TOPIC)
    const producer = cluster.client().producer({ lingerMs: 0 })
    await sendNumbered(producer, 1)
    Object.assign(topic.partitions[0] as object, { leader: 2, epoch: 1 })
    cluster.script(MetadataApi, () => 'silence', 100)
    cluster.script(ProduceApi, ({ request }) =>
      answerAll(request, (_topic, index) => ({
        ...produced(index, ErrorCode.NOT_LEADER_OR_FOLLOWER),
        currentLeader: { leaderId: 2, leaderEpoch: 1 },
      })),
    )
    await sendNumbered(producer, 1, 1)
    expect(cluster.values(TOPIC)).toEqual(numbered(2))
  })

  it('ignores the leader in old metadata', async () => {
    await using cluster = await FakeCluster.start(2)
    const topic = cluster.topic(TOPIC)
    const client = cluster.client()
    const producer = client.producer({ lingerMs: 0 })
    Object.assign(topic.partitions[0] as object, { leader: 2, epoch: 5 })
    await sendNumbered(producer, 1)
    const old = { leaderId: 1, leaderEpoch: 4 }
    cluster.alterTopics(({ partitions }) => ({ partitions: partitions.map((partition) => ({ ...partition, ...old })) }))
    await client.admin.describeTopic(TOPIC)
    await sendNumbered(producer, 1, 1)
    expect(cluster.seen.filter(({ api }) => api === ProduceApi.name).map(({ broker }) => broker)).toEqual([2, 2])
  })

  it('waits for a leader, and sends when there is one', async () => {
    await using cluster = await FakeCluster.start()
    const partition = cluster.topic(TOPIC).partitions[0] as { leader: number }
    partition.leader = -1
    const sent = sendNumbered(cluster.client().producer({ lingerMs: 0 }), 5)
    await new Promise((resolve) => setTimeout(resolve, 200))
    partition.leader = 1
    await sent
    expect(cluster.values(TOPIC)).toEqual(numbered(5))
  })

  it('splits a batch that is too large until it fits, keeps the order and sends smaller ones afterwards', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    const limit = 700
    cluster.script(
      ProduceApi,
      ({ request }) =>
        answerAll(request, (topic, index, records) =>
          records.length > limit
            ? produced(index, ErrorCode.MESSAGE_TOO_LARGE)
            : produced(index, 0, cluster.append(topic, index, records)),
        ),
      1_000,
    )
    const producer = cluster.client().producer({ lingerMs: 5 })
    const sent = await sendNumbered(producer, 500)
    expect(sent.map(({ offset }) => offset)).toEqual(Array.from({ length: 500 }, (_, at) => at))
    const before = cluster.count(ProduceApi)
    await sendNumbered(producer, 200, 500)
    expect(cluster.values(TOPIC)).toEqual(numbered(700))
    expect(
      batchesSeen(cluster)
        .slice(before)
        .every((batch) => batch.length <= limit),
    ).toBe(true)
  })

  it('splits compressed batches too', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    cluster.script(
      ProduceApi,
      ({ request }) =>
        answerAll(request, (topic, index, records) =>
          recordCount(records, 0) > 100
            ? produced(index, ErrorCode.RECORD_LIST_TOO_LARGE)
            : produced(index, 0, cluster.append(topic, index, records)),
        ),
      1_000,
    )
    await sendNumbered(cluster.client().producer({ compression: 'zstd' }), 1_000)
    expect(cluster.values(TOPIC)).toEqual(numbered(1_000))
  })

  it('fails only the record that is too large, and says what to do', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    cluster.script(
      ProduceApi,
      ({ request }) =>
        answerAll(request, (topic, index, records) =>
          records.length > 1_000
            ? produced(index, ErrorCode.MESSAGE_TOO_LARGE)
            : produced(index, 0, cluster.append(topic, index, records)),
        ),
      1_000,
    )
    const producer = cluster.client().producer()
    const values = ['a', 'b', 'x'.repeat(5_000), 'c']
    const outcomes = await Promise.allSettled(
      values.map((value) => producer.send({ topic: TOPIC, partition: 0, value })),
    )
    expect(outcomes.map(({ status }) => status)).toEqual(['fulfilled', 'fulfilled', 'rejected', 'fulfilled'])
    const { reason } = outcomes[2] as PromiseRejectedResult
    expect(reason).toBeInstanceOf(KafkaError)
    expect((reason as KafkaError).code).toBe(ErrorCode.MESSAGE_TOO_LARGE)
    expect((reason as KafkaError).fix).toContain('max.message.bytes')
    expect(cluster.values(TOPIC)).toEqual(['a', 'b', 'c'])
  })

  it('fails the records that the broker refuses and sends the others again', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    cluster.script(ProduceApi, ({ request }) =>
      answerAll(request, (_topic, index) => ({
        ...produced(index, ErrorCode.INVALID_RECORD),
        recordErrors: [{ batchIndex: 1, batchIndexErrorMessage: 'a record without a key' }],
      })),
    )
    const producer = cluster.client().producer()
    const outcomes = await Promise.allSettled(['a', 'b', 'c'].map((value) => producer.send({ topic: TOPIC, value })))
    expect(outcomes.map(({ status }) => status)).toEqual(['fulfilled', 'rejected', 'fulfilled'])
    expect(((outcomes[1] as PromiseRejectedResult).reason as Error).message).toContain('a record without a key')
    expect(cluster.values(TOPIC)).toEqual(['a', 'c'])
  })

  it('fails at once after an error that cannot be retried', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    cluster.script(ProduceApi, refusing(ErrorCode.TOPIC_AUTHORIZATION_FAILED))
    const error = await failureOf(sendNumbered(cluster.client().producer({ lingerMs: 0 }), 1))
    expect(error.codeName).toBe('TOPIC_AUTHORIZATION_FAILED')
    expect(cluster.count(ProduceApi)).toBe(1)
  })

  it('fails after the delivery timeout with the last error', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    cluster.script(ProduceApi, refusing(ErrorCode.NOT_ENOUGH_REPLICAS), 1_000)
    const producer = cluster.client().producer({ lingerMs: 0, deliveryTimeoutMs: 300 })
    const error = await within(1_500, failureOf(sendNumbered(producer, 3)))
    expect(error).toBeInstanceOf(TimeoutError)
    expect(error.message).toMatch(/not acknowledged within 300 ms \(deliveryTimeoutMs\).*not enough replicas/)
    expect(cluster.count(ProduceApi)).toBeLessThan(10)
  })
})

describe('a producer whose answers were lost', () => {
  it.each([
    ['all of them', 3, [-1, -1, 3]],
    ['the first two', 2, [-1, 2, 3]],
    ['the first one', 1, [1, 2, 3]],
    ['not even the one before', -1, [0, 1, 2]],
  ])('writes each batch once if the broker has %s, and recognises only its last', async (_which, kept, offsets) => {
    await using cluster = await FakeCluster.with(TOPIC)
    const producer = cluster.client().producer({ lingerMs: 0, batchBytes: 1, maxBatchBytes: 1 })
    await producer.send({ topic: TOPIC, value: 'a' })
    if (kept < 0) cluster.partition(TOPIC, 0).batches.pop()
    for (const number of [1, 2, 3])
      cluster.script(ProduceApi, ({ request, broker }) => {
        if (number <= kept) cluster.produce(request, broker)
        return number === 3 ? 'close' : 'silence'
      })
    let last = kept
    const answer = (topic: string, index: number, batch: Uint8Array): ReturnType<typeof produced> => {
      const sequence = baseSequence(batch, 0)
      const isOld = producerEpoch(batch, 0) === 0
      if (isOld && sequence === last) return produced(index, ErrorCode.NONE, last)
      if (isOld && sequence !== last + 1) return produced(index, ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER)
      last = sequence
      return produced(index, ErrorCode.NONE, cluster.append(topic, index, batch))
    }
    cluster.script(ProduceApi, ({ request }) => answerAll(request, answer), Number.POSITIVE_INFINITY)
    const sent = await producer.sendAll(['b', 'c', 'd'].map((value) => ({ topic: TOPIC, value })))
    expect(cluster.values(TOPIC)).toEqual(['a', 'b', 'c', 'd'].slice(kept < 0 ? 1 : 0))
    expect(sent.map(({ offset }) => offset)).toEqual(offsets)
    expect(producer.stats.bufferedBytes).toBe(0)
  })

  it.each(['a new leader', 'a pause'])(
    'neither loses nor reorders batches at a broker that does not know the producer after %s',
    async (after) => {
      await using cluster = await FakeCluster.with(TOPIC, 1, 2)
      const client = cluster.client()
      const producer = client.producer({ lingerMs: 0, batchBytes: 1, maxBatchBytes: 1 })
      await producer.send({ topic: TOPIC, value: 'a' })
      if (after === 'a pause') cluster.time.skip(120_000)
      else Object.assign(cluster.partition(TOPIC, 0), { leader: 2, epoch: 1 })
      await client.admin.partitionOffsets([{ topic: TOPIC, partition: 0 }], 'latest')
      const logs = new SequencedLogs(cluster)
      // The broker becomes the leader between the first and the second request.
      cluster.script(ProduceApi, (requested) => sleep(20, refusing(ErrorCode.NOT_LEADER_OR_FOLLOWER)(requested)))
      cluster.script(ProduceApi, ({ request }) => {
        logs.produce(request)
        return 'close'
      })
      cluster.script(ProduceApi, ({ request }) => logs.produce(request), Number.POSITIVE_INFINITY)
      await producer.sendAll(['b', 'c'].map((value) => ({ topic: TOPIC, value })))
      expect(cluster.values(TOPIC)).toEqual(['a', 'b', 'c'])
    },
  )

  it.each(['expires', 'is closed'])('fails an unresolved batch as maybe written when it %s', async (end) => {
    await using cluster = await FakeCluster.with(TOPIC)
    const producer = cluster.client().producer({ lingerMs: 0, batchBytes: 1, maxBatchBytes: 1 })
    await producer.send({ topic: TOPIC, value: 'a' })
    const withdrawing = new AbortController()
    cluster.script(ProduceApi, () => 'silence')
    cluster.script(ProduceApi, () => 'close')
    cluster.script(ProduceApi, refusing(ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER))
    cluster.script(ProduceApi, () => {
      withdrawing.abort()
      if (end === 'expires') cluster.time.skip(120_000)
      else void producer.close({ timeoutMs: 0 })
      return 'close'
    })
    const { signal } = withdrawing
    const sent = await Promise.allSettled(['b', 'c'].map((value) => producer.send({ topic: TOPIC, value }, { signal })))
    const reason = { name: end === 'expires' ? 'TimeoutError' : 'ClosedError', maybeWritten: true }
    expect(sent).toMatchObject([{ reason }, { reason }])
    expect(producer.stats.bufferedBytes).toBe(0)
  })

  it("does not resend the rest of a batch after a record's timestamp has become too old", async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    const recordErrors = [{ batchIndex: 0, batchIndexErrorMessage: 'too old' }]
    cluster.script(ProduceApi, ({ request, broker }) => {
      cluster.produce(request, broker)
      return 'close'
    })
    cluster.script(ProduceApi, ({ request }) =>
      answerAll(request, (_topic, index) => ({ ...produced(index, ErrorCode.INVALID_TIMESTAMP), recordErrors })),
    )
    const producer = cluster.client().producer()
    const sent = await Promise.allSettled(['a', 'b'].map((value) => producer.send({ topic: TOPIC, value })))
    expect(cluster.values(TOPIC)).toEqual(['a', 'b'])
    expect(sent).toMatchObject([{ reason: { maybeWritten: true } }, { reason: { maybeWritten: true } }])
  })
})

it("a producer does not use a deleted topic's leader for the recreated topic", async () => {
  await using cluster = await FakeCluster.with(TOPIC, 1, 2)
  const client = cluster.client()
  cluster.script(ProduceApi, async ({ request }) => {
    const currentLeader = { leaderId: 2, leaderEpoch: 7 }
    const refusal = { ...produced(0, ErrorCode.NOT_LEADER_OR_FOLLOWER), currentLeader }
    cluster.topic(TOPIC)
    await client.admin.partitionOffsets([{ topic: TOPIC, partition: 0 }], 'latest')
    return answerAll(request, () => refusal)
  })
  cluster.script(ProduceApi, ({ broker, request }) =>
    broker === 1 ? 'pass' : refusing(ErrorCode.INVALID_REQUEST)({ request }),
  )
  await client.producer({ lingerMs: 0 }).send({ topic: TOPIC, value: 'a' })
  expect(cluster.values(TOPIC)).toEqual(['a'])
})
