import type { TierChecks } from '../../invariants/tiers/tier-checks.ts'
import type { Machines } from '../machines.ts'
import type { SimEnv } from '../client.ts'
import type { TieredPlan } from './plan.ts'

/** The state shared by the programs of a tiered storage run. */
export interface TieredContext {
  readonly plan: TieredPlan
  readonly env: SimEnv
  readonly machines: Machines
  readonly brokers: readonly number[]
  readonly checks: TierChecks
  readonly counts: { acked: number; valuesRead: number }
  /** Whether the faults have ended, so that the programs should finish. */
  isCalm: boolean
  readonly trace: (who: string, text: string) => void
}
