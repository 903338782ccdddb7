import { LogHistory } from '@millrace/groups'
import type { TopicImage } from '@millrace/metadata'
import type { PartitionId } from './offset-streams.ts'
import type { Position } from './types.ts'

/** The log of a partition that a group of this broker has committed offsets for. */
export interface WatchedLog extends PartitionId {
  readonly history: LogHistory
  /** The last survey that needed the log. */
  survey: number
  /** What groups had committed at that survey. */
  readonly offsets: Set<number>
  /** For offsets without a record the next one that may have one, as the leader reported. */
  skips: ReadonlyMap<number, number>
}

const NO_SKIPS: ReadonlyMap<number, number> = new Map()

/** The logs that groups read. A topic that was recreated is a different one. */
export class WatchedLogs {
  private readonly topics = new Map<string, { readonly id: string; readonly partitions: Map<number, WatchedLog> }>()

  find({ id, name }: TopicImage, partition: number): WatchedLog | null {
    const topic = this.topics.get(name)
    return topic?.id === id ? (topic.partitions.get(partition) ?? null) : null
  }

  /** Marks a log as needed by a survey, for a group at this offset. Returns it, unless it was marked before. */
  mark({ id, name }: TopicImage, { partition, offset }: Position, survey: number): WatchedLog | null {
    let topic = this.topics.get(name)
    if (topic?.id !== id) this.topics.set(name, (topic = { id, partitions: new Map() }))
    let log = topic.partitions.get(partition)
    if (log === undefined) {
      log = { topicId: id, partition, history: new LogHistory(), survey: -1, offsets: new Set(), skips: NO_SKIPS }
      topic.partitions.set(partition, log)
    }
    const isNew = log.survey !== survey
    log.survey = survey
    if (isNew) log.offsets.clear()
    if (offset >= 0) log.offsets.add(offset)
    return isNew ? log : null
  }

  /** Forgets the logs that the survey did not need. */
  keepOnly(survey: number): void {
    for (const [name, { partitions }] of this.topics) {
      for (const [partition, log] of partitions) if (log.survey !== survey) partitions.delete(partition)
      if (partitions.size === 0) this.topics.delete(name)
    }
  }
}
