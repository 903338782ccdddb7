import type { Address } from '@millrace/base'
import type { SimEnv } from '../client.ts'
import type { Logs } from './logs.ts'
import type { ConsumersPlan } from './plan.ts'

/** The names of the consumer invariants that a run checks. */
export type ConsumerInvariant =
  | 'committed-means-handled'
  | 'handed-out-without-lease'
  | 'prefetch-budget'
  | 'partition-progress'
  | 'rebalance-progress'
  | 'clean-close'
  | 'exactly-once'

/** The state shared by the programs of a run. */
export interface ConsumersContext {
  readonly plan: ConsumersPlan
  readonly env: SimEnv
  readonly bootstrap: readonly Address[]
  /** The wall-clock time at virtual time 0. */
  readonly epochMs: number
  readonly logs: Logs
  /**
   * The phase of the run. Programs misbehave only in the `steps` phase. In the `obstacle` phase, the only disturbances
   * are the plan's `blocker`, which holds up some partitions, and its node fault.
   */
  phase: 'steps' | 'calm' | 'obstacle'
  /** The partitions that the blocker holds up, as `topic-partition`. */
  readonly obstructed: ReadonlySet<string>
  readonly trace: (who: string, text: string) => void
  /** Counts an occurrence of a rare situation. */
  readonly count: (what: string) => void
  /** Ends the run with an invariant violation. */
  readonly fail: (invariant: ConsumerInvariant, detail: string) => void
}
