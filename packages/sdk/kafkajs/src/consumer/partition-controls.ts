import { partitionKey } from '@millrace/base'
import type { GroupConsumer, NewOffset, TopicPartition } from '@millrace/client'
import type { Seek } from './arguments.ts'
import type { TopicSelection } from './types.ts'

interface ControlsDeps {
  readonly consumer: GroupConsumer
  readonly commitsSeeks: boolean
  /** Whether the assigned partitions are about to be revoked. */
  readonly isRebalancing: () => boolean
  readonly fail: (error: unknown) => void
}

/**
 * Stores the application's pauses and seeks, and applies each to the native consumer once its partition is assigned.
 * This is needed because KafkaJS lets applications pause or seek a partition that is not assigned yet.
 */
export class PartitionControls {
  private readonly deps: ControlsDeps
  /** For each topic, whether it is paused as a whole, and which partitions are exceptions. */
  private readonly pauses = new Map<string, { readonly isPaused: boolean; readonly exceptions: Set<number> }>()
  private readonly seeks = new Map<string, Seek & { readonly resolved?: NewOffset }>()
  private readonly seekCounts = new Map<string, number>()
  private assigned: ReadonlyMap<string, TopicPartition> = new Map()

  constructor(deps: ControlsDeps) {
    this.deps = deps
  }

  /** The positions passed to `resolve` that the native consumer has not reached yet. */
  get resolving(): NewOffset[] {
    return [...this.seeks.values()].flatMap(({ resolved }) => resolved ?? [])
  }

  /**
   * Records the assignment, and applies the stored pauses and seeks to it. Called before the first record of a new
   * assignment is delivered, and with an empty list once the partitions are revoked.
   */
  setAssignment(partitions: readonly TopicPartition[]): void {
    this.assigned = new Map(partitions.map((partition) => [partitionKey(partition), partition]))
    for (const partition of partitions) if (this.isPaused(partition)) this.deps.consumer.pause(partition)
    for (const position of this.resolving) this.seeks.delete(partitionKey(position))
    for (const seek of this.seeks.values()) void this.applySeek(seek)
  }

  isPaused({ topic, partition }: TopicPartition): boolean {
    const state = this.pauses.get(topic)
    return state !== undefined && state.isPaused !== state.exceptions.has(partition)
  }

  apply(call: 'pause' | 'resume', { topic, partitions }: TopicSelection): void {
    const isPaused = call === 'pause'
    const exceptions = new Set<number>()
    const state =
      partitions === undefined ? { isPaused, exceptions } : (this.pauses.get(topic) ?? { isPaused: false, exceptions })
    this.pauses.set(topic, state)
    for (const partition of partitions?.map(Number) ?? [])
      if (isPaused === state.isPaused) state.exceptions.delete(partition)
      else state.exceptions.add(partition)
    if (this.deps.isRebalancing()) return
    for (const partition of this.assigned.values())
      if (partition.topic === topic && this.isPaused(partition) === isPaused) this.deps.consumer[call](partition)
  }

  /** Returns a predicate that becomes true once the application calls `seek` for the partition. */
  watchSeeks(partition: TopicPartition): () => boolean {
    const name = partitionKey(partition)
    const count = this.seekCounts.get(name)
    return () => this.seekCounts.get(name) !== count
  }

  /**
   * Seeks because the application has resolved an offset outside the current batch. Unlike the application's own seeks,
   * this one is discarded if the assignment changes before it is applied.
   */
  resolve(resolved: NewOffset): void {
    const { offset, ...partition } = resolved
    const seek = { ...partition, to: { offset }, resolved }
    this.seeks.set(partitionKey(seek), seek)
    void this.applySeek(seek)
  }

  seek(seek: Seek): void {
    this.seekCounts.set(partitionKey(seek), (this.seekCounts.get(partitionKey(seek)) ?? 0) + 1)
    this.seeks.set(partitionKey(seek), seek)
    void this.applySeek(seek)
  }

  /**
   * Applies a seek, even during a rebalance, because the last commit must not pass a message that a handler has asked
   * for again. Unless its target is committed in time, such a seek is also kept for the next assignment.
   */
  private async applySeek(seek: Seek): Promise<void> {
    const { consumer, commitsSeeks, isRebalancing, fail } = this.deps
    const { assigned } = this
    const partition = assigned.get(partitionKey(seek))
    if (partition === undefined) return
    const isCurrent = (): boolean => this.assigned === assigned && this.seeks.get(partitionKey(seek)) === seek
    try {
      const offset = await consumer.seek(partition, seek.to)
      if (!isCurrent()) return
      if (!isRebalancing()) this.seeks.delete(partitionKey(seek))
      if (!commitsSeeks) return
      await consumer.commit([{ ...partition, offset }])
      if (isCurrent()) this.seeks.delete(partitionKey(seek))
    } catch (error) {
      if (this.assigned === assigned && !isRebalancing()) fail(error)
    }
  }
}
