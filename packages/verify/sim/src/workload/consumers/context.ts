import type { Address } from '@millrace/base'
import type { SimEnv } from '../client.ts'
import type { Logs } from './logs.ts'
import type { ConsumersPlan } from './plan.ts'

/** What the consumer promises. */
export type ConsumerInvariant =
  | 'committed-means-handled'
  | 'handed-out-without-lease'
  | 'prefetch-budget'
  | 'partition-progress'
  | 'clean-close'
  | 'exactly-once'

/** What the programs of a run share. */
export interface ConsumersContext {
  readonly plan: ConsumersPlan
  readonly env: SimEnv
  readonly bootstrap: readonly Address[]
  /** The wall clock at time 0 of the schedule. */
  readonly epochMs: number
  readonly logs: Logs
  /** Programs misbehave only during the `steps`. In the phase `obstacle` only the blocker is left, and the fault of a node. */
  phase: 'steps' | 'calm' | 'obstacle'
  /** The partitions that the blocker holds up, as `topic-partition`. */
  readonly obstructed: ReadonlySet<string>
  readonly trace: (who: string, text: string) => void
  /** Notes that a rare situation has arisen. */
  readonly count: (what: string) => void
  /** Ends the run. */
  readonly fail: (invariant: ConsumerInvariant, detail: string) => void
}
