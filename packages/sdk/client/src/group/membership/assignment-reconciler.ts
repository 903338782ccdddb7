import { partitionKey } from '@millrace/base'
import type { TopicPartition } from '../../records/topic-partition.ts'
import type { RebalanceEvent } from '../../telemetry/telemetry.ts'

/** An assignment change, without the member's identity. */
type PartitionsChange = Omit<RebalanceEvent, 'memberId' | 'generation'>

/** `revoked`: some partitions were revoked. `reconciled`: the owned partitions match the target. */
export type ReconcileStep = 'revoked' | 'reconciled'

/** Starts and stops reading partitions, like Java's `ConsumerRebalanceListener`. */
export interface RebalanceListener {
  /** Starts reading the partitions at the group's committed offsets. */
  onPartitionsAssigned(partitions: readonly TopicPartition[]): Promise<void>
  /** Stops dispatching records, waits for those in progress, and commits them. */
  onPartitionsRevoked(partitions: readonly TopicPartition[]): Promise<void>
  /** Stops immediately and commits nothing. */
  onPartitionsLost(partitions: readonly TopicPartition[]): void
}

export interface ReconcilerDeps {
  readonly listener: RebalanceListener
  readonly signal: AbortSignal
  /** Reports an assignment change. It must not throw. */
  readonly onRebalance: (change: PartitionsChange) => void
  readonly onStep: (step: ReconcileStep) => void
  readonly fail: (error: Error) => void
}

/**
 * Brings the partitions that a member owns in line with its target assignment. Partitions are revoked before new ones
 * are started. If a newer assignment arrives in the meantime, it becomes the target.
 */
export class AssignmentReconciler {
  private readonly deps: ReconcilerDeps
  private readonly held = new Map<string, TopicPartition>()
  private target: ReadonlyMap<string, TopicPartition> = new Map()
  /** Incremented when all partitions are lost, which invalidates the steps in progress. */
  private losses = 0
  private running = false
  /** Whether a new assignment has arrived since the last step began. */
  private hasNewTarget = false

  constructor(deps: ReconcilerDeps) {
    this.deps = deps
  }

  /** The owned partitions, including those that are being revoked. */
  get owned(): readonly TopicPartition[] {
    return [...this.held.values()]
  }

  /** The owned partitions, and those that this member is going to start. */
  get claimed(): readonly TopicPartition[] {
    return [...new Map([...this.held, ...this.target]).values()]
  }

  /** Returns a predicate that stays true until the member next loses all its partitions. */
  lease(): () => boolean {
    const { losses } = this
    return () => losses === this.losses
  }

  setTarget(partitions: readonly TopicPartition[]): void {
    this.target = new Map(partitions.map((one) => [partitionKey(one), one]))
    this.hasNewTarget = true
    if (!this.running) void this.run()
  }

  /**
   * Removes the partitions that have not been started yet from the target assignment. A classic member calls this
   * before it rejoins. Otherwise two members could read the same partition:
   *
   * 1. The member owns partition 0 and is assigned partition 1 instead. It waits for a slow handler of partition 0.
   * 2. Another rebalance begins. The member's JoinGroup lists only partition 0 as owned, so the leader gives partition
   *    1 to another member at once.
   * 3. The handler ends before the SyncGroup response arrives, and this member starts partition 1, too.
   */
  cancelPendingStarts(): void {
    this.target = new Map([...this.target].filter(([name]) => this.held.has(name)))
  }

  /** Drops all partitions without committing, because another member may already be reading them. */
  loseAll(): void {
    const lost = this.owned
    this.losses++
    this.target = new Map()
    this.held.clear()
    if (lost.length === 0) return
    this.deps.listener.onPartitionsLost(lost)
    this.deps.onRebalance({ assigned: [], revoked: lost, reason: 'fenced' })
  }

  fail(error: Error): void {
    this.deps.fail(error)
  }

  private async run(): Promise<void> {
    this.running = true
    try {
      while (!this.deps.signal.aborted && ((await this.step()) || this.hasNewTarget));
    } catch (error) {
      if (!this.deps.signal.aborted) this.deps.fail(error as Error)
    }
    this.running = false
  }

  /** Performs one reconciliation step. Resolves with false when there is nothing left to change. */
  private async step(): Promise<boolean> {
    const { losses } = this
    this.hasNewTarget = false
    const { listener, onStep, onRebalance } = this.deps
    const revoked = this.owned.filter((one) => !this.target.has(partitionKey(one)))
    if (revoked.length > 0) {
      await listener.onPartitionsRevoked(revoked)
      if (losses !== this.losses) return true
      for (const one of revoked) this.held.delete(partitionKey(one))
      onRebalance({ assigned: [], revoked, reason: 'rebalance' })
      onStep('revoked')
      return true
    }
    const assigned = [...this.target.values()].filter((one) => !this.held.has(partitionKey(one)))
    if (assigned.length > 0) {
      for (const one of assigned) this.held.set(partitionKey(one), one)
      await listener.onPartitionsAssigned(assigned)
      if (losses === this.losses) onRebalance({ assigned, revoked: [], reason: 'rebalance' })
      return true
    }
    onStep('reconciled')
    return false
  }
}
