import { getOrInsert, partitionKey } from '@millrace/base'
import type { GroupConsumer, NewOffset, PartitionBatch, TopicPartition } from '@millrace/client'
import { trackOverlappingCommit } from '../overlapping-commits.ts'
import type { Session } from '../session.ts'
import type { Offsets, TopicOffsets } from '../types.ts'
import { parseCommit } from './arguments.ts'
import { isRebalanceError } from './failures.ts'
import type { ConsumerRunConfig } from './types.ts'

/** From this lag on, a partition is catching up. */
const BACKLOG_OFFSETS = 1_000

interface CommitsDeps {
  readonly session: Session
  readonly groupId: string
  readonly consumer: GroupConsumer
  readonly onCommit: (topics: TopicOffsets[]) => void
  readonly fail: (error: unknown) => void
}

/** Decides when to commit. The client knows what is handled, and orders, merges and retries the requests. */
export class Commits {
  readonly isAutomatic: boolean
  private readonly deps: CommitsDeps
  private readonly intervalMs: number | null
  private readonly threshold: number
  /** By topic. The position of other partitions has moved only by a seek or a reset, for which kafkajs reports no commit. */
  private readonly resolvedPartitions = new Map<string, Set<number>>()
  /** The latest unanswered commit of each partition's resolved offset. */
  private readonly inFlight = new Map<string, { readonly offset: number; readonly committing: Promise<void> }>()
  private lastMs = Date.now()
  private resolvedSinceLast = 0
  /** The last commit after a batch. Never rejects. */
  private background: Promise<void> = Promise.resolve()

  constructor(deps: CommitsDeps, { autoCommit = true, autoCommitInterval, autoCommitThreshold }: ConsumerRunConfig) {
    this.deps = deps
    this.isAutomatic = autoCommit
    this.intervalMs = autoCommitInterval ?? null
    this.threshold = autoCommitThreshold ?? Number.POSITIVE_INFINITY
  }

  /** Whether the interval or the threshold is reached. */
  get isDue(): boolean {
    const { intervalMs } = this
    return this.resolvedSinceLast >= this.threshold || (intervalMs !== null && Date.now() - this.lastMs >= intervalMs)
  }

  countResolved({ topic, partition }: TopicPartition, offsets: number): void {
    getOrInsert(this.resolvedPartitions, topic, () => new Set()).add(partition)
    this.resolvedSinceLast += offsets
  }

  /** `newer` replaces the positions of the client. */
  uncommitted(newer: readonly NewOffset[]): Offsets {
    const { session, groupId, consumer } = this.deps
    const isCurrent = ({ topic, partition }: NewOffset): boolean =>
      !newer.some((one) => one.topic === topic && one.partition === partition)
    const positions = [...consumer.uncommitted.filter(isCurrent), ...newer]
    const offsets = positions.filter((offset) => !session.transactionOffsets.has(groupId, offset))
    return { topics: toTopicOffsets(offsets) }
  }

  /** Under a backlog, the next batch starts while this commit is in flight, but does not end before it. Never rejects. */
  async commitBatch({ nextOffset, highWatermark }: PartitionBatch): Promise<void> {
    const previous = this.background
    const committing = this.commitResolved().catch((error: unknown) => {
      if (!isRebalanceError(error)) this.deps.fail(error)
    })
    this.background = committing
    if (highWatermark - nextOffset < BACKLOG_OFFSETS) return committing
    trackOverlappingCommit(this.deps.groupId, committing)
    await previous
    // The request must be written before a handler occupies the event loop.
    await new Promise(setImmediate)
  }

  /** Offsets that are already on their way are awaited, not sent again: concurrent partitions would have to take turns. */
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

  /** Commits the application's offsets, also those of partitions that are not assigned. */
  async commit({ topics }: Offsets): Promise<void> {
    const offsets = topics.flatMap(({ topic, partitions }) => partitions.map((one) => parseCommit({ ...one, topic })))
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
    this.lastMs = Date.now()
  }
}

/** The partitions are strings, although they are declared as numbers, as in kafkajs. */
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
