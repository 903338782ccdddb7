import { restoreCount } from '@millrace/base'
import type { Client, ConsumedRecord, NewOffset } from '@millrace/client'
import { tailStart } from '@millrace/client/internal'
import type { KeyGroup } from '../../graph/placement.ts'
import { changelogTopic } from '../../graph/topology.ts'
import { orNothing } from '../../steps/tables.ts'
import { findTopics } from '../topics.ts'

/** How many offsets are read at each end of a partition. */
const SAMPLE_SIZE = 1_000

/** A key that has state, with the partition of that state. */
export interface StoredKey {
  readonly key: unknown
  readonly partition: number
}

/** Returns the first and the last keyed records of each partition. The first are those after the offsets in `from`. */
export async function sampleRecords(
  client: Client,
  { topic, partitions }: { readonly topic: string; readonly partitions: number },
  from: readonly NewOffset[] = [],
): Promise<ConsumedRecord[]> {
  const sample: ConsumedRecord[] = []
  const all = Array.from({ length: partitions }, (_, partition) => ({ topic, partition }))
  const [starts, ends] = await Promise.all([
    client.admin.partitionOffsets(all, 'earliest'),
    client.admin.partitionOffsets(all, 'last-stable'),
  ])
  for (const { partition } of all) {
    const [start, end] = [starts[partition] ?? 0, ends[partition] ?? 0]
    const first = Math.max(start, from.find((at) => at.topic === topic && at.partition === partition)?.offset ?? 0)
    const restores = restoreCount(client.cachedMetadata(topic))
    const last = await tailStart(client.admin, { topic, partition, start, end, restores }, { count: SAMPLE_SIZE })
    for (const offset of first < last ? [first, last] : last < end ? [last] : []) {
      let left = SAMPLE_SIZE
      for await (const record of client.consumer({ assign: [{ topic, partition, from: { offset } }], until: 'end' })) {
        if (record.key !== null) sample.push(record)
        if (--left === 0) break
      }
    }
  }
  return sample
}

/** Returns keys from the changelogs of a group's steps. */
export async function sampleState(client: Client, application: string, { steps }: KeyGroup): Promise<StoredKey[]> {
  // Timers and the subscribers of a foreign-key join are not stored under the keys of records.
  const stores = steps
    .flatMap((step) => (step.type === 'answer' ? [] : step.stores))
    .filter(({ writeOrder }) => writeOrder !== 'around')
  const byTopic = new Map(stores.map((store) => [changelogTopic(application, store), store.keys]))
  const sample: StoredKey[] = []
  for (const { name: topic, partitions } of byTopic.size === 0 ? [] : await findTopics(client, [...byTopic.keys()]))
    for (const record of await sampleRecords(client, { topic, partitions: partitions.length })) {
      const keys = byTopic.get(topic)
      const key = orNothing(() => keys?.recordKey(keys.decode(record.key as Uint8Array, { topic, part: 'key' }))).value
      if (key !== null && key !== undefined) sample.push({ key, partition: record.partition })
    }
  return sample
}
