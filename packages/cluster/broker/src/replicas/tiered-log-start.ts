import { ErrorCode } from '@millrace/base'
import type { TierRequests } from '../controller-link/tier-requests.ts'
import type { LogStartWaiters } from './log-start-waiters.ts'
import type { ReplicaState } from './replica-state.ts'

/**
 * Commits the offsets of DeleteRecords requests to the head of a tiered partition, with one commit in flight however many clients ask. The
 * replica moves its local log start when it gets the new head.
 */
export class TieredLogStart {
  private readonly replica: ReplicaState
  private readonly tiers: TierRequests
  private readonly waiters: LogStartWaiters
  /** An offset was checked against the log of its leader epoch, and counts only in that one. */
  private next: { readonly leaderEpoch: number; readonly startOffset: number } | null = null
  private isCommitting = false

  constructor(replica: ReplicaState, tiers: TierRequests, waiters: LogStartWaiters) {
    this.replica = replica
    this.tiers = tiers
    this.waiters = waiters
  }

  raise(offset: number): void {
    const { tierHead, machine } = this.replica
    if (offset <= (tierHead?.startOffset ?? 0)) return
    const { leaderEpoch } = machine
    if (this.next?.leaderEpoch !== leaderEpoch || this.next.startOffset < offset)
      this.next = { leaderEpoch, startOffset: offset }
    if (!this.isCommitting) this.commit()
  }

  private commit(): void {
    const { next } = this
    const { topicId, partition } = this.replica.image
    this.next = null
    this.isCommitting = next !== null
    if (next === null) return
    this.tiers.commit({ ...next, topicId, partition, next: null }, (error) => {
      // The controller knows a newer leader epoch or other settings. Clients retry after this error.
      if (error !== ErrorCode.NONE)
        this.waiters.failAll(error === ErrorCode.REQUEST_TIMED_OUT ? error : ErrorCode.NOT_LEADER_OR_FOLLOWER)
      this.commit()
    })
  }
}
