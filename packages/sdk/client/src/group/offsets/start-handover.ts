import { getOrInsert } from '@millrace/base'
import type { IdentifiedPartition } from '../../cluster/committed-offsets.ts'
import type { OwnedPartition } from '../../consumer/cursor.ts'
import type { ClientWorld } from '../../world.ts'
import { earlierOrigin, FIRST_COMMIT_MS, type Origin, type StartFacts } from './start-rule.ts'

export type IdentifiedTopic = Omit<IdentifiedPartition, 'partition'>
type PartitionStart = IdentifiedPartition & NonNullable<StartFacts['handedOver']>

interface TopicStart extends IdentifiedTopic, Origin {
  /** How many of the topic's partitions have had an owner. */
  readonly assigned: number
  /** How long ago the group's application got its first record of the topic, or 0 if it has got none. */
  readonly readMs: number
  /** How long ago the application first handled a record of the topic successfully, or 0 if it has handled none. */
  readonly handledMs: number
  /** Whether the application has tried to commit an offset of the topic, with or without success. */
  readonly triesToCommit: boolean
}

/** What a member tells the leader in a rebalance, and what it gets back. */
export interface Handover {
  readonly topics: readonly TopicStart[]
  readonly starts: readonly PartitionStart[]
}

export const topicKey = ({ topic, topicId }: IdentifiedTopic): string => `${topic} ${topicId}`
const startKey = (start: IdentifiedPartition): string => `${topicKey(start)} ${start.partition}`

/** Combines the offers of all members for an assignment of `countOf(topic)` partitions. */
export function mergeHandovers(offers: readonly Handover[], countOf: (topic: string) => number): Handover {
  const starts = mergeStarts(offers.flatMap((offer) => offer.starts))
  const offered = offers.flatMap((offer) => offer.topics)
  const topics = Array.from(Map.groupBy(offered, topicKey).values(), (all) => {
    const { topic, topicId } = all[0] as TopicStart
    const { partitions, sinceMs } = all.reduce<Origin>(earlierOrigin, all[0] as TopicStart)
    const highest = (field: 'assigned' | 'readMs' | 'handledMs'): number =>
      Math.max(...all.map((entry) => entry[field]))
    const assigned = highest('assigned')
    for (let partition = Math.max(partitions, assigned); partition < countOf(topic); partition++) {
      const added = { topic, topicId, partition, first: 0, offset: 0 }
      getOrInsert(starts, startKey(added), () => added)
    }
    const origin = { partitions, sinceMs: assigned === 0 ? Infinity : sinceMs }
    const ages = { readMs: highest('readMs'), handledMs: highest('handledMs') }
    const triesToCommit = all.some((entry) => entry.triesToCommit)
    return { topic, topicId, ...origin, ...ages, triesToCommit, assigned: Math.max(assigned, countOf(topic)) }
  })
  return { topics, starts: [...starts.values()] }
}

/** The highest `offset` of a partition wins, because an expelled member offers stale ones. */
function mergeStarts(starts: readonly PartitionStart[]): Map<string, PartitionStart> {
  const merged = new Map<string, PartitionStart>()
  for (const start of starts) {
    const { first, offset } = merged.get(startKey(start)) ?? start
    merged.set(startKey(start), {
      ...start,
      first: Math.min(first, start.first),
      offset: Math.max(offset, start.offset),
    })
  }
  return merged
}

/**
 * Carries the facts of `startOf` through rebalances, for a member that must not commit them. An application that never
 * commits relies on starting at the log end after a restart.
 */
export class StartHandover {
  /** Returns the origins that the member knows. `GroupStart` sets it. */
  origins: () => readonly (IdentifiedTopic & Origin)[] = () => []
  /** When the first consumer with this handover started, in milliseconds since the Unix epoch. */
  beganMs: number | null = null
  readonly firstDelivered: FirstTimes
  readonly firstHandled: FirstTimes
  /** The topics in which the application has tried to commit. */
  readonly committing = new Set<string>()
  private starts = new Map<string, PartitionStart>()
  private topics = new Map<string, TopicStart>()

  constructor(clock: Pick<ClientWorld, 'now'>) {
    this.firstDelivered = new FirstTimes(clock)
    this.firstHandled = new FirstTimes(clock)
  }

  get offered(): Handover {
    const topics = this.origins().map((origin) => ({
      ...origin,
      assigned: this.findTopic(origin)?.assigned ?? 0,
      readMs: this.firstDelivered.ageMs(origin.topic),
      handledMs: this.firstHandled.ageMs(origin.topic),
      triesToCommit: this.committing.has(origin.topic),
    }))
    return { topics, starts: [...this.starts.values()] }
  }

  inherit({ topics, starts }: Handover): void {
    this.starts = mergeStarts(starts)
    this.topics = new Map(topics.map((topic) => [topicKey(topic), topic]))
    for (const { topic, readMs, handledMs, triesToCommit } of topics) {
      this.firstDelivered.inherit(topic, readMs)
      this.firstHandled.inherit(topic, handledMs)
      if (triesToCommit) this.committing.add(topic)
    }
  }

  find(topicPartition: IdentifiedPartition): PartitionStart | undefined {
    return this.starts.get(startKey(topicPartition))
  }

  findTopic(topic: IdentifiedTopic): TopicStart | undefined {
    return this.topics.get(topicKey(topic))
  }

  /** Uncommitted records are delivered again, except to an application that never commits. */
  onReleased({ startOffset, committed, cursor }: OwnedPartition): void {
    const { topic, partition, topicId, queue, range } = cursor
    if (committed >= 0) return void this.starts.delete(startKey(cursor))
    if (startOffset === null || range.unresolvedStart !== null) return
    const start = Math.min(startOffset, queue.handled)
    const first = Math.min(start, this.find(cursor)?.first ?? start)
    const neverCommits = !this.committing.has(topic) && this.firstHandled.ageMs(topic) > FIRST_COMMIT_MS
    const offset = neverCommits ? queue.handled : start
    this.starts.set(startKey(cursor), { topic, partition, topicId, first, offset })
  }
}

/** When an event first happened in each topic. Members exchange ages, because their clocks differ. */
class FirstTimes {
  private readonly clock: Pick<ClientWorld, 'now'>
  private readonly timesMs = new Map<string, number>()

  constructor(clock: Pick<ClientWorld, 'now'>) {
    this.clock = clock
  }

  record(topic: string): void {
    if (!this.timesMs.has(topic)) this.timesMs.set(topic, this.clock.now())
  }

  inherit(topic: string, ageMs: number): void {
    if (ageMs > this.ageMs(topic)) this.timesMs.set(topic, this.clock.now() - ageMs)
  }

  ageMs(topic: string): number {
    return Math.max(0, Math.ceil(this.clock.now() - (this.timesMs.get(topic) ?? Infinity)))
  }
}
