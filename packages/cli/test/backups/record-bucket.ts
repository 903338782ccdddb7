// Uses the given release to record a test bucket with two restore points. Usage: node record-bucket.ts CHECKOUT RELEASE
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import type * as Testing from '@millrace/testing'
import { until } from '../../../node/testing/test/eventually.ts'

const [checkout = '', release = ''] = process.argv.slice(2)
const entry = pathToFileURL(resolve(checkout, 'packages/node/testing/src/index.ts')).href
const { createTestCluster } = (await import(entry)) as typeof Testing
const bucket = mkdtempSync(join(tmpdir(), 'millrace-bucket-'))
const cluster = await createTestCluster({
  properties: {
    'remote.log.storage.url': pathToFileURL(bucket).href,
    'remote.log.owner.lease.ms': '1500',
    'remote.log.manager.task.interval.ms': '20',
    'remote.log.roll.ms': '20',
    'backup.interval.ms': '3600000',
    'backup.retention.ms': '3600000',
  },
})
const { admin } = cluster.client
const forever = { 'retention.ms': '-1' }
const send = (topic: string, ...values: string[]): Promise<unknown> =>
  cluster.send(
    topic,
    values.map((value) => ({ value })),
  )

await until(() => cluster.node(1).broker?.tiering?.ownership.state !== 'unconfirmed')
await admin.createTopic({ name: 'orders', partitions: 1, configs: { ...forever, 'remote.storage.enable': 'true' } })
await admin.createTopic({ name: 'plain', partitions: 1, configs: forever })
await send('orders', 'a', 'b')
await send('plain', 'deleted', 'first')
const { topicId } = await admin.describeTopic('orders')
await until(() => cluster.node(1).broker?.context.image.tierHead(topicId, 0)?.endOffset === 2)
await admin.backUpCluster()

await admin.deleteRecords('plain', 0, 1)
await admin.groups.alterOffsets('readers', [{ topic: 'orders', partition: 0, offset: 1 }])
await admin.scram.set([{ user: 'ann', mechanism: 'SCRAM-SHA-256', password: 'secret' }])
const producer = cluster.client.producer({ transactionalId: 'writer' })
await producer.transaction((tx) => tx.send({ topic: 'plain', value: 'committed' }))
await producer.transaction(async (tx) => {
  await tx.send({ topic: 'plain', value: 'open' })
  await admin.backUpCluster()
})
await cluster.close()

const keys = readdirSync(bucket, { recursive: true, encoding: 'utf8' }).filter((key) =>
  statSync(join(bucket, key)).isFile(),
)
const objects = Object.fromEntries(keys.toSorted().map((key) => [key, readFileSync(join(bucket, key), 'base64')]))
writeFileSync(new URL(`bucket-${release}.json`, import.meta.url), `${JSON.stringify(objects, null, 2)}\n`)
rmSync(bucket, { recursive: true })
