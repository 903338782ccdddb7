import { schemaRegistry } from '@millrace/registry'
import { expect, it } from 'vitest'
import { createTestCluster } from '../../src/index.ts'
import { createTopic, encode, ORDER, outcome, PAYLOADS } from './validated-cluster.ts'

it('a stopping leader validates records until it has handed over its partitions', async () => {
  await using cluster = await createTestCluster({ nodes: 3, secured: false, registry: true })
  await createTopic(cluster, 'orders', PAYLOADS)
  const value = await encode(schemaRegistry({ url: cluster.registry }).avro({ schema: ORDER }), 'orders', { item: 'a' })
  const producer = cluster.client.producer({ lingerMs: 0, deliveryTimeoutMs: 20_000 })
  await producer.send({ topic: 'orders', value })
  const leader = await cluster.leader('orders')
  const others = [1, 2, 3].filter((id) => id !== leader)
  for (const id of others) cluster.pause(id)
  const stopping = cluster.stop(leader)
  try {
    expect(await outcome(producer.send({ topic: 'orders', value: 'plain' }))).toBe('the value has no schema ID')
  } finally {
    for (const id of others) cluster.resume(id)
    await stopping
  }
})
