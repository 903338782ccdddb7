import { expect, it } from 'vitest'
import { PROCESS } from '../../../src/run/process-world.ts'
import { readMerged } from '../../../src/run/input/merged-partitions.ts'
import { startCluster } from '../workers.ts'

it('merges partitions by timestamp, in batches whose size does not grow with the partition count', async () => {
  const [topic, partitions, end, perSend] = ['rates', 8, 4_000, 1_000]
  await using cluster = await startCluster()
  const { client } = cluster
  await client.admin.createTopic({ name: topic, partitions })
  const times = Array.from({ length: partitions * end }, (_, at) => at)
  const records = times.map((timestamp) => ({ topic, partition: timestamp % partitions, value: '', timestamp }))
  await using producer = client.producer()
  for (let at = 0; at < records.length; at += perSend) await producer.sendAll(records.slice(at, at + perSend))

  const backlogs = Array.from({ length: partitions }, (_, partition) => ({ assignment: { topic, partition }, end }))
  const batches = []
  for await (const batch of readMerged({ world: PROCESS, client }, backlogs, new AbortController().signal))
    batches.push(batch)

  expect(batches.flat().map(({ timestamp }) => timestamp)).toEqual(times)
  expect(Math.max(...batches.map(({ length }) => length))).toBeLessThanOrEqual(10_000)
})
