import { overrideLimits } from '@millrace/base'
import { loadInside } from '@millrace/server'
import { heldBackWork } from '../user/held-back.ts'
import { movingTopics } from '../user/moving-topics.ts'
import { drawPlan, type Plan } from './plan.ts'
import { brokersOf } from './real-clients.ts'
import type { RunReport } from './report.ts'
import { RestoresRun } from './restores-run.ts'
import type { ScenarioName } from './scenarios.ts'
import { Simulation } from './simulation.ts'
import { tableValues } from './small-limits.ts'

/** Options of a run. */
export interface RunOptions {
  /** How many lines of the story the report contains. The default is 0, and 60 if an invariant is violated. */
  readonly storyLines?: number
}

/** Runs a seed. Equal seeds give equal reports, except for the real time. */
export function runSeed(seed: number, scenario?: ScenarioName): Promise<RunReport> {
  return runPlan(drawPlan(seed, scenario))
}

/** Runs a plan: first load and faults, then recovery without faults, then a read of everything. Resolves at the end, or when an invariant is violated. */
export async function runPlan(plan: Plan, options: RunOptions = {}): Promise<RunReport> {
  using _ = overrideLimits(tableValues(plan.limits))
  const simulation = await simulationOf(plan)
  return await simulation.run(options.storyLines ?? 0)
}

async function simulationOf(plan: Plan): Promise<Simulation> {
  const { restores } = plan
  if ((plan.tiered ?? restores) !== undefined) await loadInside()
  if (restores !== undefined)
    return new Simulation(
      plan,
      async () => undefined,
      (_, parts) => new RestoresRun(plan, restores, parts),
    )
  if ((plan.lasting ?? plan.consumers ?? plan.queues ?? plan.tiered) !== undefined)
    return new Simulation(plan, async () => undefined)
  if (plan.hasOperators === true) {
    const { OperatorsRun } = await import('./operators-run.ts')
    return new Simulation(plan, null, (_, parts) => new OperatorsRun(plan, parts))
  }
  if (plan.holdsBack === true) return new Simulation(plan, heldBackWork(plan.seed))
  if (plan.isMoving !== true) return new Simulation(plan)
  await loadInside()
  return new Simulation(plan, movingTopics(plan.seed, brokersOf(plan)))
}
