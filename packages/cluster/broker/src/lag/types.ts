import type { ErrorCode } from '@millrace/base'
import type {
  CommittedOffset,
  GroupMemberView,
  GroupState,
  GroupView,
  LagStatus,
  RebalanceReason,
} from '@millrace/groups'
import type { SharePartitionKey } from '../share/types.ts'

/** How far a group has come in a partition: its committed offset, or the start offset of a share group. */
export interface Position extends Pick<CommittedOffset, 'topic' | 'partition' | 'offset' | 'commitMs'> {
  readonly share?: {
    /** How many records from the start offset on are finished. */
    readonly finished: number
    /** The end of the log in the scan that read the start offset. A later one would make the lag look larger than it is. */
    logEnd: number | null
  }
}

/** The progress of a share group in a partition. Unknown numbers are -1. */
export interface ShareOffset {
  /** NONE also if the partition has no state. */
  readonly error: ErrorCode
  readonly startOffset: number
  readonly leaderEpoch: number
  /** The number of offsets below the high watermark that are not finished. */
  readonly lag: number
}

/** The current offsets of share groups, on whichever brokers they are. */
export interface ShareOffsets {
  /** Calls `done` once, possibly at once, with the offsets in the order of `keys`. */
  describe(keys: readonly SharePartitionKey[], done: (offsets: readonly ShareOffset[]) => void): void
}

/** The lag of a group on one partition. If this broker has no replica, the end of the log is that of the last scan. Unknown values are null. */
export interface PartitionLag {
  readonly topic: string
  readonly partition: number
  /** The last committed offset, and the time of the commit in milliseconds since 1970. For a share group: the start offset, and when progress was last seen. */
  readonly offset: number
  readonly commitMs: number
  readonly logStart: number | null
  readonly logEnd: number | null
  /** The number of offsets from the first unread record on, less those that a share group has finished; 0 if there is none. */
  readonly lag: number | null
  /** The age of the first unread record; 0 if there is none. */
  readonly lagSeconds: number | null
  /** The time until retention deletes the first unread record: 0 if it has, Infinity if it won't. */
  readonly secondsToRetention: number | null
  readonly status: LagStatus
  /** The member that the partition is assigned to; in a share group, one of them. */
  readonly member: GroupMemberView | null
}

/** The rebalances of a group since this broker coordinates it. */
export interface RebalanceStats {
  readonly count: number
  readonly totalMs: number
  /** The number of rebalances by the reason of their first cause. */
  readonly reasons: ReadonlyMap<RebalanceReason, number>
}

/** A group and its lag. Sums and maxima cover the partitions whose lag is known; they are null if there is none. */
export interface GroupLag {
  readonly groupId: string
  readonly type: GroupView['type']
  readonly state: GroupState
  readonly generation: number
  readonly members: number
  /** The worst status of all partitions. */
  readonly status: LagStatus
  readonly sumLag: number | null
  readonly maxLag: number | null
  readonly maxLagSeconds: number | null
  readonly secondsToRetention: number | null
  readonly partitions: readonly PartitionLag[]
  /** Since when this broker has observed the group: a new coordinator starts without its commits and rebalances. */
  readonly sinceMs: number
  readonly rebalances: RebalanceStats
}

/** The lag of the groups that this broker coordinates, computed on request. */
export interface GroupLags {
  /** When the last scan ended, in milliseconds since 1970; null before the first one. */
  readonly scannedMs: number | null
  /** Computes one group after another, so that the caller can pause in between. */
  all(): Iterable<GroupLag>
  of(group: GroupView): GroupLag
}
