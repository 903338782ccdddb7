import { ErrorCode } from '@millrace/base'
import { InitProducerIdApi, ProduceApi, type ProduceRequest } from '@millrace/protocol'
import { baseSequence, producerEpoch, producerId, recordCount } from '@millrace/records'
import { describe, expect, it } from 'vitest'
import { KafkaError } from '../../src/index.ts'
import { refusing } from '../fake-answers.ts'
import { FakeCluster } from '../fake-cluster.ts'

/** Returns the producer ID, epoch, base sequence and record count of each batch. */
function numbersOf(batches: readonly Uint8Array[]): number[][] {
  return batches.map((batch) => [
    producerId(batch, 0),
    producerEpoch(batch, 0),
    baseSequence(batch, 0),
    recordCount(batch, 0),
  ])
}

function sent(cluster: FakeCluster): Uint8Array[] {
  return cluster.seen
    .filter(({ api }) => api === ProduceApi.name)
    .flatMap(({ request }) => (request as ProduceRequest).topicData)
    .flatMap(({ partitionData }) => partitionData.map(({ records }) => records ?? new Uint8Array()))
}

const ofT = (values: readonly string[]): { topic: string; partition: number; value: string }[] =>
  values.map((value) => ({ topic: 't', partition: 0, value }))

describe('an idempotent producer', () => {
  it('numbers the records of each partition from 0 on, with one producer id', async () => {
    await using cluster = await FakeCluster.with('t', 2)
    const producer = cluster.client().producer({ lingerMs: 0 })
    await producer.sendAll(ofT(['a', 'b']))
    await producer.sendAll(ofT(['c']))
    await producer.send({ topic: 't', partition: 1, value: 'x' })
    expect(numbersOf(cluster.partition('t', 0).batches)).toEqual([
      [1000, 0, 0, 2],
      [1000, 0, 2, 1],
    ])
    expect(numbersOf(cluster.partition('t', 1).batches)).toEqual([[1000, 0, 0, 1]])
    expect(cluster.count(InitProducerIdApi)).toBe(1)
  })

  it('repeats a batch with the same sequence numbers if the answer was lost, with every codec', async () => {
    for (const compression of ['none', 'gzip', 'lz4'] as const) {
      await using cluster = await FakeCluster.with('t')
      const producer = cluster.client().producer({ lingerMs: 0, compression })
      await producer.sendAll(ofT(['a']))
      cluster.script(ProduceApi, () => 'close')
      await producer.sendAll(ofT(['b']))
      expect(numbersOf(sent(cluster)).map(([, ...numbers]) => numbers)).toEqual([
        [0, 0, 1],
        [0, 1, 1],
        [0, 1, 1],
      ])
    }
  })

  it('uses the sequence numbers of a refused batch for the next one', async () => {
    await using cluster = await FakeCluster.with('t')
    const producer = cluster.client().producer({ lingerMs: 0 })
    cluster.script(ProduceApi, refusing(ErrorCode.INVALID_TIMESTAMP))
    await expect(producer.sendAll(ofT(['bad']))).rejects.toThrow('1 of 1 records')
    await producer.sendAll(ofT(['good']))
    expect(numbersOf(cluster.partition('t', 0).batches)).toEqual([[1000, 0, 0, 1]])
  })

  it('begins a new epoch after an error that leaves open whether the batch was written', async () => {
    await using cluster = await FakeCluster.with('t')
    const producer = cluster.client().producer({ lingerMs: 0 })
    cluster.script(ProduceApi, refusing(ErrorCode.UNKNOWN_SERVER_ERROR))
    await expect(producer.sendAll(ofT(['unclear']))).rejects.toThrow('1 of 1 records')
    await producer.sendAll(ofT(['next']))
    expect(numbersOf(cluster.partition('t', 0).batches)).toEqual([[1000, 1, 0, 1]])
  })

  it('gives consecutive sequence numbers to the halves of a batch that was too large', async () => {
    await using cluster = await FakeCluster.with('t')
    const producer = cluster.client().producer({ lingerMs: 5 })
    cluster.script(ProduceApi, refusing(ErrorCode.MESSAGE_TOO_LARGE))
    await producer.sendAll(ofT(['a', 'b', 'c']))
    const numbers = numbersOf(cluster.partition('t', 0).batches)
    expect(numbers.map(([, epoch]) => epoch)).toEqual(numbers.map(() => 0))
    let next = 0
    for (const [, , sequence, count] of numbers) {
      expect(sequence).toBe(next)
      next += count as number
    }
    expect(cluster.values('t')).toEqual(['a', 'b', 'c'])
  })

  it('begins a new epoch and writes the batch if the broker has lost earlier ones', async () => {
    await using cluster = await FakeCluster.with('t')
    const producer = cluster.client().producer({ lingerMs: 0 })
    await producer.sendAll(ofT(['a']))
    cluster.script(ProduceApi, refusing(ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER))
    await producer.sendAll(ofT(['b']))
    await producer.sendAll(ofT(['c']))
    expect(numbersOf(cluster.partition('t', 0).batches)).toEqual([
      [1000, 0, 0, 1],
      [1000, 1, 0, 1],
      [1000, 1, 1, 1],
    ])
  })

  it('requests a new ID if another producer uses the same ID with a later epoch', async () => {
    await using cluster = await FakeCluster.with('t')
    const producer = cluster.client().producer({ lingerMs: 0 })
    cluster.script(ProduceApi, refusing(ErrorCode.INVALID_PRODUCER_EPOCH))
    await producer.sendAll(ofT(['a']))
    expect(numbersOf(cluster.partition('t', 0).batches)).toEqual([[1001, 0, 0, 1]])
  })

  it('begins a new epoch after a failed batch that may have been written', async () => {
    await using cluster = await FakeCluster.with('t')
    const producer = cluster.client().producer({ lingerMs: 0, deliveryTimeoutMs: 1_000 })
    await producer.sendAll(ofT(['a']))
    cluster.script(ProduceApi, () => 'close', 1000)
    await expect(producer.sendAll(ofT(['b']))).rejects.toThrow('1 of 1 records')
    const last = numbersOf(sent(cluster)).at(-1)
    expect(last).toEqual([1000, 0, 1, 1])
    cluster.forgetScripts()
    await producer.sendAll(ofT(['c']))
    expect(numbersOf(cluster.partition('t', 0).batches).at(-1)).toEqual([1000, 1, 0, 1])
  })

  it('waits until the broker can assign an id', async () => {
    await using cluster = await FakeCluster.with('t')
    const producer = cluster.client().producer({ lingerMs: 0 })
    const loading = { throttleTimeMs: 0, producerId: -1, producerEpoch: -1 }
    cluster.script(InitProducerIdApi, () => ({ ...loading, errorCode: ErrorCode.COORDINATOR_LOAD_IN_PROGRESS }), 3)
    await producer.sendAll(ofT(['a']))
    expect(numbersOf(cluster.partition('t', 0).batches)).toEqual([[1000, 0, 0, 1]])
  })

  it('asks for an id again if the connection breaks', async () => {
    await using cluster = await FakeCluster.with('t')
    cluster.script(InitProducerIdApi, () => 'close', 2)
    await cluster
      .client()
      .producer({ lingerMs: 0 })
      .sendAll(ofT(['a']))
    expect(cluster.count(InitProducerIdApi)).toBe(3)
    expect(numbersOf(cluster.partition('t', 0).batches)).toEqual([[1000, 0, 0, 1]])
  })

  it('mentions idempotent: false if the broker assigns no id', async () => {
    await using cluster = await FakeCluster.with('t')
    const refused = { throttleTimeMs: 0, producerId: -1, producerEpoch: -1 }
    cluster.script(InitProducerIdApi, () => ({ ...refused, errorCode: ErrorCode.INVALID_REQUEST }))
    const failed = cluster.client().producer({ lingerMs: 0 }).send({ topic: 't', value: 'a' })
    await expect(failed).rejects.toThrow(KafkaError)
    await expect(failed).rejects.toThrow('idempotent: false')
  })

  it('reports missing write permission instead of suggesting to disable idempotence', async () => {
    await using cluster = await FakeCluster.with('t')
    const refused = { throttleTimeMs: 0, producerId: -1, producerEpoch: -1 }
    cluster.script(InitProducerIdApi, () => ({ ...refused, errorCode: ErrorCode.CLUSTER_AUTHORIZATION_FAILED }))
    const failed = cluster.client().producer({ lingerMs: 0 }).send({ topic: 't', value: 'a' })
    await expect(failed).rejects.toThrow('millrace acl add --user ANONYMOUS --topic t --allow write')
  })

  it('requires acks all, and is off by default with other acks', async () => {
    await using cluster = await FakeCluster.with('t')
    const client = cluster.client()
    expect(() => client.producer({ acks: 1, idempotent: true })).toThrow('idempotent requires acks "all", not 1')
    await client.producer({ acks: 1, lingerMs: 0 }).sendAll(ofT(['a']))
    await client.producer({ idempotent: false, lingerMs: 0 }).sendAll(ofT(['b']))
    expect(numbersOf(cluster.partition('t', 0).batches)).toEqual([
      [-1, -1, -1, 1],
      [-1, -1, -1, 1],
    ])
    expect(cluster.count(InitProducerIdApi)).toBe(0)
  })
})
