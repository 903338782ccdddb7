import { json, text } from '@millrace/client'
import { type App, collect, type Partitioner, streams, type Worker } from '@millrace/streams'
import type { TestCluster } from '@millrace/testing'
import { partitionBy } from '../../../src/run/partitions/key-encoder.ts'
import { LOG } from '../application.ts'
import { startWorker, stateFolder } from '../workers.ts'

export const KEYS = Array.from({ length: 24 }, (_, id) => `key-${id}`)

/** Writes the values of each key of `events` to `out`, in the order in which they were processed. */
export function collecting(name = 'app', step = 'seen', declared: { partitioner?: Partitioner } = {}): App {
  const app = streams(name)
  app
    .stream('events', { value: text, ...declared })
    .aggregate(step, { all: collect((value: string) => value) })
    .map(({ all }) => all.join(''))
    .to('out')
  return app
}

export async function start(
  cluster: TestCluster,
  app: App,
  options: Partial<Parameters<App['run']>[0]> = {},
): Promise<Worker> {
  return startWorker(cluster, app, { stateDir: await stateFolder(), log: LOG, ...options })
}

let latest = 0

/** Returns a record for each key, as a producer writes them that knows of `count` partitions. */
export function placed(
  value: string | null,
  count: number,
  { partitioner = 'murmur2', timestamp }: { readonly partitioner?: Partitioner; readonly timestamp?: number } = {},
): { key: string; value: string | null; partition: number; timestamp: number }[] {
  // Records of one key in different partitions are ordered by their timestamps, so no two calls get the same.
  const own = (latest = Math.max(latest + 1, Date.now()))
  return KEYS.map((key) => ({
    key,
    value,
    partition: partitionBy(partitioner, Buffer.from(key), count),
    timestamp: timestamp ?? own,
  }))
}

/** Returns the last result of each key. */
export async function results(cluster: TestCluster): Promise<object> {
  return Object.fromEntries((await cluster.records('out', { value: json() })).map(({ key, value }) => [key, value]))
}

export function each(result: unknown): object {
  return Object.fromEntries(KEYS.map((key) => [key, result]))
}

/** Deletes all records of a topic, as its retention would. */
export async function expire({ client: { admin } }: TestCluster, topic: string, partitions: number): Promise<void> {
  for (let partition = 0; partition < partitions; partition++)
    await admin.deleteRecords(topic, partition, (await admin.offsets(topic, partition)).latest)
}
