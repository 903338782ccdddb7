import type { TierChecks } from '../../invariants/tiers/tier-checks.ts'
import type { Machines } from '../machines.ts'
import type { SimEnv } from '../client.ts'
import type { TieredPlan } from './plan.ts'

/** What the programs of a run with tiered storage share. */
export interface TieredContext {
  readonly plan: TieredPlan
  readonly env: SimEnv
  readonly machines: Machines
  readonly brokers: readonly number[]
  readonly checks: TierChecks
  readonly counts: { acked: number; valuesRead: number }
  /** The faults have ended, and the programs come to an end. */
  isCalm: boolean
  readonly trace: (who: string, text: string) => void
}
