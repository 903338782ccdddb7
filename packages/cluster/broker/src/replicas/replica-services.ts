import type { World } from '@millrace/base'
import type { PartitionMessage } from '@millrace/replication'
import type { Membership } from '../controller-link/membership.ts'
import type { LogDirectories } from '../directories/log-directories.ts'
import type { BrokerCounters } from '../metrics.ts'
import type { PartitionLogger } from '../partition-logger.ts'
import type { Answers } from './answers.ts'
import type { FullDirectories } from './full-directories.ts'
import type { PendingReplicas } from './pending-replicas.ts'
import type { PartitionQuestion } from '../transactions/partition-questions.ts'
import type { BrokerReplica } from './replica.ts'
import type { ReplicaReads } from './replica-reads.ts'
import type { ReplicaTicks } from './replica-ticks.ts'

/** The parts of the broker that every replica uses. */
export interface ReplicaServices {
  readonly world: World
  readonly brokerId: number
  readonly counters: BrokerCounters
  readonly partitionLogger: PartitionLogger
  readonly answers: Answers
  readonly reads: ReplicaReads
  readonly pending: PendingReplicas
  readonly ticks: ReplicaTicks
  readonly membership: Membership
  readonly directories: LogDirectories
  readonly fullDirectories: FullDirectories
  /** Sends a message of the replica's machine to another broker. */
  send(replica: BrokerReplica, message: PartitionMessage): void
  /** Asks the coordinator whether a partition belongs to a transaction, and adds it if the client leaves that to the broker. */
  askCoordinator(question: PartitionQuestion): void
  /** The replica may have another role, leader or leader epoch, or it is out of service. */
  roleChanged(replica: BrokerReplica): void
}
