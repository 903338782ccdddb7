import { FetchApi } from '@millrace/protocol'
import { describe, expect, it } from 'vitest'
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
