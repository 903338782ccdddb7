import type { ErrorCode, MemberFailure } from '@millrace/base'
import type {
  CommittedOffset,
  GroupMemberView,
  GroupState,
  GroupView,
  LagStatus,
  RebalanceCause,
  RebalanceReason,
} from '@millrace/groups'
import type { SharePartitionKey } from '../share/types.ts'

/** A group's progress in a partition: its committed offset, or the start offset for a share group. */
export interface Position extends Pick<CommittedOffset, 'topic' | 'partition' | 'offset' | 'commitMs'> {
  readonly share?: {
    /** The number of finished records at or above the start offset. */
    readonly finished: number
    /**
     * The log end offset, measured in the same lag scan as `offset`. Comparing `offset` with a newer log end would
     * overstate the lag.
     */
    logEnd: number | null
  }
}

/** The progress of a share group in a partition. Unknown numbers are -1. */
export interface ShareOffset {
  /** The error code. A partition without state is not an error. */
  readonly error: ErrorCode
  readonly startOffset: number
  readonly leaderEpoch: number
  /** The number of offsets below the high watermark that are not finished. */
  readonly lag: number
}

/** Looks up the current offsets of share groups anywhere in the cluster. */
export interface ShareOffsets {
  /** Calls `done` once, possibly synchronously, with the offsets in the order of `keys`. */
  describe(keys: readonly SharePartitionKey[], done: (offsets: readonly ShareOffset[]) => void): void
}

/**
 * A group's lag on one partition. Without a local replica, the log end offset comes from the last scan. Unknown values
 * are null.
 */
export interface PartitionLag {
  readonly topic: string
  readonly partition: number
  /**
   * The last committed offset, and the time of the commit in milliseconds since 1970. For a share group: the start
   * offset, and when progress was last seen.
   */
  readonly offset: number
  readonly commitMs: number
  readonly logStart: number | null
  readonly logEnd: number | null
  /**
   * The number of offsets from the first unread record to the log end, minus any that a share group has finished. 0 if
   * nothing is unread.
   */
  readonly lag: number | null
  /** The age of the first unread record; 0 if there is none. */
  readonly lagSeconds: number | null
  /**
   * The time until retention deletes the first unread record: 0 if it is already deleted, Infinity if it never will be.
   */
  readonly secondsToRetention: number | null
  readonly status: LagStatus
  /** The member that owns the partition. In a share group, this is any one of the assigned members. */
  readonly member: GroupMemberView | null
}

/** Statistics on a group's rebalances since this broker became its coordinator. */
export interface RebalanceStats {
  readonly count: number
  readonly totalMs: number
  /** The number of rebalances, grouped by the reason that first triggered each. */
  readonly reasons: ReadonlyMap<RebalanceReason, number>
}

/** When and why a group lost its members, or why they keep failing. */
export interface GroupStop {
  readonly sinceMs: number | null
  /** The departure that explains the stop. Null if it happened under another coordinator. */
  readonly cause: RebalanceCause | null
  /** The error that the member reported, if any. */
  readonly failure: MemberFailure | null
}

/** A group and its lag. Sums and maxima cover only the partitions with known lag, and are null if there are none. */
export interface GroupLag {
  readonly groupId: string
  readonly type: GroupView['type']
  readonly state: GroupState
  readonly generation: number
  readonly members: number
  /** The worst status of all partitions. A failed group is STOP even if it has not committed anything. */
  readonly status: LagStatus
  readonly stop: GroupStop | null
  readonly sumLag: number | null
  readonly maxLag: number | null
  readonly maxLagSeconds: number | null
  readonly secondsToRetention: number | null
  readonly partitions: readonly PartitionLag[]
  /** When this broker began observing the group. A new coordinator has no history of earlier commits and rebalances. */
  readonly sinceMs: number
  readonly rebalances: RebalanceStats
}

/** The lag of the groups that this broker coordinates, computed on request. */
export interface GroupLags {
  /** When the last scan ended, in milliseconds since 1970; null before the first one. */
  readonly scannedMs: number | null
  /** How many groups the last scan or call of `all` left out for lack of memory. */
  readonly unmonitored: number
  /** Computes each monitored group's lag lazily, so that the caller can yield between groups. */
  all(): Iterable<GroupLag>
  /** False if the group was left out. Its status is then `UNKNOWN`. */
  isMonitored(groupId: string): boolean
  of(group: GroupView): GroupLag
}
