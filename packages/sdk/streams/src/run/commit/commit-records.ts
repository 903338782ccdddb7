import { partitionOfKey, type RecordHeader, type SentRecord } from '@millrace/client'
import { changelogTopic } from '../../graph/topology.ts'
import { NO_HEADERS } from '../../row.ts'
import { inOrder, ROW_HEADERS, type StoreChange } from '../../task/store.ts'
import type { OutputRecord } from '../../task/task-options.ts'
import { toTimestamp, withAnyTime } from '../../task/topic-limits.ts'
import type { TaskScope } from '../input/logs.ts'
import type { CommitRecord } from './outputs.ts'
import type { PartitionCounts } from '../partitions/counts.ts'
import type { WrittenTopics } from './written-topics.ts'

/** Turns the results and state changes of a task into the records of its commits. */
export class CommitRecords {
  private readonly partition: number
  private readonly counts: PartitionCounts
  private readonly written: Pick<WrittenTopics, 'limits'>
  /** The changelog topic of each store. `stores` is the reverse mapping. */
  private readonly topics: ReadonlyMap<string, string>
  private readonly stores: ReadonlyMap<string, string>

  constructor(task: TaskScope & { readonly counts: PartitionCounts }, written: Pick<WrittenTopics, 'limits'>) {
    const { topology, subTopology, partition, counts } = task
    this.partition = partition
    this.counts = counts
    this.written = written
    this.topics = new Map(subTopology.stores.map((store) => [store.name, changelogTopic(topology.name, store)]))
    this.stores = new Map(Array.from(this.topics, ([store, topic]) => [topic, store]))
  }

  ofResult(record: OutputRecord): CommitRecord {
    const { topic, key, value, headers, partition: given, partitionKey } = record
    const timestamp = toTimestamp(record.timestamp)
    if (partitionKey === undefined && timestamp === record.timestamp) return record as CommitRecord
    const partition = partitionKey === undefined ? given : partitionOfKey(partitionKey, this.counts.get(topic) ?? 1)
    if (partition === undefined) return { topic, key, value, headers, timestamp }
    return { topic, partition, key, value, headers, timestamp }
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
