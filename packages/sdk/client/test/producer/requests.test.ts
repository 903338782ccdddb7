import { ProduceApi } from '@millrace/protocol'
import { describe, expect, it } from 'vitest'
import { FakeCluster } from '../fake-cluster.ts'
import { numbered, sendNumbered } from '../numbered-records.ts'
import { failureOf, within } from '../promises.ts'

const TOPIC = 'orders'

describe('a producer and its connections', () => {
  it('repeats all batches in flight in order when every connection breaks', async () => {
    await using cluster = await FakeCluster.with(TOPIC, 6, 2)
    const producer = cluster.client().producer({ lingerMs: 0, batchBytes: 200, maxBatchBytes: 200 })
    const sent = Promise.all(
      Array.from({ length: 600 }, (_, at) =>
        producer.send({ topic: TOPIC, partition: at % 6, value: `r${Math.floor(at / 6)}` }),
      ),
    )
    for (let round = 0; round < 5; round++) {
      await new Promise((resolve) => setTimeout(resolve, 10))
      cluster.cut()
    }
    await sent
    for (let partition = 0; partition < 6; partition++) {
      const firsts = cluster.values(TOPIC, partition).filter((value, at, all) => all.indexOf(value) === at)
      expect(firsts).toEqual(numbered(100))
    }
  })

  it.each(['close', 'half-close', 'silence'] as const)('repeats a batch if the answer is lost by %s', async (how) => {
    await using cluster = await FakeCluster.with(TOPIC)
    cluster.script(ProduceApi, () => how)
    const client = cluster.client()
    const producer = client.producer({ lingerMs: 0, requestTimeoutMs: 1 })
    cluster.time.hurry()
    await sendNumbered(producer, 3)
    expect(cluster.values(TOPIC)).toEqual(numbered(3))
  })

  it('repeats a batch that is missing in the answer', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    cluster.script(ProduceApi, () => ({ responses: [], throttleTimeMs: 0, nodeEndpoints: [] }))
    await sendNumbered(cluster.client().producer({ lingerMs: 0 }), 3)
    expect(cluster.values(TOPIC)).toEqual(numbered(3))
  })

  it('fails if the response is invalid', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    cluster.script(ProduceApi, () => Buffer.from('HTTP/1.1 400 Bad Request\r\n\r\n'))
    const error = await failureOf(sendNumbered(cluster.client().producer({ lingerMs: 0 }), 1))
    expect(error.name).toBe('ProtocolError')
    expect(error.fix).toContain('Kafka listener')
  })

  it('finds the new leader with acks 0 when the old one closes the connection', async () => {
    await using cluster = await FakeCluster.start(2)
    const topic = cluster.topic(TOPIC)
    const producer = cluster.client().producer({ acks: 0, lingerMs: 0 })
    const sent = await sendNumbered(producer, 3)
    expect(sent.map(({ offset }) => offset)).toEqual([-1, -1, -1])
    Object.assign(topic.partitions[0] as object, { leader: 2, epoch: 1 })
    await sendNumbered(producer, 1, 3)
    await expect
      .poll(
        async () => {
          await producer.send({ topic: TOPIC, partition: 0, value: 'later' })
          return cluster.seen.some(({ api, broker }) => api === ProduceApi.name && broker === 2)
        },
        { interval: 20 },
      )
      .toBe(true)
  })

  it('does not wait for a long poll of a consumer of the same client', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    const client = cluster.client()
    const consumer = client.consumer({ assign: [{ topic: TOPIC }], maxWaitMs: 5_000 })
    const first = consumer[Symbol.asyncIterator]().next()
    await new Promise((resolve) => setTimeout(resolve, 50))
    const both = Promise.all([sendNumbered(client.producer({ lingerMs: 0 }), 1), first])
    expect(await within(1_000, both)).toMatchObject([[{ offset: 0 }], { done: false }])
  })
})

it('lookups use the idle connections of a producer instead of opening more', async () => {
  await using cluster = await FakeCluster.with('orders', 3, 3)
  const producer = cluster.client().producer()
  await producer.sendAll([0, 1, 2].map((partition) => ({ topic: 'orders', partition, value: 'x' })))
  const opened = cluster.connections
  for (let round = 0; round < 3; round++) {
    cluster.time.skip(300_000)
    await producer.send({ topic: 'orders', key: 'k', value: 'x' })
  }
  expect(new Set(cluster.seen.filter(({ api }) => api === 'Metadata').map(({ broker }) => broker)).size).toBe(3)
  expect(cluster.connections).toBe(opened)
})
