import { ErrorCode } from '@millrace/base'
import { MetadataApi } from '@millrace/protocol'
import { describe, expect, it } from 'vitest'
import { createClient } from '../../src/client.ts'
import { closedAddress } from '../closed-address.ts'
import { FakeCluster } from '../fake-cluster.ts'
import { failureOf, within } from '../promises.ts'

const TOPIC = 'orders'
const ALWAYS = Number.POSITIVE_INFINITY

describe('a record', () => {
  it('does not fail because another call asks for a topic that the user may not see', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    cluster.topic('secret')
    const mayAnswer = Promise.withResolvers<'pass'>()
    cluster.script(MetadataApi, () => mayAnswer.promise, ALWAYS)
    const hidden = { errorCode: ErrorCode.TOPIC_AUTHORIZATION_FAILED, partitions: [] }
    cluster.alterTopics(({ name }) => (name === 'secret' ? hidden : {}), ALWAYS)
    const client = cluster.client()
    const partitions = ['secret', TOPIC].map((topic) => ({ topic, partition: 0 }))
    const refused = client.admin.partitionOffsets(partitions, 'latest').catch((error: Error) => error)
    await expect.poll(() => cluster.count(MetadataApi)).toBeGreaterThan(0)
    const sent = client.producer().send({ topic: TOPIC, value: 'x' })
    mayAnswer.resolve('pass')
    expect(await sent).toMatchObject({ offset: 0 })
    expect(await refused).toBeInstanceOf(Error)
  })

  it.each([0, 1, 3])('goes to a partition that %i brokers do not know yet', async (times) => {
    await using cluster = await FakeCluster.start()
    const topic = cluster.topic(TOPIC)
    const producer = cluster.client().producer()
    await producer.send({ topic: TOPIC, value: 'a' })
    topic.partitions.push({ leader: 1, epoch: 0, start: 0, batches: [] })
    cluster.alterTopics(({ partitions }) => ({ partitions: partitions.slice(0, 1) }), times)
    expect(await producer.send({ topic: TOPIC, partition: 1, value: 'b' })).toMatchObject({ partition: 1, offset: 0 })
  })
})

describe('a client that looks for its cluster', () => {
  it('tries the next bootstrap server if one refuses connections or does not answer', async () => {
    await using cluster = await FakeCluster.with(TOPIC, 1, 2)
    cluster.script(MetadataApi, () => 'silence')
    const bootstrap = [await closedAddress(), ...cluster.ports.map((port) => `127.0.0.1:${port}`)]
    const client = cluster.client({ bootstrap, requestTimeoutMs: 300 })
    expect((await client.admin.listTopics()).map(({ name }) => name)).toEqual([TOPIC])
  })

  it('tries brokers that failed recently last', async () => {
    await using cluster = await FakeCluster.start(2)
    const client = cluster.client({ requestTimeoutMs: 1_000 })
    cluster.script(MetadataApi, () => 'silence')
    await client.admin.listTopics()
    cluster.script(MetadataApi, ({ broker }) => (broker === 1 ? 'silence' : 'pass'))
    expect(await within(500, client.admin.listTopics())).toEqual([])
  })

  it('uses the bootstrap servers again when all known brokers are gone', async () => {
    await using cluster = await FakeCluster.start(2)
    const client = cluster.client()
    await client.admin.listTopics()
    cluster.cut()
    expect(await client.admin.listTopics()).toEqual([])
  })

  it('writes an IPv6 address with brackets', async () => {
    const client = createClient({ bootstrap: ['[::1]:1'], retryTimeoutMs: 0, connectTimeoutMs: 500 })
    const error = await failureOf(client.admin.listTopics())
    expect(error.message).toContain('[::1]:1')
    expect(error.fix).toContain('Check that the cluster')
    await client.close()
  })

  it('refuses an empty bootstrap list', () => {
    expect(() => createClient({ bootstrap: [] })).toThrow('the list of broker addresses is empty')
  })

  it('shares one connection between concurrent calls', async () => {
    await using cluster = await FakeCluster.start()
    const client = cluster.client()
    await Promise.all(Array.from({ length: 20 }, () => client.admin.listTopics()))
    expect(cluster.connections).toBe(1)
  })

  it('works with a broker that supports only an old version of ApiVersions', async () => {
    const { ApiVersionsApi } = await import('@millrace/protocol')
    await using cluster = await FakeCluster.start()
    cluster.script(ApiVersionsApi, () => {
      const old = Buffer.alloc(4 + 4 + 2 + 4 + 6)
      old.writeInt32BE(old.length - 4, 0)
      old.writeInt32BE(1, 4)
      old.writeInt16BE(ErrorCode.UNSUPPORTED_VERSION, 8)
      old.writeInt32BE(1, 10)
      old.writeInt16BE(18, 14)
      old.writeInt16BE(0, 16)
      old.writeInt16BE(2, 18)
      return old
    })
    expect(await cluster.client().admin.listTopics()).toEqual([])
    expect(cluster.count(ApiVersionsApi)).toBe(2)
  })
})
