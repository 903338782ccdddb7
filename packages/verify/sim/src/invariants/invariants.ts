import type { World } from '@millrace/base'
import type { TopicIncarnation } from '@millrace/history-checker'
import type { ClusterImage } from '@millrace/metadata'
import type { NodeView } from '@millrace/server'
import type { MissingOffsetReport } from './missing-offset-checks.ts'
import type { InvariantCounts } from './partition-check-deps.ts'
import type { PartitionModel } from './partition-model.ts'
import type { ReplicaWatch } from './replica-watch.ts'
import type { Files } from './replica-mirror.ts'

/** The settings of the cluster, and access to its simulated disks. */
export interface InvariantsOptions extends Files {
  /** Whether brokers sync before they acknowledge (`flush.mode`). The default is true. */
  readonly fsync?: boolean
  /** `unclean.leader.election.enable` in the properties of the nodes. The default is false. */
  readonly uncleanElection?: boolean
  /** Further compacted topics, besides `COMPACTED_TOPIC`. Their replicas' logs are not compared. */
  readonly compacted?: readonly string[]
  /** Returns the `min.insync.replicas` values that pending config requests may still set for a topic. */
  readonly requestedMinimums?: (topic: string) => readonly number[]
  /** The virtual time. The default is always 0. */
  readonly nowUs?: () => number
  /**
   * Called when a replica that lost committed records to disk damage becomes leader. This is allowed if no other
   * replica was known to have those records.
   */
  readonly damageCost?: (partition: string) => void
  /**
   * After a permitted unclean election, a replica may still hold discarded records, and clients may still see them.
   * Called whenever such a replica runs.
   */
  readonly allowedLoss?: (partition: string) => void
}

/** Further checks that build on the models of the partitions. */
export interface PartitionObserver {
  /** Called when a metadata log entry is committed. */
  decided(entry: Uint8Array, image: ClusterImage, partitions: Iterable<PartitionModel>): void
  /** Called for each batch read from a replica's files. The bytes are valid only during the call. */
  wrote(partition: PartitionModel, batch: Uint8Array): void
  /** Called after each step of a replica, while `watch` still holds the previous state. */
  replicaRan(watch: ReplicaWatch): void
}

/**
 * The invariants of a cluster. They are checked after every event of a node, and throw `Violation`. Call the functions
 * in this order for each process: `nodeSpawned`, `nodeStarted`, any number of `nodeRan`, `nodeEnded`.
 */
export interface Invariants {
  /** Additional checks. Set this before the first node starts. */
  observer: PartitionObserver | null
  /**
   * Call when a process starts. The process must use the returned `World`, which records its Raft writes and peer
   * messages.
   */
  nodeSpawned(node: number, incarnation: string, world: World): World
  /** Call when `startNode` has returned. */
  nodeStarted(node: number, view: NodeView): void
  /** Call after each of the node's events, once its end-of-turn callbacks and microtasks have run. */
  nodeRan(node: number): void
  /** Call when a process ends, and also when a stopped machine loses power. */
  nodeEnded(node: number, how: 'killed' | 'power-cut' | 'by-itself'): void
  /** Call when a stopped node's disk is restored from a backup. */
  diskRestored(node: number): void
  /** The metadata as of the newest committed entry. */
  readonly image: ClusterImage
  /** All topics that ever existed, in the order of their creation. */
  readonly topicIncarnations: readonly TopicIncarnation[]
  /** Call when a producer is told that the records below `end` are committed. */
  acked(topic: string, partition: number, end: number): void
  /** Call when a consumer has read the record at `offset`. */
  read(topic: string, partition: number, offset: number): void
  /** Call when a broker tells a client that records are missing. */
  denied(denial: MissingOffsetReport): void
  /**
   * Whether a partition with an empty ISR and ELR is allowed to stay leaderless until an operator acts. This is the
   * case if nothing was ever committed, or if every replica that was last known to be complete has lost data.
   */
  needsOperator(topicId: string, partition: number): boolean
  /** The offset up to which a node has compacted the first partition of a topic; 0 if it has no replica. */
  cleanedEnd(node: number, topic: string): number
  /** Returns a description of a replica that has an open transaction, or null if no replica has an open transaction. */
  openTransaction(): string | null
  /** Checks that the in-sync replicas are equal. Call it once the cluster is idle. */
  quiet(): void
  readonly counts: InvariantCounts
}
