import type { CompactionCounts } from '@millrace/storage'
import type { ClockStatus } from './clock/trusted-clock.ts'
import type { Isolation } from './controller-link/broker-failures.ts'
import type { ShareStatus } from './share/share-partitions.ts'
import type { TieringStatus } from './tiering/status.ts'
import type { IntegrityStatus } from './integrity/types.ts'

/** Counters since the broker started. The byte counters measure the size of record batches. */
export interface BrokerCounters {
  producedBytes: number
  producedBatches: number
  /**
   * The number of log writes as leader. One write covers all batches that a partition received in an event loop turn.
   */
  leaderAppends: number
  followerAppends: number
  followerBytes: number
  /** Bytes of uncommitted batches that were sent to followers from the tail cache. */
  tailBytes: number
  /** Catch-up bytes sent to followers: batches that were already committed or had to be read from disk. */
  catchUpBytes: number
  /** The part of `tailBytes` and `catchUpBytes` that was sent to throttled replicas. */
  throttledBytes: number
  fetchedBytes: number
  /** The number of batched disk syncs (group commits) across all log directories. */
  syncRounds: number
  leaderFrames: number
  followerFrames: number
  refusedAppends: number
  /** Increases whenever any replica changes, for example when it processes an input or shuts down. */
  replicaSteps: number
  isrChanges: number
  truncations: number
  /** The acknowledged records that truncations have dropped. */
  lostAcknowledgedRecords: number
  quarantines: number
  scrubbedBytes: number
  repairedSegments: number
  rebuiltIndexes: number
  /** Event loop stalls: their count, the longest duration and the total duration. */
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
    lostAcknowledgedRecords: 0,
    quarantines: 0,
    scrubbedBytes: 0,
    repairedSegments: 0,
    rebuiltIndexes: 0,
    stalls: 0,
    worstStallUs: 0,
    stalledUs: 0,
  }
}

/** One of the broker's log directories. */
export interface DirectoryStatus {
  readonly path: string
  /**
   * - `full`: appends are rejected until space is freed.
   * - `stalled`: appends are rejected until the disk responds again.
   * - `offline`: the directory has failed, and is not used until the next restart.
   */
  readonly state: 'online' | 'full' | 'stalled' | 'offline'
  /** The space that the disk has left; null while the directory is offline. */
  readonly freeBytes: number | null
  /** The free space that a full directory needs before it accepts records again. */
  readonly neededBytes: number
  /** The size of the disk. */
  readonly totalBytes: number | null
  readonly compaction: CompactionCounts
  /** The number of journal writes, or null if the directory has no journal. */
  readonly journalWrites: number | null
}

/** The state of a broker, for health checks and metrics. */
export interface BrokerStatus {
  readonly phase: 'new' | 'opening' | 'starting' | 'running' | 'draining' | 'stopped'
  /** Whether the broker serves clients: it is registered, and is not recovering from a process pause. */
  readonly serving: boolean
  /** The broker epoch, or -1 before the first registration. */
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
  /** The number of acks=all produce requests that are waiting for the high watermark. */
  readonly waitingProduces: number
  readonly streams: { readonly toLeaders: number; readonly ofFollowers: number; readonly inFlightBytes: number }
  readonly integrity: IntegrityStatus
  readonly share: ShareStatus
  /** The tiered storage status, or null if `remote.log.storage.url` is not set. */
  readonly tiering: TieringStatus | null
  readonly counters: Readonly<BrokerCounters>
}
