import type { ErrorCode } from '@millrace/base'
import type { PartitionImage, TierHead } from '@millrace/metadata'
import type { PartitionMachine } from '@millrace/replication'
import type { PartitionLog } from '@millrace/storage'
import type { LogDirectory } from '../directories/log-directory.ts'
import type { ReplicaProducers } from './replica-producers.ts'
import type { TopicSettings } from './topic-settings.ts'

/** What the read path and the append paths see of their replica. They cannot reach each other through it. */
export interface ReplicaState {
  readonly topic: string
  readonly partition: number
  readonly image: PartitionImage
  readonly settings: TopicSettings
  /** The committed state of the remote tier, as of `image` and `settings`. */
  readonly tierHead: TierHead | null
  /** According to the metadata, the records below this offset are deleted. */
  readonly deletedEnd: number
  /** The log start offset that clients see, across both tiers. Those of `log` and `machine` are the local one. */
  readonly logStart: number
  readonly directory: LogDirectory
  readonly log: PartitionLog
  /** Only the replica steps the state machine, because it must apply every output. */
  readonly machine: Omit<PartitionMachine, 'step'>
  readonly producers: ReplicaProducers
  /** The state machine knows that nothing can be appended, because the disk is full or stalled. */
  readonly unwritable: boolean
  /** NONE if the replica is in service, as leader or follower. */
  serviceError(): ErrorCode
  /** NONE if the replica may serve clients as the leader. */
  leaderError(): ErrorCode
}

/** A replica as the append paths of a leader see it. */
export interface LeaderReplica extends ReplicaState {
  /** Reports a write up to `endOffset` to the state machine, and has it sent to the followers. */
  appended(endOffset: number): void
  /** Makes all followers begin new sessions. */
  endSessions(): void
}
