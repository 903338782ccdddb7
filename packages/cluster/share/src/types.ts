import type { Uuid } from '@millrace/base'

/** Identifies a share partition: the combination of a share group and a topic partition. */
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
  /**
   * The offset below which all records are finished. It is -1 until the partition leader has applied
   * `share.auto.offset.reset`.
   */
  readonly startOffset: number
  /** How many records from the start offset on are finished. */
  readonly deliveryCompleteCount: number
  readonly batches: readonly StateBatch[]
}

/** Records of a share partition that were rejected, or have used up their deliveries. */
export interface UndeliverableRecords {
  readonly firstOffset: number
  readonly lastOffset: number
  readonly deliveryCount: number
  readonly cause: 'rejected' | 'exhausted'
}

export interface AcquiredRange {
  readonly firstOffset: number
  readonly lastOffset: number
  readonly deliveryCount: number
}

/**
 * An acknowledgement in wire format, with either one type for the whole range or one per offset. The types are 0 gap, 1
 * accept, 2 release, 3 reject and 4 renew.
 */
export interface Acknowledgement {
  readonly firstOffset: number
  readonly lastOffset: number
  readonly acknowledgeTypes: readonly number[]
  /** Whether the released records get their delivery back, because they are not at fault. Other types ignore it. */
  readonly isUncounted?: boolean
}
