import { ErrorCode } from '@millrace/base'
import type { TierRequests } from '../controller-link/tier-requests.ts'
import type { PartitionLogger } from '../partition-logger.ts'
import type { LogStartWaiters } from './log-start-waiters.ts'
import type { ReplicaState } from './replica-state.ts'

const UNSUPPORTED =
  'the controller is too old to record DeleteRecords, so only the in-sync replicas confirm it: repeat it after the upgrade'

type Replica = ReplicaState & { touch(): void }

interface LogStartCommitsDeps {
  readonly membership: { readonly tiers: TierRequests }
  readonly partitionLogger: PartitionLogger
}

/**
 * Commits DeleteRecords offsets to the metadata log, so that future leaders honour them. Only one commit is in flight
 * at a time.
 */
export class LogStartCommits {
  private readonly replica: Replica
  private readonly deps: LogStartCommitsDeps
  private readonly waiters: LogStartWaiters
  /** The next start offset to commit. It is valid only in the leader epoch in which it was checked against the log. */
  private next: { readonly leaderEpoch: number; readonly startOffset: number } | null = null
  private isCommitting = false
  /** The log start offset that the controller refused to commit because it runs an older release, or 0. */
  private unsupportedEnd = 0

  constructor(replica: Replica, deps: LogStartCommitsDeps, waiters: LogStartWaiters) {
    this.replica = replica
    this.deps = deps
    this.waiters = waiters
  }

  /** DeleteRecords requests up to this offset do not need to wait for the controller. */
  get completedEnd(): number {
    return Math.max(this.replica.deletedEnd, this.unsupportedEnd)
  }

  raise(offset: number): void {
    const { deletedEnd, machine, settings } = this.replica
    // Do not commit the log start of a mirror topic, because every leader gets it from the source cluster. A committed
    // start could even do harm: it can fall inside a batch, where mirroring cannot resume.
    if (offset <= deletedEnd || settings.mirror !== null) return
    this.unsupportedEnd = 0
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
      if (error !== ErrorCode.NONE) this.failed(error, next.startOffset)
      this.commit()
    })
  }

  private failed(error: ErrorCode, offset: number): void {
    const { topic, partition, settings } = this.replica
    // A controller of the previous release commits log start offsets only for tiered topics.
    const isUnsupported = error === ErrorCode.UNSUPPORTED_VERSION || error === ErrorCode.INVALID_CONFIG
    // Fail the requests with a retriable error. Typically the controller knows a newer leader epoch or did not respond.
    if (!isUnsupported || settings.config.remoteStorageEnable)
      return this.waiters.failAll(error === ErrorCode.REQUEST_TIMED_OUT ? error : ErrorCode.NOT_LEADER_OR_FOLLOWER)
    this.deps.partitionLogger.warn({ topic, partition, offset }, UNSUPPORTED)
    this.unsupportedEnd = offset
    this.replica.touch()
  }
}
