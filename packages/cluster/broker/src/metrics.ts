import type { CompactionCounts } from '@millrace/storage'
import type { ClockStatus } from './clock/trusted-clock.ts'
import type { Isolation } from './controller-link/broker-failures.ts'
import type { ShareStatus } from './share/share-partitions.ts'
import type { TieringStatus } from './tiering/status.ts'

/** Counters since the start of the broker. Bytes are those of record batches. */
export interface BrokerCounters {
  producedBytes: number
  producedBatches: number
  /** Writes to the logs of leaders. One write has all batches that a partition got in a turn. */
  leaderAppends: number
  followerAppends: number
  followerBytes: number
  /** Bytes of uncommitted batches that were sent to followers from the tail cache. */
  tailBytes: number
  /** Bytes sent to followers that were committed already, or read from disk. */
  catchUpBytes: number
  /** The part of both that was sent to throttled replicas. */
  throttledBytes: number
  fetchedBytes: number
  /** Group commits in all directories. */
  syncRounds: number
  leaderFrames: number
  followerFrames: number
  refusedAppends: number
  /** Inputs of the state machines of all replicas, and replica shutdowns. */
  replicaSteps: number
  isrChanges: number
  truncations: number
  quarantines: number
  /** Stalls of the event loop: their number, the longest one, and their sum. */
  stalls: number
  worstStallUs: number
  stalledUs: number
}

export function brokerCounters(): BrokerCounters {
  return {
    producedBytes: 0,
    producedBatches: 0,
    leaderAppends: 0,
    followerAppends: 0,
    followerBytes: 0,
    tailBytes: 0,
    catchUpBytes: 0,
    throttledBytes: 0,
    fetchedBytes: 0,
    syncRounds: 0,
    leaderFrames: 0,
    followerFrames: 0,
    refusedAppends: 0,
    replicaSteps: 0,
    isrChanges: 0,
    truncations: 0,
    quarantines: 0,
    stalls: 0,
    worstStallUs: 0,
    stalledUs: 0,
  }
}

/** One of the broker's log directories. */
export interface DirectoryStatus {
  readonly path: string
  /** `full`: no records are appended until space is free. `stalled`: the same until the disk responds again. `offline`: the directory failed, and is not used before the next start. */
  readonly state: 'online' | 'full' | 'stalled' | 'offline'
  /** The space that the disk has left; null while the directory is offline. */
  readonly freeBytes: number | null
  /** How much must be free so that a full directory accepts records again. */
  readonly neededBytes: number
  /** The size of the disk. */
  readonly totalBytes: number | null
  readonly compaction: CompactionCounts
  /** Null without a journal. */
  readonly journalWrites: number | null
}

/** The state of a broker, for health checks and metrics. */
export interface BrokerStatus {
  readonly phase: 'new' | 'opening' | 'starting' | 'running' | 'draining' | 'stopped'
  /** Whether the broker serves clients: it is registered, and its process was not just paused. */
  readonly serving: boolean
  /** -1 before the first registration. */
  readonly brokerEpoch: number
  /** The active controller's node id, or -1 while there is no session. */
  readonly controllerId: number
  readonly fenced: boolean
  readonly isolation: Isolation
  /** The last metadata entry that was applied. */
  readonly metadataIndex: number
  /** How often the process was paused. */
  readonly sleeps: number
  readonly clock: ClockStatus
  readonly partitions: {
    readonly creating: number
    readonly serving: number
    readonly quarantined: number
    readonly replacing: number
    readonly offline: number
    readonly leaders: number
    readonly underMinIsr: number
    readonly underReplicated: number
  }
  /** Partitions of the whole cluster that have no leader. */
  readonly leaderlessPartitions: number
  readonly directories: readonly DirectoryStatus[]
  /** Produces with acks=all that wait for the high watermark. */
  readonly waitingProduces: number
  readonly streams: { readonly toLeaders: number; readonly ofFollowers: number; readonly inFlightBytes: number }
  readonly share: ShareStatus
  /** Null without `remote.log.storage.url`. */
  readonly tiering: TieringStatus | null
  readonly counters: Readonly<BrokerCounters>
}
