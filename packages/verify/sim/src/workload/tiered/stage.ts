import type { TierChecks } from '../../invariants/tiers/tier-checks.ts'
import type { Machines } from '../machines.ts'
import type { Bench } from '../types.ts'
import type { TieredPlan } from './plan.ts'

/** What the programs of a run with tiered storage share. */
export interface TieredStage {
  readonly plan: TieredPlan
  readonly bench: Bench
  readonly machines: Machines
  readonly brokers: readonly number[]
  readonly checks: TierChecks
  readonly counts: { acked: number; valuesRead: number }
  /** The faults have ended, and the programs come to an end. */
  isCalm: boolean
  readonly tell: (who: string, text: string) => void
}
