import { overrideLimits } from '@millrace/base'
import { preloadModules } from '@millrace/server'
import { heldBackWork } from '../user/held-back.ts'
import { migrationWorkload } from '../user/moving-topics.ts'
import { INPUT_TOPIC } from '../workload/groups/offset-committer.ts'
import { FLOODED_TOPIC } from '../workload/state-client.ts'
import { FloodsRun } from './scenarios/floods-run.ts'
import { BusyDisksRun } from './scenarios/busy-disks-run.ts'
import { ClosedPortsRun } from './scenarios/closed-ports-run.ts'
import { withoutAutomation } from './scenarios/comparison-plan.ts'
import { ComparisonRun, Harm, type Harms } from './scenarios/comparison-run.ts'
import type { ComparisonPlan } from './plan/degraded.ts'
import { drawPlan } from './plan/draw-plan.ts'
import { KeepUpRun } from './scenarios/keep-up-run.ts'
import { OffsetsRun } from './scenarios/offsets-run.ts'
import type { Plan } from './plan/plan.ts'
import { brokerIds } from './scenarios/real-clients.ts'
import type { RunReport } from './report.ts'
import { RestoresRun } from './scenarios/restores-run.ts'
import type { ScenarioName } from './scenarios/scenarios.ts'
import { SchedulesRun } from './scenarios/schedules-run.ts'
import type { ScenarioDeps, ScenarioRun } from './scenarios/scenario-run.ts'
import { SickRun } from './scenarios/sick-run.ts'
import { Simulation } from './simulation.ts'
import { tableValues } from './plan/small-limits.ts'
import { UndeletesRun } from './scenarios/undeletes-run.ts'
import { WorseningRun } from './scenarios/worsening-run.ts'

/** The number of runs without the automation that must all do less harm before a comparison fails. */
const MAX_BASELINES = 5

export interface RunOptions {
  /** How many lines of the trace the report contains. The default is 0, and 60 if an invariant is violated. */
  readonly traceLines?: number
}

/** Runs a seed. Equal seeds give equal reports, except for the real time. */
export function runSeed(seed: number, scenario?: ScenarioName): Promise<RunReport> {
  return runPlan(drawPlan(seed, scenario))
}

/**
 * Runs a plan in three phases: clients work under faults, the cluster recovers, and new clients read all records.
 * Resolves after the last phase, or as soon as an invariant is violated.
 */
export async function runPlan(plan: Plan, options: RunOptions = {}): Promise<RunReport> {
  using _ = overrideLimits(tableValues(plan.limits))
  if (plan.comparison !== undefined) return await compare(plan, plan.comparison, options)
  if (plan.recovery !== undefined) {
    const [{ runRecovery }] = await Promise.all([import('./scenarios/recovery-run.ts'), preloadModules()])
    return await runRecovery(plan, plan.recovery, options.traceLines ?? 0)
  }
  const simulation = await simulationOf(plan)
  return await simulation.run(options.traceLines ?? 0)
}

/**
 * Runs a plan without the automation and then with it. The harm of a lossy link depends on which packets get through,
 * so a worse result is compared with further timings. The report has the trace of the last run.
 */
async function compare(plan: Plan, comparison: ComparisonPlan, { traceLines = 0 }: RunOptions): Promise<RunReport> {
  const run = (variant: Plan, harms: Harms): Promise<RunReport> =>
    new Simulation(
      variant,
      async () => undefined,
      (_, deps) => new ComparisonRun(comparison, deps, harms),
    ).run(traceLines)
  const baselines: Harm[] = []
  const runAgainst = async (count: number): Promise<RunReport> => {
    while (baselines.length < count) {
      const harm = new Harm()
      const off = await run({ ...withoutAutomation(plan), seed: plan.seed + baselines.length }, { harm, baselines: [] })
      if (off.violation !== null) return { ...off, seed: plan.seed }
      baselines.push(harm)
    }
    return run(plan, { harm: new Harm(), baselines })
  }
  const report = await runAgainst(1)
  return report.violation?.invariant === 'automation-does-no-harm' ? runAgainst(MAX_BASELINES) : report
}

async function simulationOf(plan: Plan): Promise<Simulation> {
  const { restores, undeletes, schedules, streams, keepUp, sick, maintenance, scrub, services } = plan
  const drivenBy = (newRun: (deps: ScenarioDeps) => ScenarioRun): Simulation =>
    new Simulation(
      plan,
      async () => undefined,
      (_, deps) => newRun(deps),
    )
  if (scrub !== undefined) {
    const { ScrubRun } = await import('./scenarios/scrub-run.ts')
    return drivenBy((deps) => new ScrubRun(scrub, deps))
  }
  const { backups } = plan
  if (backups !== undefined) {
    const [{ BackupsRun }] = await Promise.all([import('./scenarios/backups-run.ts'), preloadModules()])
    return drivenBy((deps) => new BackupsRun(plan, backups, deps))
  }
  if (maintenance !== undefined) {
    const { MaintenanceRun } = await import('./scenarios/maintenance-run.ts')
    return drivenBy((deps) => new MaintenanceRun(maintenance, deps))
  }
  if (services !== undefined) {
    const [{ ServicesRun }] = await Promise.all([import('./scenarios/services-run.ts'), preloadModules()])
    return drivenBy((deps) => new ServicesRun(services, deps))
  }
  if (sick !== undefined) return drivenBy((deps) => new SickRun(sick, deps))
  const { closedPorts, worsening } = plan
  if (closedPorts !== undefined) return drivenBy((deps) => new ClosedPortsRun(closedPorts, deps))
  if (worsening !== undefined) return drivenBy((deps) => new WorseningRun(worsening, deps))
  if ((plan.tiered ?? restores ?? undeletes ?? schedules ?? streams) !== undefined) await preloadModules()
  if (restores !== undefined) return drivenBy((deps) => new RestoresRun(plan, restores, deps))
  if (undeletes !== undefined) return drivenBy((deps) => new UndeletesRun(plan, undeletes, deps))
  if (schedules !== undefined) return drivenBy((deps) => new SchedulesRun(schedules, deps))
  if (streams !== undefined) {
    const { StreamsRun } = await import('./scenarios/streams-run.ts')
    return drivenBy((deps) => new StreamsRun(plan, streams, deps))
  }
  if (keepUp !== undefined) return drivenBy((deps) => new KeepUpRun(keepUp, deps))
  if ((plan.lasting ?? plan.consumers ?? plan.queues ?? plan.tiered) !== undefined)
    return new Simulation(plan, async () => undefined)
  const { erasures } = plan
  if (erasures !== undefined) {
    const [{ ErasuresRun }] = await Promise.all([import('./scenarios/erasures-run.ts'), preloadModules()])
    return new Simulation(plan, null, (_, deps) => new ErasuresRun(plan, erasures, deps))
  }
  if (plan.hasOperators === true) {
    const { OperatorsRun } = await import('./scenarios/operators-run.ts')
    return new Simulation(plan, null, (_, deps) => new OperatorsRun(plan, deps))
  }
  if (plan.commitsOffsets === true)
    return new Simulation(
      plan,
      (cluster) => cluster.createTopic(INPUT_TOPIC.name, INPUT_TOPIC),
      (_, deps) => new OffsetsRun(deps),
    )
  if (plan.hasFloods === true)
    return new Simulation(
      plan,
      async (cluster) => {
        for (const topic of [INPUT_TOPIC, FLOODED_TOPIC]) await cluster.createTopic(topic.name, topic)
      },
      (_, deps) => new FloodsRun(deps),
    )
  const { busyDisks } = plan
  if (busyDisks !== undefined) return drivenBy((deps) => new BusyDisksRun(busyDisks, deps))
  if (plan.holdsBack === true) return new Simulation(plan, heldBackWork(plan.seed))
  if (plan.isMoving !== true) return new Simulation(plan)
  await preloadModules()
  return new Simulation(plan, migrationWorkload(plan.seed, brokerIds(plan)))
}
