import { type ErrorCode, type Uuid } from '@millrace/base'
import type {
  Acknowledgement,
  AcquiredRange,
  AcquireLimits,
  DeliveryTally,
  SharePartitionKey,
  ShareState,
  UndeliverableRecords,
} from '@millrace/share'

export type {
  Acknowledgement,
  AcquiredRange,
  AcquireLimits,
  SharePartitionKey,
  ShareState,
  StateBatch,
  UndeliverableRecords,
} from '@millrace/share'

export type StateCallback<T = null> = (error: ErrorCode, result: T | null) => void

/**
 * The states in `__share_group_state`, on whichever broker coordinates them. A callback runs once, in a later turn and within ten seconds, and
 * reports success only for what is committed. Nothing is retried: after COORDINATOR_NOT_AVAILABLE a change may or may not have happened.
 * UNKNOWN_TOPIC_OR_PARTITION means that there is no such state.
 */
export interface ShareStates {
  /** Whether `__share_group_state` exists. If not, it is being created. */
  isAvailable(): boolean
  /** Creates the state, unless it exists. */
  create(key: SharePartitionKey, startOffset: number, done: StateCallback): void
  /** Replaces or creates the state, with a new state epoch. */
  reset(key: SharePartitionKey, startOffset: number, done: StateCallback): void
  /** Succeeds also if there is no state. */
  delete(key: SharePartitionKey, done: StateCallback): void
  /** Brings back the state of an undeleted topic, unless a leader with a later epoch has read the present one. */
  restore(key: SharePartitionKey, state: ShareState & { readonly leaderEpoch: number }, done: StateCallback): void
  /** Reads the state without its batches, and changes nothing. */
  summary(
    key: SharePartitionKey,
    done: StateCallback<Omit<ShareState, 'batches'> & { readonly leaderEpoch: number }>,
  ): void
  /** Reads the state for the partition leader, and fences earlier leader epochs. FENCED_LEADER_EPOCH if a later one has read it. */
  read(key: SharePartitionKey, leaderEpoch: number, done: StateCallback<ShareState>): void
  /** FENCED_LEADER_EPOCH if a later leader has read the state, FENCED_STATE_EPOCH if it has another state epoch. */
  write(key: SharePartitionKey, state: ShareState & { readonly leaderEpoch: number }, done: StateCallback): void
}

/** Writes the dead letters of share groups (KIP-1191). */
export interface ShareDeadLetters {
  /** Whether the group has a dead letter topic. Its records then pass through the state "archiving". */
  isEnabled(groupId: string): boolean
  /** Calls `done` once, in a later turn, with the number of records from the first on whose dead letters are committed. After an error the caller retries the others. */
  write(key: SharePartitionKey, records: UndeliverableRecords, done: (error: ErrorCode, written: number) => void): void
}

export interface Acquired {
  readonly error: ErrorCode
  /** Whole batches of the log, which may hold other records than the acquired ones. They must not be changed, and stay valid. */
  readonly records: Uint8Array | null
  readonly ranges: readonly AcquiredRange[]
}

/** The use of one share partition by one share session. Callbacks run once, possibly at once, and within a bounded time. */
export interface ShareReader {
  /** False if `acquire` would return neither records nor an error. It is cheap. */
  readonly isReady: boolean
  /** Locks available records for this member. Returns none while the state is loading, or if none are available. */
  acquire(limits: AcquireLimits, done: (acquired: Acquired) => void): void
  /**
   * Applies all acknowledgements or none, before it returns, and calls `done` when they are committed. They ascend and do not overlap.
   * After REQUEST_TIMED_OUT or NOT_LEADER_OR_FOLLOWER they may or may not take effect.
   */
  acknowledge(acknowledgements: readonly Acknowledgement[], done: (error: ErrorCode) => void): void
  /** Takes back records that `acquire` returned but that were never sent. This does not count as a delivery, unless the reader was closed before. */
  giveBack(ranges: readonly AcquiredRange[]): void
  /** Releases the records that this member holds. */
  close(): void
}

/** The share partitions that this broker leads, as the handlers of Kafka's protocol see them. */
export interface SharePartitions {
  /**
   * Never fails: errors such as NOT_LEADER_OR_FOLLOWER come from the reader's methods, and the reader works again when their cause is gone.
   * `ready` is called in a later turn when `isReady` may have become true; readers of one partition take turns.
   */
  open(key: SharePartitionKey, memberId: string, ready: () => void): ShareReader
  lockDurationMs(groupId: string): number
  mayRenew(groupId: string): boolean
  /** Whether members work on records of this topic, or their acknowledgements are not stored yet. */
  hasLocks(topicId: Uuid): boolean
  /** The delivered but unfinished records of a group, in the partitions that its members use. */
  deliveries(groupId: string): readonly PartitionDeliveries[]
}

export interface PartitionDeliveries extends DeliveryTally {
  readonly topic: string
  readonly partition: number
}
