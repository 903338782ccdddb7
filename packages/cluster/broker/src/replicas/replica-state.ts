import type { ErrorCode, IoError } from '@millrace/base'
import type { PartitionImage, TierHead } from '@millrace/metadata'
import type { PartitionInput, PartitionMachine } from '@millrace/replication'
import type { PartitionLog } from '@millrace/storage'
import type { LogDirectory } from '../directories/log-directory.ts'
import type { ReplicaProducers } from './replica-producers.ts'
import type { TopicSettings } from './topic-settings.ts'

/**
 * The replica state that the read and append components share. It has no references to the components, so that they
 * cannot depend on each other.
 */
export interface ReplicaState {
  readonly topic: string
  readonly partition: number
  readonly image: PartitionImage
  readonly settings: TopicSettings
  /** The committed state of the partition's remote tier, from the same metadata version as `image` and `settings`. */
  readonly tierHead: TierHead | null
  /** According to the metadata, the records below this offset are deleted. */
  readonly deletedEnd: number
  /**
   * The log start offset that clients see, across both tiers. `log.logStart` and `machine.logStart` cover only the
   * local log.
   */
  readonly logStart: number
  readonly directory: LogDirectory
  readonly log: PartitionLog
  /**
   * A read-only view of the state machine. Only `BrokerReplica` may call `step`, because it must act on the output of
   * every step.
   */
  readonly machine: Omit<PartitionMachine, 'step'>
  readonly producers: ReplicaProducers
  /** Whether the state machine has been told that the disk is full or stalled. */
  readonly unwritable: boolean
  /** Returns NONE if the replica is in service as leader or follower, or else the error for clients. */
  serviceError(): ErrorCode
  /** Returns NONE if the replica may serve clients as leader, or else the error for clients. */
  leaderError(): ErrorCode
}

/** The view of a replica that its write paths use. They report through it, and never change the replica's state. */
export interface WritableReplica extends ReplicaState {
  /** Why the replica is out of service, or NONE. */
  readonly outOfService: ErrorCode
  step(input: PartitionInput): void
  /** Reports a leader's write up to `endOffset` to the state machine, and schedules its replication. */
  appended(endOffset: number): void
  /** Makes all followers begin new sessions. */
  endSessions(): void
  /** Called when an append wrote nothing, because the disk is full or the process lacks resources. */
  full(error: IoError): void
  /** Called when the disk has failed and must no longer be used. */
  failed(error: IoError): void
  /** Called when the log is damaged but the disk is healthy. */
  quarantined(reason: string): void
  /** Called when `GuardedLog.appendsBlocked` becomes false again. */
  released(): void
}
