import { createClient } from '@millrace/client'
import { expect, onTestFinished, test } from 'vitest'
import { createTestCluster, type TestCluster } from '../src/index.ts'
import { eventually } from './eventually.ts'
import { parseExposition } from './exposition.ts'

type Labels = Readonly<Record<string, string>>

/** Returns a function that sums a `millrace_traffic_*` metric over all nodes. */
async function trafficOf({ http }: TestCluster): Promise<(name: string, labels: Labels) => number | null> {
  const texts = await Promise.all(http.map(async (url) => (await fetch(`${url}/metrics`)).text()))
  const samples = texts.flatMap(parseExposition)
  return (name, labels) => {
    const found = samples.filter(
      (sample) =>
        sample.name === `millrace_traffic_${name}` &&
        Object.entries(labels).every(([label, value]) => sample.labels[label] === value),
    )
    return found.length === 0 ? null : found.reduce((sum, { value }) => sum + value, 0)
  }
}

function clientOf({ bootstrap }: TestCluster, clientId: string): ReturnType<typeof createClient> {
  const client = createClient({ bootstrap, clientId })
  onTestFinished(() => client.close({ timeoutMs: 0 }))
  return client
}

test('nodes count what topics and clients write and read, and how long it takes', async () => {
  await using cluster = await createTestCluster({
    nodes: 3,
    http: true,
    topics: { orders: { partitions: 3 }, idle: {} },
  })
  const shop = clientOf(cluster, 'shop').producer()
  for (let at = 0; at < 30; at++) await shop.send({ topic: 'orders', partition: at % 3, value: 'x'.repeat(1000) })
  const reader = clientOf(cluster, 'reader')
  for await (const _ of reader.consumer({ assign: [{ topic: 'orders' }], until: 'end' }));
  const traffic = await trafficOf(cluster)
  const written = traffic('topic_bytes_in_total', { topic: 'orders' })
  expect(written).toBeGreaterThan(30_000)
  expect(traffic('topic_records_in_total', { topic: 'orders' })).toBe(30)
  expect(traffic('topic_bytes_out_total', { topic: 'orders' })).toBe(written)
  expect(traffic('topic_records_out_total', { topic: 'orders' })).toBe(30)
  expect(traffic('client_bytes_in_total', { user: 'ANONYMOUS', client_id: 'shop' })).toBe(written)
  expect(traffic('client_records_out_total', { user: 'ANONYMOUS', client_id: 'reader' })).toBe(30)
  expect(traffic('client_bytes_in_total', { client_id: 'reader' })).toBeNull()
  for (const labels of [{ topic: 'orders' }, { client_id: 'shop' }]) {
    const prefix = 'topic' in labels ? 'topic' : 'client'
    expect(traffic(`${prefix}_request_seconds_count`, { ...labels, request: 'produce' })).toBe(30)
    expect(traffic(`${prefix}_request_seconds_sum`, { ...labels, request: 'produce' })).toBeGreaterThan(0)
  }
  expect(traffic('topic_request_seconds_count', { topic: 'idle' })).toBeNull()
})

test("a recreated topic's counters start from zero, and a deleted topic's disappear", async () => {
  await using cluster = await createTestCluster({ http: true, topics: { orders: {} } })
  const { admin } = cluster.client
  await cluster.send('orders', [{ value: 'a' }, { value: 'b' }])
  expect((await trafficOf(cluster))('topic_records_in_total', { topic: 'orders' })).toBe(2)
  await admin.deleteTopic('orders')
  expect((await trafficOf(cluster))('topic_records_in_total', { topic: 'orders' })).toBeNull()
  await admin.createTopic({ name: 'orders' })
  await cluster.send('orders', [{ value: 'c' }])
  expect((await trafficOf(cluster))('topic_records_in_total', { topic: 'orders' })).toBe(1)
})

test('a fetch that waits for records is not slow, and a quota shows in the time of its client', async () => {
  await using cluster = await createTestCluster({ http: true, topics: { orders: {} } })
  const reader = clientOf(cluster, 'reader').consumer({ assign: [{ topic: 'orders', from: 'earliest' }] })
  const next = reader[Symbol.asyncIterator]().next()
  const labels = { client_id: 'reader', request: 'fetch' }
  await eventually('some fetches without records', async () => {
    const count = (await trafficOf(cluster))('client_request_seconds_count', labels)
    return count !== null && count >= 2 ? count : null
  })
  const traffic = await trafficOf(cluster)
  const [sum, count] = ['sum', 'count'].map((end) => traffic(`client_request_seconds_${end}`, labels) as number)
  // Each fetch waits half a second for records, which must not count as latency.
  expect((sum as number) / (count as number)).toBeLessThan(0.25)
  await cluster.client.admin.quotas.alter([{ entity: { clientId: 'shop' }, quotas: { producer_byte_rate: 1 } }])
  const shop = clientOf(cluster, 'shop')
  await eventually('the quota', async () => {
    await shop.producer().send({ topic: 'orders', value: 'x' })
    return (await trafficOf(cluster))('client_throttled_seconds_total', { client_id: 'shop' })
  })
  expect((await next).done).toBe(false)
})
