import { partitionOfKey, type RecordHeader, type SentRecord } from '@millrace/client'
import { changelogTopic } from '../../graph/topology.ts'
import { NO_HEADERS } from '../../row.ts'
import { inOrder, ROW_HEADERS, type StoreChange } from '../../task/store.ts'
import type { OutputRecord } from '../../task/task-options.ts'
import { toTimestamp, withAnyTime } from '../../task/topic-limits.ts'
import type { TaskScope } from '../input/logs.ts'
import type { RunSettings } from '../options.ts'
import type { World } from '../world.ts'
import { markerPeriod, PERIOD } from './old-results.ts'
import type { CommitRecord } from './outputs.ts'
import type { PartitionCounts } from '../partitions/counts.ts'
import type { WrittenTopics } from './written-topics.ts'

interface CommitRecordsDeps extends TaskScope {
  readonly world: Pick<World, 'wallMs'>
  readonly settings: Pick<RunSettings, 'clock'>
  readonly counts: PartitionCounts
}

/** Turns the results and state changes of a task into the records of its commits. */
export class CommitRecords {
  private readonly partition: number
  private readonly counts: PartitionCounts
  private readonly written: Pick<WrittenTopics, 'limits' | 'retentionMs'>
  private readonly now: () => number
  /** The changelog topic of each store. `stores` is the reverse mapping. */
  private readonly topics: ReadonlyMap<string, string>
  private readonly stores: ReadonlyMap<string, string>

  constructor(task: CommitRecordsDeps, written: Pick<WrittenTopics, 'limits' | 'retentionMs'>) {
    const { world, settings, topology, subTopology, partition, counts } = task
    this.now = () => settings.clock?.now() ?? world.wallMs()
    this.partition = partition
    this.counts = counts
    this.written = written
    this.topics = new Map(subTopology.stores.map((store) => [store.name, changelogTopic(topology.name, store)]))
    this.stores = new Map(Array.from(this.topics, ([store, topic]) => [topic, store]))
  }

  ofResult({
    topic,
    key,
    value,
    headers,
    timestamp: time,
    partition: given,
    partitionKey,
  }: OutputRecord): CommitRecord {
    const partition = partitionKey === undefined ? given : partitionOfKey(partitionKey, this.counts.get(topic) ?? 1)
    const timestamp = toTimestamp(time)
    const record: CommitRecord =
      partition === undefined
        ? { topic, key, value, headers, timestamp }
        : { topic, partition, key, value, headers, timestamp }
    const retentionMs = this.written.retentionMs(topic)
    const period = retentionMs === Infinity ? undefined : markerPeriod(timestamp, retentionMs, this.now())
    return period === undefined ? record : Object.assign(record, { [PERIOD]: period })
  }

  /** Returns the changelog records, grouped in the order in which they must be written. */
  ofChanges(changes: readonly StoreChange[], now: number): CommitRecord[][] {
    const { partition } = this
    const toRecord = ({ store, key, value, timestamp, rowHeaders }: StoreChange): CommitRecord => {
      const topic = this.topics.get(store) as string
      const record = {
        topic,
        partition,
        key,
        value,
        headers: changelogHeaders(rowHeaders),
        timestamp: toTimestamp(timestamp),
      }
      return withAnyTime(record, this.written.limits(topic), now)
    }
    return inOrder(changes).map((group) => group.map(toRecord))
  }

  /** Returns the offset after the last change of each store. */
  changelogPositions(sent: readonly SentRecord[]): Record<string, number> {
    const positions: Record<string, number> = {}
    for (const { topic, offset } of sent) {
      const store = this.stores.get(topic)
      if (store !== undefined) positions[store] = Math.max(positions[store] ?? 0, offset + 1)
    }
    return positions
  }
}

export function changelogHeaders(rowHeaders: StoreChange['rowHeaders']): readonly RecordHeader[] {
  return rowHeaders ? [{ key: ROW_HEADERS, value: rowHeaders }] : NO_HEADERS
}
