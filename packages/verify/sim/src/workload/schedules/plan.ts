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
  /** The target begins or ceases to decompress batches. While it does, it rejects large records that already wait. */
  | { readonly kind: 'switch-codec'; readonly atUs: number }
  /** From then on the target rejects records without a key. */
  | { readonly kind: 'compact-target'; readonly atUs: number }

/** Hits the leader of the schedule topic at the first delivery after `atUs`, while its transaction is open. Random faults seldom hit that moment. */
export interface DeliveryFault {
  readonly kind: 'kill' | 'power-cut' | 'pause' | 'isolate'
  readonly atUs: number
  readonly forUs: number
}

/** The programs, the operator and the faults of a run with scheduled records. */
export interface SchedulesPlan {
  /** The replicas of the schedule topic, the leader first. Null if the first send creates it. */
  readonly replicas: readonly number[] | null
  /** `delete.retention.ms` of the schedule topic. */
  readonly tombstoneMs: number
  /** The mean time between two new schedule IDs, or groups of them. */
  readonly pauseMs: number
  readonly transactionPercent: number
  readonly steps: readonly (OperatorStep | DeliveryFault)[]
}

export function isOperatorStep(step: OperatorStep | DeliveryFault): step is OperatorStep {
  return !('forUs' in step)
}
