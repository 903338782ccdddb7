import { parseLeaveReason, truncateText } from '@millrace/base'
import type { Rebalance, RebalanceCause, ReportedFailure } from './shard-interface.ts'

/**
 * The maximum number of causes kept per rebalance. Without a limit, the list would grow forever in a rebalance that
 * never completes.
 */
const MAX_CAUSES = 100
const MAX_COMPLETED = 20
/** Reasons are truncated to this length, because a client may send a reason of any length. */
const MAX_DETAIL_CHARACTERS = 255

/** Returns the part of a member's reason that is kept. */
export function causeDetail(reason: string | null | undefined): string {
  return truncateText(reason ?? '', MAX_DETAIL_CHARACTERS)
}

interface RebalanceInProgress {
  readonly startedMs: number
  readonly causes: readonly RebalanceCause[]
}

/** The rebalances of a group, handed over when the group changes its type. */
export interface SavedRebalances {
  /** The completed rebalances, oldest first. */
  readonly completed: readonly Rebalance[]
  readonly current: RebalanceInProgress | null
}

/**
 * The last rebalances of a group, and the causes of the current one. It is kept in memory only: a new coordinator
 * starts with an empty history. Each group type has a subclass that determines which partitions moved.
 */
export class RebalanceHistory {
  private current: RebalanceInProgress | null = null
  private completed: readonly Rebalance[] = []
  private lastFailures: readonly ReportedFailure[] = []

  get inProgress(): boolean {
    return this.current !== null
  }

  /** The completed rebalances, oldest first; at most 20. */
  get last(): readonly Rebalance[] {
    return this.completed
  }

  /** The last two errors that made members leave, oldest first. */
  get failures(): readonly ReportedFailure[] {
    return this.lastFailures
  }

  save(): SavedRebalances {
    return { completed: this.completed, current: this.current }
  }

  restore({ completed, current }: SavedRebalances): void {
    this.completed = completed
    this.current = current
  }

  /** Keeps a member's departure if its reason is an error. A static member leaves without causing a rebalance. */
  addDeparture(cause: RebalanceCause, nowMs: number): void {
    const detail = causeDetail(cause.detail)
    if (parseLeaveReason(detail) === null) return
    this.lastFailures = [...this.lastFailures.slice(-1), { cause: { ...cause, detail }, atMs: nowMs }]
  }

  /** Records a cause, and starts a rebalance if none is in progress. */
  addCause(cause: RebalanceCause, nowMs: number): void {
    if (cause.reason === 'left') this.addDeparture(cause, nowMs)
    const { startedMs, causes } = this.current ?? { startedMs: nowMs, causes: [] }
    if (causes.length >= MAX_CAUSES) return
    const detail = causeDetail(cause.detail)
    this.current = { startedMs, causes: [...causes, { ...cause, detail }] }
  }

  /** Completes the current rebalance and returns it, or returns null if none is in progress. */
  protected complete(outcome: Omit<Rebalance, 'startedMs' | 'causes'>): Rebalance | null {
    if (this.current === null) return null
    const rebalance = { ...outcome, ...this.current }
    this.current = null
    this.completed = [...this.completed.slice(1 - MAX_COMPLETED), rebalance]
    return rebalance
  }
}
