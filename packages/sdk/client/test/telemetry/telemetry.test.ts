import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { FetchApi, ListOffsetsApi, MetadataApi } from '@millrace/protocol'
import { encodeBatch } from '@millrace/records'
import { describe, expect, it } from 'vitest'
import type { ConnectionEvent, RequestEvent } from '../../src/index.ts'
import { FakeCluster } from '../fake-cluster.ts'
import { ScriptedGroup } from '../group/scripted-group.ts'

const TOPIC = 'orders'

function fill(cluster: FakeCluster, count: number): void {
  const records = Array.from({ length: count }, () => ({ timestamp: 1, key: null, value: Buffer.from('x') }))
  cluster.append(TOPIC, 0, encodeBatch(records, {}))
}

describe('the lag of a member', () => {
  it('comes from the answers to its fetches, without a request', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    fill(cluster, 5)
    const group = ScriptedGroup.on(cluster)
    group.committed.set(`${TOPIC}/0`, 0)
    const client = cluster.client()
    const consumer = client.consumer({ group: 'billing', topics: [TOPIC] })
    for await (const { offset } of consumer) {
      // The loop's current record does not count as handled yet.
      const topicPartition = { topic: TOPIC, partition: 0, handled: offset, end: 5, lag: 5 - offset }
      expect(await consumer.lag()).toEqual([topicPartition])
      expect(client.metrics().lag).toEqual([{ group: 'billing', ...topicPartition }])
      if (offset === 3) break
    }
    expect(cluster.count(ListOffsetsApi)).toBe(0)
    expect(client.metrics().lag).toEqual([])
  })

  it('is requested from the broker if no fetch has completed', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    fill(cluster, 5)
    ScriptedGroup.on(cluster).committed.set(`${TOPIC}/0`, 2)
    cluster.script(FetchApi, () => 'silence', 10)
    const consumer = cluster.client().consumer({ group: 'billing', topics: [TOPIC] })
    const running = consumer.run(() => undefined)
    await expect.poll(() => consumer.lag()).toEqual([{ topic: TOPIC, partition: 0, handled: 2, end: 5, lag: 3 }])
    expect(cluster.count(ListOffsetsApi)).toBe(1)
    await consumer.close()
    await running
  })
})

describe('the counter of produce errors', () => {
  it('has the records that were given up before they were sent', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    const client = cluster.client()
    const producer = client.producer({ lingerMs: 60_000, partitioner: ({ value }) => Number(value) })
    const waiting = producer.send({ topic: TOPIC, value: '0' }).catch(() => undefined)
    await expect(producer.send({ topic: TOPIC, value: '1' })).rejects.toThrow('it has partitions 0 to 0')
    await Promise.all([producer.close({ timeoutMs: 0 }), waiting])
    expect(client.metrics().produceErrors).toBe(2)
  })
})

describe('the channels', () => {
  it('report each response, and each connection that was opened or lost', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    const requests: RequestEvent[] = []
    const connections: ConnectionEvent[] = []
    const onRequest = (event: unknown): void => void requests.push(event as RequestEvent)
    const onConnection = (event: unknown): void => void connections.push(event as ConnectionEvent)
    subscribe('millrace:client:request', onRequest)
    subscribe('millrace:client:connection', onConnection)
    const client = cluster.client()
    cluster.script(MetadataApi, () => 'close')
    await client.admin.describeTopic(TOPIC)
    unsubscribe('millrace:client:request', onRequest)
    unsubscribe('millrace:client:connection', onConnection)
    const broker = `127.0.0.1:${cluster.ports[0]}`
    expect(connections.slice(0, 3)).toMatchObject([
      { broker, state: 'opened', error: null },
      { broker, state: 'lost', error: { name: 'ConnectionError' } },
      { broker, state: 'opened' },
    ])
    const metadata = requests.filter(({ api }) => api === MetadataApi.name)
    expect(metadata[0]).toMatchObject({ broker, error: { name: 'ConnectionError' } })
    expect(metadata[1]).toMatchObject({ broker, error: null })
    expect(metadata[1]?.durationMs).toBeGreaterThan(0)
    const counted = client.metrics().requests.find(({ api }) => api === MetadataApi.name)
    expect(counted).toMatchObject({ count: metadata.length, errors: 1 })
  })
})
