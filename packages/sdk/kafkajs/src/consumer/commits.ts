import { getOrInsert, partitionKey } from '@millrace/base'
import type { GroupConsumer, NewOffset, PartitionBatch, TopicPartition } from '@millrace/client'
import { trackOverlappingCommit } from '../overlapping-commits.ts'
import type { Session } from '../session.ts'
import type { Offsets, TopicOffsets } from '../types.ts'
import { parseCommit } from './arguments.ts'
import { isRebalanceError } from './failures.ts'
import type { ConsumerRunConfig } from './types.ts'

/** The lag at which a partition counts as having a backlog. */
const BACKLOG_OFFSETS = 1_000

interface CommitsDeps {
  readonly session: Session
  readonly groupId: string
  readonly consumer: GroupConsumer
  readonly onCommit: (topics: TopicOffsets[]) => void
  readonly fail: (error: unknown) => void
}

/**
 * Decides when to commit. The native client tracks the handled offsets, and orders, merges and retries the requests.
 */
export class Commits {
  readonly isAutomatic: boolean
  private readonly deps: CommitsDeps
  private readonly intervalMs: number | null
  private readonly threshold: number
  /**
   * The partitions in which an offset has been resolved (marked as handled), by topic. Only their commits are reported
   * to the application. As in KafkaJS, a commit caused only by a seek or an offset reset is not reported.
   */
  private readonly resolvedPartitions = new Map<string, Set<number>>()
  /** Each partition's latest commit in flight. */
  private readonly inFlight = new Map<string, { readonly offset: number; readonly committing: Promise<void> }>()
  private lastMs: number
  private resolvedSinceLast = 0
  /** The most recent end-of-batch commit. It never rejects. */
  private background: Promise<void> = Promise.resolve()

  constructor(deps: CommitsDeps, { autoCommit = true, autoCommitInterval, autoCommitThreshold }: ConsumerRunConfig) {
    this.deps = deps
    this.lastMs = deps.session.world.wallMs()
    this.isAutomatic = autoCommit
    this.intervalMs = autoCommitInterval ?? null
    this.threshold = autoCommitThreshold ?? Number.POSITIVE_INFINITY
  }

  /** Whether `autoCommitInterval` or `autoCommitThreshold` has been reached. */
  get isDue(): boolean {
    const { intervalMs } = this
    return (
      this.resolvedSinceLast >= this.threshold ||
      (intervalMs !== null && this.deps.session.world.wallMs() - this.lastMs >= intervalMs)
    )
  }

  countResolved({ topic, partition }: TopicPartition, offsets: number): void {
    getOrInsert(this.resolvedPartitions, topic, () => new Set()).add(partition)
    this.resolvedSinceLast += offsets
  }

  /** Returns the uncommitted offsets. Entries in `newer` override the native client's positions. */
  uncommitted(newer: readonly NewOffset[]): Offsets {
    const { session, groupId, consumer } = this.deps
    const isCurrent = ({ topic, partition }: NewOffset): boolean =>
      !newer.some((other) => other.topic === topic && other.partition === partition)
    const positions = [...consumer.uncommitted.filter(isCurrent), ...newer]
    const offsets = positions.filter((offset) => !session.transactionOffsets.has(groupId, offset))
    return { topics: toTopicOffsets(offsets) }
  }

  /**
   * Commits the offsets at the end of a batch. If the partition has a backlog, this waits only for the previous commit,
   * so that the new commit overlaps with the handling of the next batch. Never rejects.
   */
  async commitBatch({ nextOffset, highWatermark }: PartitionBatch): Promise<void> {
    const previous = this.background
    const committing = this.commitResolved().catch((error: unknown) => {
      if (!isRebalanceError(error)) this.deps.fail(error)
    })
    this.background = committing
    if (highWatermark - nextOffset < BACKLOG_OFFSETS) return committing
    trackOverlappingCommit(this.deps.groupId, committing)
    await previous
    // Yield, so that the request is written before the next handler occupies the event loop.
    await this.deps.session.nextTurn()
  }

  /**
   * Commits the resolved offsets. If an offset is already being committed, this waits for that request instead of
   * sending the offset again. Resending it would make the commits of concurrently handled partitions wait for each
   * other.
   */
  async commitResolved(): Promise<void> {
    const { inFlight } = this
    const offsets: NewOffset[] = []
    const earlier = new Set<Promise<void>>()
    for (const position of this.deps.consumer.uncommitted) {
      const sent = inFlight.get(partitionKey(position))
      if (sent?.offset === position.offset) earlier.add(sent.committing)
      else offsets.push(position)
    }
    const reported = offsets.filter(({ topic, partition }) => this.resolvedPartitions.get(topic)?.has(partition))
    const committing: Promise<void> = this.send(offsets, toTopicOffsets(reported), { force: false }).finally(() => {
      for (const key of offsets.map(partitionKey))
        if (inFlight.get(key)?.committing === committing) inFlight.delete(key)
    })
    for (const position of offsets) inFlight.set(partitionKey(position), { offset: position.offset, committing })
    await Promise.all([...earlier, committing])
  }

  /** Commits offsets that the application supplies, even for partitions that are not assigned. */
  async commit({ topics }: Offsets): Promise<void> {
    const offsets = topics.flatMap(({ topic, partitions }) =>
      partitions.map((entry) => parseCommit({ ...entry, topic })),
    )
    for (const offset of offsets) this.inFlight.delete(partitionKey(offset))
    await this.send(offsets, topics, { force: true })
  }

  private async send(
    offsets: readonly NewOffset[],
    topics: TopicOffsets[],
    options: { readonly force: boolean },
  ): Promise<void> {
    const { session, consumer, onCommit } = this.deps
    this.resolvedSinceLast = 0
    if (offsets.length > 0) {
      session.transactionOffsets.forget(this.deps.groupId)
      await consumer.commit(offsets, options).catch((error: unknown) => Promise.reject(session.failure(error)))
      if (topics.length > 0) onCommit(topics)
    }
    this.lastMs = this.deps.session.world.wallMs()
  }
}

/** Groups offsets by topic. As in KafkaJS, the partition numbers are strings despite their declared type. */
function toTopicOffsets(offsets: readonly NewOffset[]): TopicOffsets[] {
  return Array.from(
    Map.groupBy(offsets, ({ topic }) => topic),
    ([topic, own]) => ({
      topic,
      partitions: own.map(({ partition, offset }) => ({
        partition: String(partition) as unknown as number,
        offset: String(offset),
      })),
    }),
  )
}
