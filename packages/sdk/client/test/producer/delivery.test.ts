import { ProduceApi, type ProduceRequest } from '@millrace/protocol'
import { describe, expect, it } from 'vitest'
import type { FailedAttempt } from '../../src/index.ts'
import { FakeCluster, type FakePartition } from '../fake-cluster.ts'

const topic = 'orders'
const CODEC_BYTE = 22

describe('the settings of a single send', () => {
  it('apply to its records only, and keep the order', async () => {
    await using cluster = await FakeCluster.with(topic, 2)
    const producer = cluster.client().producer({ idempotent: false, lingerMs: 0 })
    await Promise.all([
      producer.send({ topic, partition: 0, value: 'a' }),
      producer.send({ topic, partition: 1, value: 'x' }, { acks: 1, requestTimeoutMs: 70_000 }),
      producer.send({ topic, partition: 0, value: 'b' }, { compression: 'gzip' }),
      producer.send({ topic, partition: 0, value: 'c' }, { compression: 'gzip' }),
      producer.send({ topic, partition: 0, value: 'd' }, { acks: 1 }),
    ])
    const requests = cluster.seen.filter(({ api }) => api === 'Produce').map(({ request }) => request as ProduceRequest)
    const batches = requests.flatMap(({ acks, timeoutMs, topicData }) =>
      topicData[0]?.partitionData.map(({ index, records }) => [index, acks, timeoutMs, records?.[CODEC_BYTE]]),
    )
    expect(batches.toSorted((a, b) => Number(a?.[0]) - Number(b?.[0]))).toEqual([
      [0, -1, 30_000, 0],
      [0, -1, 30_000, 1],
      [0, 1, 30_000, 0],
      [1, 1, 70_000, 0],
    ])
    expect(cluster.values(topic)).toEqual(['a', 'b', 'c', 'd'])
  })

  it('cannot weaken an idempotent producer', async () => {
    await using cluster = await FakeCluster.with(topic)
    await expect(cluster.client().producer().send({ topic, value: 'a' }, { acks: 1 })).rejects.toThrow(
      'requires acks "all"',
    )
  })
})

describe('retryDelay', () => {
  it.each([true, false])('fails a batch, and later ones are written (idempotent: %s)', async (idempotent) => {
    await using cluster = await FakeCluster.with(topic)
    for (let count = 0; count < 3; count++) cluster.script(ProduceApi, () => 'close')
    const producer = cluster
      .client()
      .producer({ idempotent, lingerMs: 0, retryDelay: ({ sendCount }) => (sendCount < 3 ? 0 : null) })
    await expect(producer.send({ topic, value: 'a' })).rejects.toMatchObject({
      name: 'ConnectionError',
      maybeWritten: true,
    })
    await producer.send({ topic, value: 'b' })
    expect(cluster.values(topic)).toEqual(['b'])
    expect(producer.stats.bufferedBytes).toBe(0)
  })

  it('also decides about a partition without a leader', async () => {
    await using cluster = await FakeCluster.start()
    Object.assign(cluster.topic(topic).partitions[0] as FakePartition, { leader: -1 })
    const attempts: FailedAttempt[] = []
    const producer = cluster
      .client()
      .producer({ lingerMs: 0, retryDelay: (attempt) => (attempts.push(attempt) < 3 ? 0 : null) })
    const sent = await Promise.allSettled([
      producer.send({ topic, value: 'a' }),
      producer.send({ topic, value: 'b' }, { compression: 'gzip' }),
    ])
    const failure = { reason: { codeName: 'LEADER_NOT_AVAILABLE', maybeWritten: false } }
    expect(sent).toMatchObject([failure, failure])
    expect(attempts[0]).toMatchObject({ topic, wasSent: false, sendCount: 0 })
  })
})
