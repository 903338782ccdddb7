import type { Address } from '@millrace/base'
import type { SimEnv } from '../client.ts'
import type { Jobs } from './jobs.ts'
import type { QueuesPlan } from './plan.ts'

/** What share groups promise. */
export type QueueInvariant =
  | 'every-record-ends'
  | 'one-lock'
  | 'finished-stays-finished'
  | 'nothing-aborted'
  | 'delivery-count'
  | 'acquired-is-sent'
  | 'accepted-means-handled'
  | 'dead-letters'
  | 'group-stays'
  | 'queue-progress'

/** What the programs and the checks of a run share. */
export interface QueueContext {
  readonly plan: QueuesPlan
  readonly env: SimEnv
  readonly bootstrap: readonly Address[]
  /** The wall clock at time 0 of the schedule. */
  readonly epochMs: number
  readonly jobs: Jobs
  /** Workers no longer let locks expire. */
  isCalm: boolean
  readonly trace: (who: string, text: string) => void
  /** Notes that a rare situation has arisen. */
  readonly count: (what: string) => void
  /** Ends the run. */
  readonly fail: (invariant: QueueInvariant, detail: string) => void
}
