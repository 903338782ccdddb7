// The one test with real processes that `npm test` runs.
import { createClient } from '@millrace/client'
import { expect, it, onTestFinished } from 'vitest'
import { ClusterView } from '../src/harness/cluster/cluster-view.ts'
import { startCluster } from '../src/harness/cluster/local-cluster.ts'

const TOPIC = 'orders'

it('three nodes take records, lose the leader, and serve all of them', async () => {
  const cluster = await startCluster(3)
  onTestFinished(() => cluster.close())
  await using client = createClient({ bootstrap: cluster.bootstrap })
  await client.admin.createTopic({ name: TOPIC, partitions: 1, replicationFactor: 3 })
  const producer = client.producer()
  const values = Array.from({ length: 200 }, (_, at) => `order ${at}`)
  const send = (some: string[]) => producer.sendAll(some.map((value) => ({ topic: TOPIC, value })))

  await send(values.slice(0, 100))
  const { leader } = await new ClusterView(cluster).partition(TOPIC)
  await cluster.node(leader).kill('SIGKILL')
  await send(values.slice(100))

  const read: string[] = []
  for await (const { value } of client.consumer({ assign: [{ topic: TOPIC, from: 'earliest' }] }))
    if (read.push(Buffer.from(value ?? []).toString()) === values.length) break
  expect(read).toEqual(values)
})
