import type { TopicPartition } from '@millrace/client'

/** The state of a record's schema: already cached, loaded on demand, withheld by the plan's blocker, or nonexistent. */
export type Schema = 'cached' | 'loaded' | 'withheld' | 'unknown'

/** A record that the writer sent, and its outcome. */
export interface Written {
  readonly id: number
  readonly log: Log
  readonly key: string
  readonly schema: Schema
  /** The offset, or null until the record (and its transaction, if any) is acknowledged. */
  offset: number | null
  /** Whether a later record has the same key, so that compaction may remove this one. */
  isReplaced: boolean
  /** The result of handling the record. `given-up` counts as handled if the record is in the dead letter topic. */
  outcome: 'none' | 'given-up' | 'handled'
}

export function nameOf({ topic, partition }: TopicPartition): string {
  return `${topic}-${partition}`
}

/** The model of one partition. A recreated topic gets new instances. */
export class Log {
  readonly name: string
  readonly topicPartition: TopicPartition
  readonly topicId: string
  readonly records: Written[] = []
  /**
   * The first offset that the group must handle. If the group starts at `latest`, this is null until its starting
   * offset is known.
   */
  start: number | null
  /** The highest offset that any member has tried to commit. `by` names that member. */
  committed = { offset: 0, by: '' }
  /** One past the highest offset delivered to a handler. */
  reached = 0
  isDeleted = false
  /** Whether an unclean election caused offsets to be reused, so that a commit may refer to a lost record. */
  hasDiverged = false

  constructor(topicPartition: TopicPartition, topicId: string, start: number | null) {
    this.name = nameOf(topicPartition)
    this.topicPartition = topicPartition
    this.topicId = topicId
    this.start = start
  }

  /** The records that the group must handle, in order. */
  get due(): readonly (Written & { readonly offset: number })[] {
    const isDue = (record: Written): record is Written & { readonly offset: number } =>
      record.offset !== null && record.offset >= (this.start ?? 0) && !record.isReplaced
    return this.records.filter(isDue)
  }

  /** The offset of the first record that the group still has to handle, or Infinity if there is none. */
  get firstOpen(): number {
    return this.due.find(({ outcome }) => outcome === 'none')?.offset ?? Number.POSITIVE_INFINITY
  }
}

/** What was written, handled and committed in a run. */
export class Logs {
  readonly records: Written[] = []
  /** The names of the partitions on which a program called `seek`. Their records may be handled twice. */
  readonly sought = new Set<string>()
  private readonly all: Log[] = []
  private readonly skipped: (detail: string) => void

  /** `skipped` is called when a commit skips over an unhandled record. */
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

  /** Records that a member has sent a commit, whether or not the coordinator accepts it. */
  committing(log: Log, offset: number, by: string): void {
    if (log.start !== null && offset > log.committed.offset) log.committed = { offset, by }
    this.check(log)
  }

  /**
   * Checks that no commit skipped an unhandled record. Runs after produce acknowledgements as well as commits, because
   * a member may read a record before the writer learns its offset.
   */
  check(log: Log): void {
    const { firstOpen, committed, name } = log
    if (firstOpen < committed.offset && !log.hasDiverged)
      this.skipped(`${committed.by} commits offset ${committed.offset} of ${name}, but ${firstOpen} is not handled`)
  }
}
