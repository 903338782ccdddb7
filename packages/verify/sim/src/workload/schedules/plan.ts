import { scheduleTopic, undeliverableTopic } from '@millrace/base'

export const TARGET = 'reminders'
export const SCHEDULE_TOPIC = scheduleTopic(TARGET)
export const DEAD_LETTER_TOPIC = undeliverableTopic(TARGET)
export const TARGET_PARTITIONS = 2
/** `max.message.bytes` of the target. */
export const MAX_MESSAGE_BYTES = 2_000
export const PROGRAMS_HOST = 'programs'

export type OperatorStep =
  /** Another replica becomes the leader of the schedule topic. */
  | { readonly kind: 'move-leader'; readonly atUs: number }
  /**
   * Toggles whether the target topic stores batches uncompressed. Without compression, some already scheduled records
   * exceed the size limit and are rejected.
   */
  | { readonly kind: 'switch-codec'; readonly atUs: number }
  /** Makes the target topic compacted, so that it rejects records without a key. */
  | { readonly kind: 'compact-target'; readonly atUs: number }

/**
 * A fault that hits the schedule topic's leader during the first delivery transaction after `atUs`. The fault is
 * targeted because random faults rarely coincide with a delivery.
 */
export interface DeliveryFault {
  readonly kind: 'kill' | 'power-cut' | 'pause' | 'isolate'
  readonly atUs: number
  readonly forUs: number
}

/** The programs, the operator and the faults of a run with scheduled records. */
export interface SchedulesPlan {
  /** The schedule topic's replicas, leader first, or null if the first send creates the topic. */
  readonly replicas: readonly number[] | null
  /** `delete.retention.ms` of the schedule topic. */
  readonly tombstoneMs: number
  /** The mean interval between new schedule IDs (or batches of IDs). */
  readonly pauseMs: number
  readonly transactionPercent: number
  readonly steps: readonly (OperatorStep | DeliveryFault)[]
}

export function isOperatorStep(step: OperatorStep | DeliveryFault): step is OperatorStep {
  return !('forUs' in step)
}
