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
  /** Topics besides `COMPACTED_TOPIC` whose replicas compact their logs. These are not compared with each other. */
  readonly compacted?: readonly string[]
  /** The values of this topic's `min.insync.replicas` in requests that a controller may still execute. */
  readonly requestedMinimums?: (topic: string) => readonly number[]
  /** The virtual time. The default is always 0. */
  readonly nowUs?: () => number
  /** Called when a partition continues under a leader that has lost committed records to disk damage, because no other replica was known to have them. */
  readonly damageCost?: (partition: string) => void
  /** Called after an unclean election that the topic allows, whenever a replica runs that may still have lost records. */
  readonly allowedLoss?: (partition: string) => void
}

/** Further checks that build on the models of the partitions. */
export interface PartitionObserver {
  /** An entry of the metadata log was committed. */
  decided(entry: Uint8Array, image: ClusterImage, partitions: Iterable<PartitionModel>): void
  /** A batch was read from a replica's files. The bytes are valid only during the call. */
  wrote(partition: PartitionModel, batch: Uint8Array): void
  /** A replica has made a step. The watch still has the state before it. */
  replicaRan(watch: ReplicaWatch): void
}

/**
 * The invariants of a cluster. They are checked after every event of a node, and throw `Violation`. Call the functions in this order for each process:
 * `nodeSpawned`, `nodeStarted`, any number of `nodeRan`, `nodeEnded`.
 */
export interface Invariants {
  /** Set it before the first node starts. */
  observer: PartitionObserver | null
  /** A process starts. Give it the returned world, which records what it writes to its Raft store and sends to its peers. */
  nodeSpawned(node: number, incarnation: string, world: World): World
  /** `startNode` has returned the node. */
  nodeStarted(node: number, view: NodeView): void
  /** An event of the node has ended, with the end of its turn and its microtasks. */
  nodeRan(node: number): void
  /** The process has ended. Call it also if a machine without a process loses its power. */
  nodeEnded(node: number, how: 'killed' | 'power-cut' | 'by-itself'): void
  /** The disk of a stopped node was replaced by a backup. */
  diskRestored(node: number): void
  /** The metadata as of the newest committed entry. */
  readonly image: ClusterImage
  /** All topics that ever existed, in the order of their creation. */
  readonly topicIncarnations: readonly TopicIncarnation[]
  /** A producer has got the acknowledgement that the records below `end` are committed. */
  acked(topic: string, partition: number, end: number): void
  /** A consumer has read the record at `offset`. */
  read(topic: string, partition: number, offset: number): void
  /** A broker has reported to a client that it lacks records. */
  denied(denial: MissingOffsetReport): void
  /** Whether a partition without ISR and ELR may wait for an operator: no record was ever committed, or all replicas that they had have lost data. */
  needsOperator(topicId: string, partition: number): boolean
  /** The offset up to which a node has compacted the first partition of a topic; 0 if it has no replica. */
  cleanedEnd(node: number, topic: string): number
  /** Describes which replica has an open transaction, or returns null if none has. */
  openTransaction(): string | null
  /** Call it when nothing has happened for some time. Checks that the in-sync replicas are equal. */
  quiet(): void
  readonly counts: InvariantCounts
}
