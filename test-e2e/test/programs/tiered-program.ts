// Reads a record that exists only in tiered storage, and prints its key. The bucket URL is given as an argument.
// `installation.test.ts` runs this program in a separate project.
import { setTimeout } from 'node:timers/promises'
import { text } from '@millrace/client'
import { createTestCluster } from '@millrace/testing'

const properties = { 'remote.log.storage.url': process.argv[2] ?? '' }
const configs = { 'remote.storage.enable': 'true', 'segment.bytes': '1048576', 'local.retention.bytes': '1' }
const cluster = await createTestCluster({ nodes: 1, tieredStorage: true, properties })
const { client } = cluster
await client.admin.createTopic({ name: 'orders', partitions: 1, configs })
const producer = client.producer({ compression: 'none' })
for (const key of ['first', 'second', 'third'])
  await producer.send({ topic: 'orders', key, value: 'x'.repeat(900_000) })

const partitions = [{ topic: 'orders', partition: 0 }]
while ((await client.admin.partitionOffsets(partitions, 'earliest-local'))[0] === 0) await setTimeout(100)
for await (const { key } of client.consumer({ group: 'replay', topics: ['orders'], key: text })) {
  process.stdout.write(String(key))
  break
}
await cluster.close()
