import type { Uuid } from '@millrace/base'
import type { ClusterImage, PartitionImage } from '@millrace/metadata'
import type { PartitionMachine } from '@millrace/replication'
import type { PartitionLog } from '@millrace/storage'
import type { BrokerCounters, BrokerStatus } from './metrics.ts'

/** A read-only view of a replica's live state, for the simulator's invariant checks. */
export interface ReplicaInspection {
  readonly topicId: Uuid
  readonly topic: string
  readonly partition: number
  readonly directory: { readonly directoryId: Uuid }
  readonly image: PartitionImage
  readonly log: PartitionLog
  readonly machine: Omit<PartitionMachine, 'step' | 'offsetsSent'>
  /**
   * The number of inputs that the replica's state machine has processed. If this number has not changed, the replica
   * has not changed either.
   */
  readonly steps: number
  /** Throws `BrokenInvariant` if the replica's state is inconsistent. Call it only between events. */
  checkInvariants(): void
}

/** A read-only view of a broker's live state, for the simulator's invariant checks. */
export interface BrokerInspection {
  readonly phase: BrokerStatus['phase']
  /** The broker epoch, or -1 before the first registration. */
  readonly brokerEpoch: number
  /** Whether the metadata image contains this broker's current registration. */
  readonly applied: boolean
  readonly image: ClusterImage
  /** The broker's counters. `replicaSteps` increases whenever any replica changes. */
  readonly counters: Readonly<BrokerCounters>
  /** The replicas in service, excluding those that are quarantined or being created. */
  replicas(): Iterable<ReplicaInspection>
}
