import { getOrInsert, partitionKey } from '@millrace/base'
import type { IdentifiedPartition } from '../../cluster/committed-offsets.ts'
import type { OwnedPartition } from '../../consumer/cursor.ts'
import type { TopicPartition } from '../../records/topic-partition.ts'
import type { ClientWorld } from '../../world.ts'

/** Where the next owner starts in a partition that has no committed offset. */
export interface UncommittedStart extends IdentifiedPartition {
  readonly offset: number
}

/** An application that reads a topic this long without a commit is assumed to commit never. */
const FIRST_COMMIT_MS = 300_000

/**
 * Keeps start offsets during a rebalance, for a member that must not commit them. An application that never commits
 * relies on starting at the log end after a restart.
 */
export class StartHandover {
  private readonly clock: Pick<ClientWorld, 'now'>
  private readonly starts = new Map<string, UncommittedStart>()
  private readonly firstDeliveryMs = new Map<string, number>()

  constructor(clock: Pick<ClientWorld, 'now'>) {
    this.clock = clock
  }

  /** The offsets to send when the member rejoins. */
  get offered(): readonly UncommittedStart[] {
    return [...this.starts.values()]
  }

  /** Takes the offsets of a new assignment. The highest one wins, because an expelled member offers stale ones. */
  inherit(starts: readonly UncommittedStart[]): void {
    this.starts.clear()
    for (const start of starts.toSorted((a, b) => a.offset - b.offset)) this.starts.set(partitionKey(start), start)
  }

  find(topicPartition: IdentifiedPartition): number | undefined {
    const start = this.starts.get(partitionKey(topicPartition))
    return start?.topicId === topicPartition.topicId ? start.offset : undefined
  }

  onDelivered({ topic }: TopicPartition): void {
    getOrInsert(this.firstDeliveryMs, topic, () => this.clock.now())
  }

  /** Uncommitted records are delivered again, except to an application that never commits. */
  onReleased({ startOffset, committed, cursor }: OwnedPartition): void {
    const { topic, partition, topicId, queue, range } = cursor
    if (committed >= 0) return void this.starts.delete(partitionKey(cursor))
    if (startOffset === null || range.unresolvedStart !== null) return
    const neverCommits = this.clock.now() - (this.firstDeliveryMs.get(topic) ?? Infinity) > FIRST_COMMIT_MS
    const offset = neverCommits ? queue.handled : Math.min(startOffset, queue.handled)
    this.starts.set(partitionKey(cursor), { topic, partition, topicId, offset })
  }
}
