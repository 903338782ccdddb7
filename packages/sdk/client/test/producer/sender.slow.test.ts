import { ErrorCode } from '@millrace/base'
import { ApiVersionsApi, InitProducerIdApi, MetadataApi, ProduceApi } from '@millrace/protocol'
import { describe, expect, it } from 'vitest'
import { closedAddress } from '../closed-address.ts'
import { FakeCluster } from '../fake-cluster.ts'
import { within } from '../promises.ts'

const TOPIC = 'orders'
const ALWAYS = Number.POSITIVE_INFINITY
/** A time limit well above the timeout under test, and well below all other timeouts. */
const LATE_MS = 10_000
const limited = { deliveryTimeoutMs: 300 }

/** Makes the brokers refuse to assign producer IDs, as they do while there is no controller. */
function withoutProducerIds(cluster: FakeCluster): void {
  const errorCode = ErrorCode.COORDINATOR_LOAD_IN_PROGRESS
  const refusal = { throttleTimeMs: 0, errorCode, producerId: -1, producerEpoch: -1 }
  cluster.script(InitProducerIdApi, () => refusal, ALWAYS)
}

describe('a record fails after deliveryTimeoutMs', () => {
  it('when no broker answers', async () => {
    await using cluster = await FakeCluster.start()
    const producer = cluster.client({ bootstrap: [await closedAddress()] }).producer(limited)
    await expect(within(LATE_MS, producer.send({ topic: TOPIC, value: 'x' }))).rejects.toThrow(/deliveryTimeoutMs/)
  })

  it('when the producer gets no id', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    withoutProducerIds(cluster)
    const producer = cluster.client().producer(limited)
    await expect(within(LATE_MS, producer.send({ topic: TOPIC, value: 'x' }))).rejects.toThrow(/deliveryTimeoutMs/)
  })

  it.each([
    ['the answer to an earlier one', 32 << 20],
    ['room in the buffer', 100],
  ])('while it waits for %s', async (_, bufferBytes) => {
    await using cluster = await FakeCluster.with(TOPIC)
    // Without `lingerMs`, a sparse record would be sent at once instead of waiting.
    const producer = cluster.client().producer({ ...limited, bufferBytes, lingerMs: 5 })
    await producer.send({ topic: TOPIC, value: 'known' })
    cluster.script(ProduceApi, () => 'silence', ALWAYS)
    const first = producer.send({ topic: TOPIC, value: 'first' }).catch(() => undefined)
    await expect.poll(() => producer.stats.recordsInFlight).toBe(1)
    const second = producer.send({ topic: TOPIC, value: 'second' })
    await expect(within(LATE_MS, second)).rejects.toMatchObject({ name: 'TimeoutError', maybeWritten: false })
    await producer.close({ timeoutMs: 0 })
    await first
  })

  it('with an error that names the missing leader', async () => {
    await using cluster = await FakeCluster.start()
    cluster.topic(TOPIC).partitions[0]!.leader = -1
    const producer = cluster.client().producer(limited)
    await expect(within(LATE_MS, producer.send({ topic: TOPIC, value: 'x' }))).rejects.toThrow(/leader/)
  })
})

describe('a producer', () => {
  it('closes in time when it gets no id', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    withoutProducerIds(cluster)
    const producer = cluster.client().producer()
    const sent = producer.send({ topic: TOPIC, value: 'x' }).catch((error: Error) => error)
    await expect.poll(() => cluster.count(InitProducerIdApi)).toBeGreaterThan(0)
    await within(LATE_MS, producer.close({ timeoutMs: 100 }))
    expect(await sent).toMatchObject({ name: 'ClosedError' })
  })

  it('sends a record before its delivery timeout, however long lingerMs is', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    const producer = cluster.client().producer({ lingerMs: 60_000, deliveryTimeoutMs: 2_000 })
    expect(await producer.send({ topic: TOPIC, value: 'x' })).toMatchObject({ offset: 0 })
  })

  it('sends a full buffer without waiting for lingerMs', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    const producer = cluster.client().producer({ bufferBytes: 20_000, lingerMs: 20_000 })
    const records = Array.from({ length: 200 }, () => ({ topic: TOPIC, value: 'x'.repeat(1_000) }))
    const sent = producer.sendAll(records)
    await expect.poll(() => cluster.values(TOPIC).length, { timeout: LATE_MS }).toBeGreaterThan(180)
    await producer.flush()
    expect(await sent).toHaveLength(200)
  })

  it('finds the cluster after a pause in which its first brokers were replaced', async () => {
    await using cluster = await FakeCluster.start(2)
    const [log] = cluster.topic(TOPIC).partitions
    cluster.hidden.add(2)
    const client = cluster.client({ bootstrap: [`127.0.0.1:${cluster.ports[0]}`], metadataMaxAgeMs: 50 })
    const producer = client.producer({ deliveryTimeoutMs: LATE_MS })
    await producer.send({ topic: TOPIC, value: 'first' })
    // Add broker 2, and remove broker 1 only after the client has had time to refresh its metadata.
    cluster.hidden.clear()
    const requested = cluster.count(MetadataApi)
    await expect.poll(() => cluster.count(MetadataApi), { timeout: LATE_MS }).toBeGreaterThan(requested + 1)
    cluster.hidden.add(1)
    log!.leader = 2
    cluster.script(ApiVersionsApi, ({ broker }) => (broker === 1 ? 'close' : 'pass'), ALWAYS)
    cluster.cut()
    expect(await producer.send({ topic: TOPIC, value: 'second' })).toMatchObject({ offset: 1 })
  })
})
