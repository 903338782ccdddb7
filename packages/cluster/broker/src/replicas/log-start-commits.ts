import { ErrorCode } from '@millrace/base'
import type { TierRequests } from '../controller-link/tier-requests.ts'
import type { LogStartWaiters } from './log-start-waiters.ts'
import type { ReplicaState } from './replica-state.ts'

interface LogStartCommitsDeps {
  readonly membership: { readonly tiers: TierRequests }
}

/**
 * Commits DeleteRecords offsets to the metadata log, so that future leaders honour them. Only one commit is in flight
 * at a time.
 */
export class LogStartCommits {
  private readonly replica: ReplicaState
  private readonly deps: LogStartCommitsDeps
  private readonly waiters: LogStartWaiters
  /** The next start offset to commit. It is valid only in the leader epoch in which it was checked against the log. */
  private next: { readonly leaderEpoch: number; readonly startOffset: number } | null = null
  private isCommitting = false

  constructor(replica: ReplicaState, deps: LogStartCommitsDeps, waiters: LogStartWaiters) {
    this.replica = replica
    this.deps = deps
    this.waiters = waiters
  }

  raise(offset: number): void {
    const { deletedEnd, machine, settings } = this.replica
    // Do not commit the log start of a mirror topic, because every leader gets it from the source cluster. A committed
    // start could even do harm: it can fall inside a batch, where mirroring cannot resume.
    if (offset <= deletedEnd || settings.mirror !== null) return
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
    this.deps.membership.tiers.commit({ ...next, topicId, partition, next: null }, (error) => {
      // Fail the requests with a retriable error. Typically the controller knows a newer leader epoch or is silent.
      if (error !== ErrorCode.NONE)
        this.waiters.failAll(error === ErrorCode.REQUEST_TIMED_OUT ? error : ErrorCode.NOT_LEADER_OR_FOLLOWER)
      this.commit()
    })
  }
}
