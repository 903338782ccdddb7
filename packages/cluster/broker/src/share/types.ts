import { ErrorCode, type ReadMemory, type Uuid } from '@millrace/base'
import type {
  Acknowledgement,
  AcquiredRange,
  AcquireLimits as SelectionLimits,
  DeliveryTally,
  SharePartitionKey,
  ShareState,
  UndeliverableRecords,
} from '@millrace/share'

export type {
  Acknowledgement,
  AcquiredRange,
  SharePartitionKey,
  ShareState,
  StateBatch,
  UndeliverableRecords,
} from '@millrace/share'

export interface AcquireLimits extends SelectionLimits {
  /** Decides when a batch above the size limit may be read for this fetch. */
  readonly admit?: ReadMemory['admit']
}

/** A share partition's state, with the leader epoch in which it is written. That is -1 if no leader has written it. */
export interface StoredShareState extends ShareState {
  readonly leaderEpoch: number
}

export type StateCallback<T = null> = (error: ErrorCode, result: T | null) => void

/**
 * Access to the states in `__share_group_state`, wherever their coordinator is. Each callback runs once, asynchronously
 * and within ten seconds. Success means that the change is committed.
 *
 * Calls are not retried. After COORDINATOR_NOT_AVAILABLE, the outcome is unknown. UNKNOWN_TOPIC_OR_PARTITION means that
 * the state does not exist.
 */
export interface ShareStates {
  /** Whether `__share_group_state` exists. If not, starts creating it. */
  isAvailable(): boolean
  /** Creates the state, unless it exists. */
  create(key: SharePartitionKey, startOffset: number, done: StateCallback): void
  /** Replaces or creates the state, with a new state epoch. */
  reset(key: SharePartitionKey, startOffset: number, done: StateCallback): void
  /** Deletes the state. Succeeds even if it does not exist. */
  delete(key: SharePartitionKey, done: StateCallback): void
  /**
   * Restores the state after a topic's deletion was undone. Does nothing if a leader with a later epoch has already
   * read the current state.
   */
  restore(key: SharePartitionKey, state: StoredShareState, done: StateCallback): void
  /** Reads the state without its batches, and changes nothing. */
  summary(key: SharePartitionKey, done: StateCallback<Omit<StoredShareState, 'batches'>>): void
  /**
   * Reads the state for the partition leader, and fences earlier leader epochs. Fails with FENCED_LEADER_EPOCH if a
   * newer leader has read it.
   */
  read(key: SharePartitionKey, leaderEpoch: number, done: StateCallback<StoredShareState>): void
  /**
   * Writes the state. Fails with FENCED_LEADER_EPOCH if a newer leader has read it, or FENCED_STATE_EPOCH if the state
   * epoch differs.
   */
  write(key: SharePartitionKey, state: StoredShareState, done: StateCallback): void
}

/** Writes the dead letters of share groups (KIP-1191). */
export interface ShareDeadLetters {
  /**
   * Whether the group has a dead letter topic. If so, an undeliverable record stays in the "archiving" state until its
   * dead letter is written.
   */
  isEnabled(groupId: string): boolean
  /**
   * Writes the dead letters for `records`, in order. Calls `done` once, asynchronously, with the number of dead letters
   * that were committed. After an error, the caller must retry the remaining records.
   */
  write(key: SharePartitionKey, records: UndeliverableRecords, done: (error: ErrorCode, written: number) => void): void
}

/** The member for which a reader is opened. */
export interface ShareMember {
  readonly memberId: string
  /**
   * Whether the member gets OFFSET_OUT_OF_RANGE if unfinished records were deleted. The group continues without them as
   * soon as the partition has a reader that does not ask for this.
   */
  readonly stopsAtLoss: boolean
}

export interface Acquired {
  readonly error: ErrorCode
  readonly errorMessage?: string | undefined
  /**
   * Whole log batches, which may include records that were not acquired. The bytes stay valid and must not be modified.
   */
  readonly records: Uint8Array | null
  readonly ranges: readonly AcquiredRange[]
  /** Whether the records are suspected poison records, so that the response must not have any others. */
  readonly isIsolated?: boolean
}

export const NOTHING: Acquired = { error: ErrorCode.NONE, records: null, ranges: [] }

/**
 * One share session's handle on one share partition. Each callback runs once, possibly synchronously, and within a
 * bounded time.
 */
export interface ShareReader {
  /** Whether `acquire` may have records or an error to return. This check is cheap. */
  readonly isReady: boolean
  /** Locks available records for this member. Returns none while the state is loading, or if none are available. */
  acquire(limits: AcquireLimits, done: (acquired: Acquired) => void): void
  /**
   * Applies the acknowledgements atomically before returning, and calls `done` when they are committed. They must be in
   * ascending order and must not overlap. After REQUEST_TIMED_OUT or NOT_LEADER_OR_FOLLOWER, the outcome is unknown.
   */
  acknowledge(acknowledgements: readonly Acknowledgement[], done: (error: ErrorCode) => void): void
  /**
   * Releases records that `acquire` returned but that were never sent to the client, and undoes the increase of their
   * delivery count. Has no effect once the reader is closed.
   */
  giveBack(ranges: readonly AcquiredRange[]): void
  /** Releases the records that this member holds. */
  close(): void
}

/** The share partitions that this broker leads, as exposed to the Kafka API handlers. */
export interface SharePartitions {
  /**
   * Opens a reader. This never fails: the reader's methods report errors such as NOT_LEADER_OR_FOLLOWER, and it
   * recovers once the cause is gone.
   *
   * `ready` is called asynchronously when `isReady` may have become true. Readers of one partition take turns.
   */
  open(key: SharePartitionKey, member: ShareMember, ready: () => void): ShareReader
  lockDurationMs(groupId: string): number
  mayRenew(groupId: string): boolean
  /** Whether any record of this topic is locked by a member or has an acknowledgement that is not stored yet. */
  hasLocks(topicId: Uuid): boolean
  /** The delivered but unfinished records of a group, in the partitions that its members use. */
  deliveries(groupId: string): readonly PartitionDeliveries[]
}

export interface PartitionDeliveries extends DeliveryTally {
  readonly topic: string
  readonly partition: number
}
