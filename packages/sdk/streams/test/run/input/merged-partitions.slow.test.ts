import { type ConsumedRecord, json, text } from '@millrace/client'
import { streams } from '@millrace/streams'
import { expect, it } from 'vitest'
import { PROCESS } from '../../../src/run/process-world.ts'
import { readMerged } from '../../../src/run/input/merged-partitions.ts'
import { collecting, start } from '../partitions/counting.ts'
import { startCluster } from '../workers.ts'

it('merges partitions by timestamp, in batches whose size does not grow with the partition count', async () => {
  const [topic, partitions, end, perSend] = ['events', 8, 4_000, 1_000]
  await using cluster = await startCluster()
  const { client } = cluster
  await client.admin.createTopic({ name: topic, partitions })
  const times = Array.from({ length: partitions * end }, (_, at) => at)
  const records = times.map((timestamp) => ({ topic, partition: timestamp % partitions, value: '', timestamp }))
  await using producer = client.producer()
  for (let at = 0; at < records.length; at += perSend) await producer.sendAll(records.slice(at, at + perSend))

  const backlogs = Array.from({ length: partitions }, (_, partition) => ({ assignment: { topic, partition }, end }))
  const [batches, topology] = [[] as (readonly ConsumedRecord[])[], collecting().topology()]
  for await (const batch of readMerged({ world: PROCESS, client, topology }, backlogs, new AbortController().signal))
    batches.push(batch)

  expect(batches.flat().map(({ timestamp }) => timestamp)).toEqual(times)
  expect(Math.max(...batches.map(({ length }) => length))).toBeLessThanOrEqual(10_000)
})

/** The old value of a key is behind newer records in its partition, and its new value is before an older one. */
function unsorted(id: number) {
  const at = Date.now() - 1_000
  return [
    { key: '0', value: 'other', partition: 0, timestamp: at + 5 },
    { key: '0', value: 'other', partition: 0, timestamp: at + 6 },
    { key: `{"id": ${id}}`, value: 'old', partition: 0, timestamp: at },
    { key: `{"id":${id}}`, value: 'new', partition: 1, timestamp: at + 2 },
    { key: '1', value: 'other', partition: 1, timestamp: at - 5 },
  ]
}

it.each(['table', 'globalTable'] as const)('a %s ends with the newest value in unsorted partitions', async (kind) => {
  await using cluster = await startCluster({ topics: { rows: { partitions: 2 }, events: { partitions: 2 } } })
  const app = streams('app')
  app[kind]('rows', { key: json(), value: text })
  app.stream('events').to('out')
  await cluster.send('rows', unsorted(1))
  await using worker = await start(cluster, app)
  const rows = worker.store<string, unknown>('rows')
  await expect.poll(() => rows.get(1)).toBe('other')
  // The open transaction makes the old value arrive last.
  await using producer = cluster.client.producer({ transactionalId: 'slow' })
  await producer.transaction(async (transaction) => {
    const [early, late] = [unsorted(2).slice(0, 3), unsorted(2).slice(3)]
    await transaction.sendAll(early.map((record) => ({ ...record, topic: 'rows' })))
    await cluster.send('rows', late)
  })
  await cluster.send('rows', [{ key: '2', value: 'last', partition: 0 }])
  await expect.poll(() => rows.get(2)).toBe('last')
  expect([await rows.get({ id: 1 }), await rows.get({ id: 2 })]).toEqual(['new', 'new'])
})

it('a new table is loaded from unsorted partitions in the order of each key', async () => {
  await using cluster = await startCluster({ topics: { rows: { partitions: 2 } } })
  const version = (name: string) => {
    const app = streams('app')
    app.table('rows', { key: json(), value: text, name })
    return app
  }
  await cluster.send('rows', unsorted(1))
  await using first = await start(cluster, version('first'))
  await cluster.caughtUp('app')
  await first.close()
  await using worker = await start(cluster, version('second'), { dropState: ['first'] })
  expect(await worker.store<string, unknown>('second').get({ id: 1 })).toBe('new')
})
