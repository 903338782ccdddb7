import { partitionKey } from '@millrace/base'
import type { GroupConsumer, NewOffset, TopicPartition } from '@millrace/client'
import type { Seek } from './arguments.ts'
import type { TopicSelection } from './types.ts'

interface ControlsDeps {
  readonly consumer: GroupConsumer
  readonly commitsSeeks: boolean
  readonly fail: (error: unknown) => void
}

/** Remembers pauses and seeks, which in kafkajs may precede an assignment, and passes them to the client for each assigned partition. */
export class PartitionControls {
  private readonly deps: ControlsDeps
  /** By topic: the state of the whole topic, and the partitions with the opposite one. */
  private readonly pauses = new Map<string, { readonly isPaused: boolean; readonly exceptions: Set<number> }>()
  private readonly seeks = new Map<string, Seek & { readonly resolved?: NewOffset }>()
  private readonly seekCounts = new Map<string, number>()
  private assigned: ReadonlyMap<string, TopicPartition> = new Map()

  constructor(deps: ControlsDeps) {
    this.deps = deps
  }

  /** The positions of `resolve` that the client has not reached yet. */
  get resolving(): NewOffset[] {
    return [...this.seeks.values()].flatMap(({ resolved }) => resolved ?? [])
  }

  /** Called before the first record of these partitions, and with none when they are about to be released. */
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
    for (const partition of this.assigned.values())
      if (partition.topic === topic && this.isPaused(partition) === isPaused) this.deps.consumer[call](partition)
  }

  /** Returns a function that tells whether the application has called `seek` for the partition since. */
  watchSeeks(partition: TopicPartition): () => boolean {
    const name = partitionKey(partition)
    const count = this.seekCounts.get(name)
    return () => this.seekCounts.get(name) !== count
  }

  /** Moves to a position that was resolved outside a batch. Unlike a seek, it ends with the assignment. */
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

  /** A seek that a rebalance interrupts waits for the next assignment. */
  private async applySeek(seek: Seek): Promise<void> {
    const { consumer, commitsSeeks, fail } = this.deps
    const { assigned } = this
    const partition = assigned.get(partitionKey(seek))
    if (partition === undefined) return
    try {
      const offset = await consumer.seek(partition, seek.to)
      if (this.assigned !== assigned || this.seeks.get(partitionKey(seek)) !== seek) return
      this.seeks.delete(partitionKey(seek))
      if (commitsSeeks) await consumer.commit([{ ...partition, offset }])
    } catch (error) {
      if (this.assigned === assigned) fail(error)
    }
  }
}
