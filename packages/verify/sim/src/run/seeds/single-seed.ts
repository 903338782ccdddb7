import { readFileSync, writeFileSync } from 'node:fs'
import { describeBusyDisks } from '../../workload/busy-disks/plan.ts'
import { describeConsumers } from '../../workload/consumers/plan.ts'
import { describeKeepUp } from '../../workload/keep-up/plan.ts'
import { describeQueues } from '../../workload/queues/plan.ts'
import { describeTiered } from '../../workload/tiered/plan.ts'
import { describeLasting } from '../scenarios/lasting-plan.ts'
import { drawMigrationPlan } from '../scenarios/migration-plan.ts'
import { hasCaseTwins } from '../faults/file-names.ts'
import { describeAction } from '../plan/action.ts'
import { drawPlan } from '../plan/draw-plan.ts'
import type { Plan } from '../plan/plan.ts'
import type { RunReport } from '../report.ts'
import { runPlan } from '../run.ts'
import type { ScenarioName } from '../scenarios/scenarios.ts'
import { shrink } from './shrink.ts'
import { describeLimits } from '../plan/small-limits.ts'
import { printLine } from '../trace.ts'

/** Runs a seed and prints its plan, what happened, and the result. Returns true if no invariant was violated. */
export async function traceSeed(seed: number, lines: number, scenario?: ScenarioName): Promise<boolean> {
  return tracePlan(drawPlan(seed, scenario), lines)
}

/** Like `traceSeed`, but for a plan in a file. */
export async function tracePlanFile(path: string, lines: number): Promise<boolean> {
  return tracePlan(JSON.parse(readFileSync(path, 'utf8')) as Plan, lines)
}

async function tracePlan(plan: Plan, lines: number): Promise<boolean> {
  process.stdout.write(`${describePlan(plan)}\n\n`)
  const report = await runPlan(plan, { traceLines: lines })
  process.stdout.write(`${describeReport(report)}\n`)
  return report.violation === null
}

/**
 * Finds the smallest plan that violates the same invariant as the seed, and writes it to a file. Returns false if the
 * seed violates nothing.
 */
export async function shrinkSeed(seed: number, scenario?: ScenarioName): Promise<boolean> {
  const plan = drawPlan(seed, scenario)
  const first = await runPlan(plan)
  if (first.violation === null) {
    process.stdout.write(`seed ${seed} violates no invariant\n`)
    return false
  }
  const { invariant, atUs } = first.violation
  process.stdout.write(`seed ${seed} violates ${invariant} with ${plan.acts.length} faults\n`)
  const smallest = await shrink(plan, atUs, async (candidate) => {
    const { violation } = await runPlan(candidate)
    const still = violation?.invariant === invariant
    process.stdout.write(still ? `  ${candidate.acts.length} faults\n` : '.')
    return still
  })
  const file = `sim-${seed}.json`
  writeFileSync(file, `${JSON.stringify(smallest, null, 2)}\n`)
  const report = await runPlan(smallest, { traceLines: 60 })
  process.stdout.write(
    `\n${describePlan(smallest)}\n\n${describeReport(report)}\n\nwrote the plan to ${file}; run it with npm run sim -- --plan ${file}\n`,
  )
  return true
}

/** Describes a plan in a few lines. */
export function describePlan(plan: Plan): string {
  const nodes = plan.nodes.map(
    ({ id, broker, controller, rack }) =>
      `${id}${broker ? 'b' : ''}${controller ? 'c' : ''}${rack === undefined ? '' : `@${rack}`}`,
  )
  const topics = plan.clients.topics.map(
    ({ name, partitions, replicas, minInSync }) =>
      `${name} (${partitions} partitions, ${replicas} replicas, min.insync.replicas ${minInSync})`,
  )
  return [
    `seed ${plan.seed}: nodes ${nodes.join(' ')}, ${plan.clients.count} clients, ${topics.join(', ')}`,
    `faults until ${plan.horizonUs / 1e6} s${plan.lost.length > 0 ? `, then without node ${plan.lost.join(', ')}` : ''}`,
    ...(hasCaseTwins(plan) ? ['topics have names that differ only in case, and disks ignore case'] : []),
    ...(plan.busyDisks === undefined ? [] : [describeBusyDisks(plan.busyDisks)]),
    ...(plan.lasting === undefined ? [] : [describeLasting(plan.lasting)]),
    ...(plan.consumers === undefined ? [] : [describeConsumers(plan.consumers)]),
    ...(plan.keepUp === undefined ? [] : [describeKeepUp(plan.keepUp)]),
    ...(plan.queues === undefined ? [] : [describeQueues(plan.queues)]),
    ...(plan.queues?.lasting ? [`lasting ${plan.queues.lasting}`] : []),
    ...(plan.tiered === undefined ? [] : [describeTiered(plan.tiered)]),
    ...(plan.isMoving === true ? [`migration: ${drawMigrationPlan(plan.seed).trap}`] : []),
    ...(plan.undeletes === undefined ? [] : [`undeletes ${JSON.stringify(plan.undeletes)}`]),
    ...(plan.recovery === undefined ? [] : [`recovery ${JSON.stringify(plan.recovery)}`]),
    ...(plan.restores === undefined ? [] : [`restores ${JSON.stringify(plan.restores)}`]),
    ...(plan.services === undefined ? [] : [`services ${JSON.stringify(plan.services)}`]),
    ...(plan.schedules === undefined ? [] : [`schedules ${JSON.stringify(plan.schedules)}`, describeClocks(plan)]),
    ...(plan.streams === undefined ? [] : [`streams ${JSON.stringify(plan.streams)}`]),
    ...(plan.comparison === undefined ? [] : [`comparison ${JSON.stringify(plan.comparison)}`]),
    ...(plan.sick === undefined ? [] : [`sick ${JSON.stringify(plan.sick)}`]),
    ...(plan.closedPorts === undefined ? [] : [`closed ports ${JSON.stringify(plan.closedPorts)}`]),
    ...(plan.worsening === undefined ? [] : [`worsening ${JSON.stringify(plan.worsening)}`]),
    ...('log.scrub.interval.ms' in plan.properties ? ['frequent scrubs'] : []),
    ...(plan.erasures === undefined ? [] : [`erasures ${JSON.stringify(plan.erasures)}`]),
    ...(plan.scrub === undefined ? [] : [`scrub ${JSON.stringify(plan.scrub)}`]),
    ...(plan.backups === undefined ? [] : [`backups ${JSON.stringify(plan.backups)}`]),
    ...(plan.maintenance === undefined ? [] : [`maintenance ${JSON.stringify(plan.maintenance)}`]),
    ...(plan.demotions === undefined ? [] : [`manual demotions ${JSON.stringify(plan.demotions)}`]),
    ...(plan.limits === undefined ? [] : [describeLimits(plan.limits)]),
    `network ${JSON.stringify(plan.network)}`,
    `disk ${JSON.stringify(plan.disk)}`,
    ...plan.acts.map((action) => `${(action.atUs / 1e6).toFixed(6).padStart(11)}  ${describeAction(action)}`),
  ].join('\n')
}

function describeClocks({ nodes }: Plan): string {
  return `errors of the clocks at the start: ${nodes.map(({ wallOffsetMs }) => `${wallOffsetMs} ms`).join(', ')}`
}

function describeReport(report: RunReport): string {
  const { violation, counts } = report
  const outcome =
    violation === null
      ? 'No invariant was violated.'
      : `${violation.invariant} at ${(violation.atUs / 1e6).toFixed(6)} s, event ${violation.event}:\n${violation.detail}`
  return [
    ...report.trace.map(printLine),
    '',
    `${report.events} events in ${(report.virtualUs / 1e6).toFixed(1)} virtual and ${(report.realMs / 1000).toFixed(1)} real seconds, digest ${report.digest}`,
    `sends: ${counts.acked} acknowledged, ${counts.failed} failed, ${counts.unknown} without a response; ${counts.valuesRead} values read; ${counts.incarnations} process starts`,
    `faults: ${JSON.stringify(report.faults)}`,
    outcome,
  ].join('\n')
}
