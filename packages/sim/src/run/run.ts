import { loadInside } from '@millrace/server'
import { heldBackWork } from '../user/held-back.ts'
import { movingTopics } from '../user/moving-topics.ts'
import { drawPlan, type Plan } from './plan.ts'
import { brokersOf } from './real-clients.ts'
import type { RunReport } from './report.ts'
import type { ScenarioName } from './scenarios.ts'
import { Simulation } from './simulation.ts'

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
  if (plan.lasting !== undefined) return new Simulation(plan, async () => undefined).run(options.storyLines ?? 0)
  if (plan.holdsBack === true) return new Simulation(plan, heldBackWork(plan.seed)).run(options.storyLines ?? 0)
  if (plan.isMoving !== true) return new Simulation(plan).run(options.storyLines ?? 0)
  await loadInside()
  return new Simulation(plan, movingTopics(plan.seed, brokersOf(plan))).run(options.storyLines ?? 0)
}
