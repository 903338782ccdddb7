import type { ErrorCode, Uuid } from '@millrace/base'
import type { ReadMemory } from '@millrace/storage'

/** A partition as one share group consumes it. */
export interface SharePartitionKey {
  readonly groupId: string
  readonly topicId: Uuid
  readonly partition: number
}

/** Consecutive records with the same delivery state: 0 available, 2 acknowledged, 3 archiving, 4 archived. */
export interface StateBatch {
  readonly firstOffset: number
  readonly lastOffset: number
  readonly deliveryState: number
  readonly deliveryCount: number
}

/** The durable state of a share partition. Every write replaces all of it. */
export interface ShareState {
  /** Identifies this state: it changes when the offsets are reset, and when the state is deleted and created again. */
  readonly stateEpoch: number
  /** All records before it are finished. -1 until the partition leader has applied `share.auto.offset.reset`. */
  readonly startOffset: number
  /** How many records from the start offset on are finished. */
  readonly deliveryCompleteCount: number
  readonly batches: readonly StateBatch[]
}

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

/** Records of a share partition that were rejected, or have used up their deliveries. */
export interface UndeliverableRecords {
  readonly firstOffset: number
  readonly lastOffset: number
  readonly deliveryCount: number
  readonly cause: 'rejected' | 'exhausted'
}

/** Writes the dead letters of share groups (KIP-1191). */
export interface ShareDeadLetters {
  /** Whether the group has a dead letter topic. Its records then pass through the state "archiving". */
  isEnabled(groupId: string): boolean
  /** Calls `done` once, in a later turn: with NONE when the dead letters are committed. The caller retries after an error. */
  write(key: SharePartitionKey, records: UndeliverableRecords, done: (error: ErrorCode) => void): void
}

export interface AcquireLimits {
  readonly maxRecords: number
  /** The first batch is returned even if it is larger. */
  readonly maxBytes: number
  /** Whether `maxRecords` also applies inside a batch (acquire mode 1). */
  readonly isRecordLimit: boolean
  readonly memory?: ReadMemory
}

export interface AcquiredRange {
  readonly firstOffset: number
  readonly lastOffset: number
  readonly deliveryCount: number
}

export interface Acquired {
  readonly error: ErrorCode
  /** Whole batches of the log, which may hold other records than the acquired ones. */
  readonly records: Uint8Array | null
  readonly ranges: readonly AcquiredRange[]
}

/** As on the wire: one type for the whole range, or one for each offset. 0 gap, 1 accept, 2 release, 3 reject, 4 renew. */
export interface Acknowledgement {
  readonly firstOffset: number
  readonly lastOffset: number
  readonly acknowledgeTypes: readonly number[]
}

/** The use of one share partition by one share session. Callbacks run once, possibly at once, and within a bounded time. */
export interface ShareReader {
  /** False if `acquire` would return neither records nor an error. It is cheap. */
  readonly isReady: boolean
  /** Locks available records for this member. Returns none while the state is loading, or if none are available. */
  acquire(limits: AcquireLimits, done: (acquired: Acquired) => void): void
  /** Applies all acknowledgements or none, before it returns, and calls `done` when they are committed. They ascend and do not overlap. */
  acknowledge(acknowledgements: readonly Acknowledgement[], done: (error: ErrorCode) => void): void
  /** Takes back records that `acquire` returned but that were never sent. This does not count as a delivery. */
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
}
