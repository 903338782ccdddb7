import { formatAddress } from '@millrace/base'
import type { Client } from '@millrace/client'
import { expect, test } from 'vitest'
import { NodeClientWorld } from '../../server/src/cluster/node-client.ts'
import { createTestCluster, type TestCluster } from '../src/index.ts'

/** Creates a client that is embedded in the given node and uses its inter-node connections. */
function clientIn(cluster: TestCluster, id: number): Client {
  const { broker, config } = cluster.node(id)
  if (broker === null) throw new Error(`node ${id} is no broker`)
  const bootstrap = [formatAddress(config.peer.advertised)]
  const world = new NodeClientWorld(broker.context.world, broker.nodeStreams)
  return world.client({ bootstrap, clientId: 'inside', requestTimeoutMs: 3_000 })
}

test('an embedded client keeps working while other nodes are killed and restarted', async () => {
  await using cluster = await createTestCluster({ nodes: 3, topics: { orders: { partitions: 3 } } })
  const client = clientIn(cluster, 1)
  const producer = client.producer()
  const sent: string[] = []
  for (const id of [2, 3, 2]) {
    cluster.kill(id)
    for (let at = 0; at < 20; at++) {
      const value = `${id}/${sent.length}`
      await producer.send({ topic: 'orders', partition: at % 3, value })
      sent.push(value)
    }
    await cluster.start(id)
    await cluster.inSync()
  }
  const records = await cluster.records('orders')
  expect(records.map(({ value }) => value ?? '').toSorted()).toStrictEqual(sent.toSorted())
  await client.close()
})

test('a client inside of a node needs no login and may do everything, also on a secured cluster', async () => {
  await using cluster = await createTestCluster({
    users: { admin: 'secret' },
    properties: {
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users': 'User:admin',
    },
  })
  const client = clientIn(cluster, 1)
  await client.admin.createTopic({ name: 'orders', partitions: 1 })
  // Together, these records exceed the maximum size of an inter-node frame.
  const value = 'x'.repeat(900_000)
  const producer = client.producer()
  await Promise.all(Array.from({ length: 30 }, () => producer.send({ topic: 'orders', value })))
  const consumer = client.consumer({ assign: [{ topic: 'orders', partition: 0, from: 'earliest' }] })
  let count = 0
  for await (const record of consumer) {
    expect(record.value?.length).toBe(value.length)
    if (++count === 30) break
  }
  await client.close()
})
