import { overrideLimits } from '@millrace/base'
import { preloadModules } from '@millrace/server'
import { heldBackWork } from '../user/held-back.ts'
import { migrationWorkload } from '../user/moving-topics.ts'
import { INPUT_TOPIC } from '../workload/groups/offset-committer.ts'
import { BusyDisksRun } from './busy-disks-run.ts'
import { drawPlan } from './draw-plan.ts'
import { KeepUpRun } from './keep-up-run.ts'
import { OffsetsRun } from './offsets-run.ts'
import type { Plan } from './plan.ts'
import { brokerIds } from './real-clients.ts'
import type { RunReport } from './report.ts'
import { RestoresRun } from './restores-run.ts'
import type { ScenarioName } from './scenarios.ts'
import { SchedulesRun } from './schedules-run.ts'
import { Simulation } from './simulation.ts'
import { tableValues } from './small-limits.ts'
import { UndeletesRun } from './undeletes-run.ts'

/** Options of a run. */
export interface RunOptions {
  /** How many lines of the trace the report contains. The default is 0, and 60 if an invariant is violated. */
  readonly traceLines?: number
}

/** Runs a seed. Equal seeds give equal reports, except for the real time. */
export function runSeed(seed: number, scenario?: ScenarioName): Promise<RunReport> {
  return runPlan(drawPlan(seed, scenario))
}

/** Runs a plan: first load and faults, then recovery without faults, then a read of everything. Resolves at the end, or when an invariant is violated. */
export async function runPlan(plan: Plan, options: RunOptions = {}): Promise<RunReport> {
  using _ = overrideLimits(tableValues(plan.limits))
  const simulation = await simulationOf(plan)
  return await simulation.run(options.traceLines ?? 0)
}

async function simulationOf(plan: Plan): Promise<Simulation> {
  const { restores, undeletes, schedules, streams, keepUp } = plan
  if ((plan.tiered ?? restores ?? undeletes ?? schedules ?? streams) !== undefined) await preloadModules()
  if (restores !== undefined)
    return new Simulation(
      plan,
      async () => undefined,
      (_, deps) => new RestoresRun(plan, restores, deps),
    )
  if (undeletes !== undefined)
    return new Simulation(
      plan,
      async () => undefined,
      (_, deps) => new UndeletesRun(plan, undeletes, deps),
    )
  if (schedules !== undefined)
    return new Simulation(
      plan,
      async () => undefined,
      (_, deps) => new SchedulesRun(schedules, deps),
    )
  if (streams !== undefined) {
    const { StreamsRun } = await import('./streams-run.ts')
    return new Simulation(
      plan,
      async () => undefined,
      (_, deps) => new StreamsRun(plan, streams, deps),
    )
  }
  if (keepUp !== undefined)
    return new Simulation(
      plan,
      async () => undefined,
      (_, deps) => new KeepUpRun(keepUp, deps),
    )
  if ((plan.lasting ?? plan.consumers ?? plan.queues ?? plan.tiered) !== undefined)
    return new Simulation(plan, async () => undefined)
  if (plan.hasOperators === true) {
    const { OperatorsRun } = await import('./operators-run.ts')
    return new Simulation(plan, null, (_, deps) => new OperatorsRun(plan, deps))
  }
  if (plan.commitsOffsets === true)
    return new Simulation(
      plan,
      (cluster) => cluster.createTopic(INPUT_TOPIC.name, INPUT_TOPIC),
      (_, deps) => new OffsetsRun(deps),
    )
  const { busyDisks } = plan
  if (busyDisks !== undefined)
    return new Simulation(
      plan,
      async () => undefined,
      (_, deps) => new BusyDisksRun(busyDisks, deps),
    )
  if (plan.holdsBack === true) return new Simulation(plan, heldBackWork(plan.seed))
  if (plan.isMoving !== true) return new Simulation(plan)
  await preloadModules()
  return new Simulation(plan, migrationWorkload(plan.seed, brokerIds(plan)))
}
