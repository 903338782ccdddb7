// A typical first program. `installation.test.ts` compiles and runs it in a separate project.
import { type Client, createClient, text } from '@millrace/client'
import { createTestCluster } from '@millrace/testing'

const NUMBER_OF_ORDERS = 20

await using cluster = await createTestCluster()
await using client: Client = createClient({ bootstrap: cluster.bootstrap })
// The test cluster's client must be assignable to the `Client` type that the user imports.
const admin: Client = cluster.client
await admin.admin.createTopic({ name: 'orders', partitions: 3 })

const producer = client.producer({ compression: 'lz4' })
const orders = Array.from({ length: NUMBER_OF_ORDERS }, (_, at) => `order ${at}`)
await producer.sendAll(orders.map((value, at) => ({ topic: 'orders', key: `customer-${at}`, value })))

const read = new Set<string | null>()
for await (const order of client.consumer({ group: 'billing', topics: ['orders'], value: text })) {
  read.add(order.value)
  if (read.size === NUMBER_OF_ORDERS) break
}
process.stdout.write(`${process.version} read ${orders.filter((order) => read.has(order)).length} orders\n`)
