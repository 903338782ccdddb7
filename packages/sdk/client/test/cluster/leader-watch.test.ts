import { DeleteGroupsApi, FetchApi, MetadataApi, ProduceApi } from '@millrace/protocol'
import { describe, expect, it, vi } from 'vitest'
import { text } from '../../src/index.ts'
import { FakeCluster } from '../fake-cluster.ts'

const TOPIC = 'orders'
const HOUR_MS = 3_600_000

describe('a consumer whose fetch gets no answer', () => {
  it('reads on at the new leader without waiting for the timeout', async () => {
    await using cluster = await FakeCluster.with(TOPIC, 1, 2)
    cluster.write(TOPIC, 0, 'a')
    cluster.script(FetchApi, () => {
      Object.assign(cluster.partition(TOPIC, 0), { leader: 2, epoch: 1 })
      cluster.time.hurry()
      return 'silence'
    })
    const client = cluster.client({ requestTimeoutMs: HOUR_MS })
    for await (const { value } of client.consumer({ assign: [{ topic: TOPIC }], value: text })) {
      expect(value).toBe('a')
      break
    }
  })

  it('asks again after requestTimeoutMs', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    cluster.write(TOPIC, 0, 'a')
    const requested = Promise.withResolvers<void>()
    cluster.script(FetchApi, () => {
      requested.resolve()
      return 'silence'
    })
    const client = cluster.client({ requestTimeoutMs: 5_000 })
    const records = client.consumer({ assign: [{ topic: TOPIC }], maxWaitMs: 100, value: text })[Symbol.asyncIterator]()
    const first = records.next()
    await requested.promise
    cluster.time.skip(5_100)
    await expect.poll(() => cluster.count(FetchApi), { timeout: 20_000 }).toBeGreaterThan(1)
    expect((await first).value).toMatchObject({ value: 'a' })
  })
})

describe('a producer whose request gets no response', () => {
  it.each(['all', 1] as const)(
    'with acks %s writes to the new leader without waiting for the timeout',
    async (acks) => {
      await using cluster = await FakeCluster.with(TOPIC, 1, 2)
      cluster.script(ProduceApi, () => {
        Object.assign(cluster.partition(TOPIC, 0), { leader: 2, epoch: 1 })
        cluster.time.hurry()
        return 'silence'
      })
      const producer = cluster.client().producer({ acks, requestTimeoutMs: HOUR_MS, deliveryTimeoutMs: 2 * HOUR_MS })
      await producer.send({ topic: TOPIC, value: 'a' })
      expect(cluster.values(TOPIC)).toEqual(['a'])
    },
  )

  it('without idempotence does not repeat a batch whose leader is merely slow', async () => {
    await using cluster = await FakeCluster.with(TOPIC, 3, 2)
    cluster.script(ProduceApi, async ({ request, broker }) => {
      const response = cluster.produce(request, broker)
      Object.assign(cluster.partition(TOPIC, 0), { leader: 2, epoch: 1 })
      const lookups = cluster.count(MetadataApi)
      cluster.time.hurry()
      await vi.waitUntil(() => cluster.count(MetadataApi) > lookups + 2, { timeout: 20_000 })
      return response
    })
    const producer = cluster.client().producer({ acks: 1, lingerMs: 10_000 })
    const sent = producer.sendAll([0, 2].map((partition) => ({ topic: TOPIC, partition, value: 'a' })))
    await Promise.all([sent, producer.flush()])
    expect([cluster.values(TOPIC, 0), cluster.values(TOPIC, 2)]).toEqual([['a'], ['a']])
  })
})

it('a request follows its coordinator although the former one is still in the cluster', async () => {
  await using cluster = await FakeCluster.start(2)
  cluster.coordinateGroups()
  cluster.script(DeleteGroupsApi, () => {
    cluster.forgetScripts()
    cluster.coordinateGroups(2)
    cluster.script(DeleteGroupsApi, () => ({ throttleTimeMs: 0, results: [{ groupId: 'g', errorCode: 0 }] }))
    cluster.time.hurry()
    return 'silence'
  })
  await cluster.client({ requestTimeoutMs: HOUR_MS, retryTimeoutMs: HOUR_MS }).admin.groups.delete('g')
  expect(cluster.seen.filter(({ api }) => api === DeleteGroupsApi.name).map(({ broker }) => broker)).toEqual([1, 2])
})
