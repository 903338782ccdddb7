import type { TopicPartition } from '@millrace/client'

/** The schema that every format has, one that it has to load, one that a blocker withholds, and one that does not exist. */
export type Schema = 'cached' | 'loaded' | 'withheld' | 'unknown'

/** A record of the writer, and what has become of it. */
export interface Written {
  readonly id: number
  readonly log: Log
  readonly key: string
  readonly schema: Schema
  /** Null until it is acknowledged, with its transaction if it has one. */
  offset: number | null
  /** Whether compaction may remove it. */
  isReplaced: boolean
  /** A record that is `given-up` is treated as handled if it is among the dead letters. */
  outcome: 'none' | 'given-up' | 'handled'
}

export function nameOf({ topic, partition }: TopicPartition): string {
  return `${topic}-${partition}`
}

/** A partition of one topic, not of a later one with the same name. */
export class Log {
  readonly name: string
  readonly topicPartition: TopicPartition
  readonly topicId: string
  readonly records: Written[] = []
  /** The group need not handle the records below this. Null while a group that begins at the end has not shown where that was. */
  start: number | null
  /** The highest offset that a member has tried to commit, and the member. */
  committed = { offset: 0, by: '' }
  /** The offset after the highest one that was handed out. */
  reached = 0
  isDeleted = false
  /** Whether offsets were used again after an unclean election, so that a commit may mean a lost record. */
  hasDiverged = false

  constructor(topicPartition: TopicPartition, topicId: string, start: number | null) {
    this.name = nameOf(topicPartition)
    this.topicPartition = topicPartition
    this.topicId = topicId
    this.start = start
  }

  /** The records that the group must handle, in order. */
  get due(): readonly (Written & { readonly offset: number })[] {
    const isDue = (one: Written): one is Written & { readonly offset: number } =>
      one.offset !== null && one.offset >= (this.start ?? 0) && !one.isReplaced
    return this.records.filter(isDue)
  }

  /** The offset of the first record that is due and not handled; Infinity if there is none. */
  get firstOpen(): number {
    return this.due.find(({ outcome }) => outcome === 'none')?.offset ?? Number.POSITIVE_INFINITY
  }
}

/** What was written, handled and committed in a run. */
export class Logs {
  readonly records: Written[] = []
  /** The partitions in which a program has sought, by name. Their records may be handled twice. */
  readonly sought = new Set<string>()
  private readonly all: Log[] = []
  private readonly skipped: (detail: string) => void

  /** `skipped` is called when a commit has passed a record that is not handled. */
  constructor(skipped: (detail: string) => void) {
    this.skipped = skipped
  }

  get living(): readonly Log[] {
    return this.all.filter(({ isDeleted }) => !isDeleted)
  }

  add(log: Log): void {
    this.all.push(log)
  }

  find(topicId: string, partition: number): Log | undefined {
    return this.all.find((log) => log.topicId === topicId && log.topicPartition.partition === partition)
  }

  /** The record with this value. */
  of(value: Uint8Array | null): Written {
    return this.records[Number.parseInt(Buffer.from(value ?? []).toString('latin1', 0, 8), 10)] as Written
  }

  /** A member sends a commit. Whether the coordinator accepts it does not matter. */
  committing(log: Log, offset: number, by: string): void {
    if (log.start !== null && offset > log.committed.offset) log.committed = { offset, by }
    this.check(log)
  }

  /** Called after commits and acknowledgements, because a member may read a record before the writer knows its offset. */
  check(log: Log): void {
    const { firstOpen, committed, name } = log
    if (firstOpen < committed.offset && !log.hasDiverged)
      this.skipped(`${committed.by} commits offset ${committed.offset} of ${name}, but ${firstOpen} is not handled`)
  }
}
