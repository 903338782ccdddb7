import { LogHistory } from '@millrace/groups'
import type { TopicImage } from '@millrace/metadata'
import type { PartitionId } from './offset-streams.ts'
import type { Position } from './types.ts'

/** A partition log for which one of this broker's groups has committed offsets. */
export interface WatchedLog extends PartitionId {
  readonly history: LogHistory
  /** The last scan that needed the log. */
  scan: number
  /** The offsets that groups had committed as of the last scan. */
  readonly offsets: Set<number>
  /** Maps an offset that has no readable record to the next offset that may have one, as reported by the leader. */
  skips: ReadonlyMap<number, number>
}

const NO_SKIPS: ReadonlyMap<number, number> = new Map()

/** The logs that this broker's groups consume. A recreated topic counts as a different topic. */
export class WatchedLogs {
  private readonly topics = new Map<string, { readonly id: string; readonly partitions: Map<number, WatchedLog> }>()

  find({ id, name }: TopicImage, partition: number): WatchedLog | null {
    const topic = this.topics.get(name)
    return topic?.id === id ? (topic.partitions.get(partition) ?? null) : null
  }

  /**
   * Marks a partition's log as needed by this scan, and adds the group's committed offset to it. Returns the log on the
   * first call for that partition in a scan, and null on later calls.
   */
  mark({ id, name }: TopicImage, { partition, offset }: Position, scan: number): WatchedLog | null {
    let topic = this.topics.get(name)
    if (topic?.id !== id) this.topics.set(name, (topic = { id, partitions: new Map() }))
    let log = topic.partitions.get(partition)
    if (log === undefined) {
      log = { topicId: id, partition, history: new LogHistory(), scan: -1, offsets: new Set(), skips: NO_SKIPS }
      topic.partitions.set(partition, log)
    }
    const isNew = log.scan !== scan
    log.scan = scan
    if (isNew) log.offsets.clear()
    if (offset >= 0) log.offsets.add(offset)
    return isNew ? log : null
  }

  /** Forgets the logs that the scan did not need. */
  keepOnly(scan: number): void {
    for (const [name, { partitions }] of this.topics) {
      for (const [partition, log] of partitions) if (log.scan !== scan) partitions.delete(partition)
      if (partitions.size === 0) this.topics.delete(name)
    }
  }
}
