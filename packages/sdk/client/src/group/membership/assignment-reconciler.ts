import { nameOf, type TopicPartition } from '../../records/topic-partition.ts'
import type { AssignmentTarget, PartitionsChange } from './membership.ts'

/** Starts and stops reading partitions. */
export interface PartitionReading {
  /** Resolves once the partitions are read from the group's committed offsets. */
  start(partitions: readonly TopicPartition[]): Promise<void>
  /** Stops dispatching records, waits for those in progress, and commits them. */
  stop(partitions: readonly TopicPartition[]): Promise<void>
  /** Stops immediately and commits nothing. */
  drop(partitions: readonly TopicPartition[]): void
}

export interface ReconcilerContext {
  readonly reading: PartitionReading
  readonly signal: AbortSignal
  /** Never throws. */
  readonly onRebalance: (change: PartitionsChange) => void
  /** The owned partitions have changed; `isSettled` when they match the group's assignment. */
  readonly changed: (isSettled: boolean) => void
  readonly fail: (error: Error) => void
}

/**
 * Reconciles the partitions that a member owns with its assignment: it revokes partitions before it starts new ones. A newer
 * assignment that arrives meanwhile replaces the target.
 */
export class AssignmentReconciler implements AssignmentTarget {
  private readonly place: ReconcilerContext
  private readonly held = new Map<string, TopicPartition>()
  private target: ReadonlyMap<string, TopicPartition> = new Map()
  /** Incremented when all partitions are lost, which invalidates the steps in progress. */
  private life = 0
  private running = false
  /** An assignment has arrived since the last step began. */
  private isNew = false

  constructor(place: ReconcilerContext) {
    this.place = place
  }

  get owned(): readonly TopicPartition[] {
    return [...this.held.values()]
  }

  /** Returns a function that is true until all partitions are lost. */
  lease(): () => boolean {
    const { life } = this
    return () => life === this.life
  }

  assign(partitions: readonly TopicPartition[]): void {
    this.target = new Map(partitions.map((one) => [nameOf(one), one]))
    this.isNew = true
    if (!this.running) void this.run()
  }

  beginNoMore(): void {
    this.target = new Map([...this.target].filter(([name]) => this.held.has(name)))
  }

  lose(): void {
    const lost = this.owned
    this.life++
    this.target = new Map()
    this.held.clear()
    if (lost.length === 0) return
    this.place.reading.drop(lost)
    this.place.onRebalance({ assigned: [], revoked: lost, reason: 'fenced' })
  }

  fail(error: Error): void {
    this.place.fail(error)
  }

  private async run(): Promise<void> {
    this.running = true
    try {
      while (!this.place.signal.aborted && ((await this.step()) || this.isNew));
    } catch (error) {
      if (!this.place.signal.aborted) this.place.fail(error as Error)
    }
    this.running = false
  }

  /** False when there is nothing left to change. */
  private async step(): Promise<boolean> {
    const { life } = this
    this.isNew = false
    const { reading, changed, onRebalance } = this.place
    const revoked = this.owned.filter((one) => !this.target.has(nameOf(one)))
    if (revoked.length > 0) {
      await reading.stop(revoked)
      if (life !== this.life) return true
      for (const one of revoked) this.held.delete(nameOf(one))
      onRebalance({ assigned: [], revoked, reason: 'rebalance' })
      changed(false)
      return true
    }
    const assigned = [...this.target.values()].filter((one) => !this.held.has(nameOf(one)))
    if (assigned.length > 0) {
      for (const one of assigned) this.held.set(nameOf(one), one)
      await reading.start(assigned)
      if (life === this.life) onRebalance({ assigned, revoked: [], reason: 'rebalance' })
      return true
    }
    changed(true)
    return false
  }
}
