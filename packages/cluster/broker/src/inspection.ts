import type { Uuid } from '@millrace/base'
import type { ClusterImage, PartitionImage } from '@millrace/metadata'
import type { PartitionMachine } from '@millrace/replication'
import type { PartitionLog } from '@millrace/storage'
import type { BrokerCounters, BrokerStatus } from './metrics.ts'

/** The live state of a replica, for the invariants of the simulator. Must not be changed. */
export interface ReplicaInspection {
  readonly topicId: Uuid
  readonly topic: string
  readonly partition: number
  readonly directory: { readonly directoryId: Uuid }
  readonly image: PartitionImage
  readonly log: PartitionLog
  readonly machine: Omit<PartitionMachine, 'step' | 'offsetsSent'>
  /** Increases with every input of the state machine: while it stays the same, nothing about the replica has changed. */
  readonly steps: number
  /** Throws `BrokenInvariant` if the parts of the replica contradict each other. To be called between events. */
  checkInvariants(): void
}

/** The live state of a broker, for the invariants of the simulator. Must not be changed. */
export interface BrokerInspection {
  readonly phase: BrokerStatus['phase']
  /** -1 before the first registration. */
  readonly brokerEpoch: number
  /** The image contains the current registration of this broker. */
  readonly applied: boolean
  readonly image: ClusterImage
  /** `replicaSteps` increases with everything that happens to any replica. */
  readonly counters: Readonly<BrokerCounters>
  /** The replicas in service, without those in quarantine or being created. */
  replicas(): Iterable<ReplicaInspection>
}
