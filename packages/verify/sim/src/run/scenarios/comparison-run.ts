import { sum } from '@millrace/base'
import { assertInvariant } from '../../invariants/assert-invariant.ts'
import { demotedBrokers } from '../../invariants/demotion-checks.ts'
import type { Acknowledgement, SteadyWriter } from '../../workload/steady-writer.ts'
import { injectSickness } from '../faults/sickness.ts'
import { hostOf } from '../plan/action.ts'
import type { ComparisonPlan } from '../plan/degraded.ts'
import type { ScenarioDeps, ScenarioRun } from './scenario-run.ts'
import { disableAutoDemotion, SteadyLoad } from './steady-load.ts'

const S = 1_000_000
/** A write that waits this long counts as downtime. A shorter wait counts in proportion. */
const DOWN_US = 2 * S
/** The automation may add this much downtime to a partition each time the fault begins. */
const MARGIN_US = 3 * S

/** The harm that a fault has done in one run. */
export class Harm {
  /** The brokers without a fault that were fenced. */
  readonly fenced = new Set<number>()
  readonly lost: Acknowledgement[] = []
  readonly downtimeUs = new Map<string, number>()
}

/** Gives one node a fault and records the harm. It must not exceed `baseline`, the harm without the automation. */
export class ComparisonRun implements ScenarioRun {
  readonly paths: Record<string, number> = {}
  private readonly plan: ComparisonPlan
  private readonly deps: ScenarioDeps
  private readonly load: SteadyLoad
  private readonly harm: Harm
  private readonly baseline: Harm | undefined

  constructor(plan: ComparisonPlan, deps: ScenarioDeps, { harm, baseline }: { harm: Harm; baseline?: Harm }) {
    this.plan = plan
    this.deps = deps
    this.load = new SteadyLoad(deps)
    this.harm = harm
    this.baseline = baseline
  }

  get counts(): SteadyLoad['counts'] {
    return this.load.counts
  }

  async run(): Promise<void> {
    const { load, plan, harm, baseline } = this
    const { invariants, schedule } = this.deps
    await load.start(plan)
    await load.pass(S)
    invariants.observer = { decided: () => this.recordDecisions(), wrote() {}, replicaRan() {} }
    await this.suffer()
    if (plan.relapseAfterMs !== null) {
      await load.pass(plan.relapseAfterMs * 1_000)
      await this.suffer()
    }
    // Packets and disk calls that are under way keep their delay.
    await load.pass(S + plan.sickness.delayMs * 1_000)
    await load.awaitWrites('liveness', load.writers)
    load.stop()
    for (const writer of load.writers) harm.downtimeUs.set(writer.topic.name, downtimeOf(writer, schedule.nowUs))
    if (baseline !== undefined) await load.command((_, process) => disableAutoDemotion(process.client().admin))
    harm.lost.push(...(await load.checkRecords(() => true)))
    if (baseline === undefined) return
    const problems = this.compare(baseline)
    assertInvariant(problems.length === 0, 'automation-does-no-harm', () => problems.join('; '))
  }

  private async suffer(): Promise<void> {
    const { load, plan, deps } = this
    await load.inject(`${JSON.stringify(plan.sickness)} of ${hostOf(load.degraded)} for ${plan.forMs} ms`, () =>
      deps.driver.after(plan.forMs * 1_000, injectSickness(deps, load.degraded, plan.sickness)),
    )
    await load.pass(plan.forMs * 1_000)
  }

  private recordDecisions(): void {
    const { image } = this.deps.invariants
    for (const { id, fenced } of image.brokers.values()) {
      if (fenced && id === this.load.degraded) this.paths['faulty broker fenced'] = 1
      else if (fenced) this.harm.fenced.add(id)
    }
    for (const { id } of demotedBrokers(image)) {
      assertInvariant(id === this.load.degraded, 'no-false-demotion', () => `broker ${id} is healthy, but was demoted`)
      this.paths['faulty broker demoted'] = 1
    }
  }

  private compare(baseline: Harm): string[] {
    const { fenced, lost, downtimeUs } = this.harm
    const problems: string[] = []
    if (fenced.size > baseline.fenced.size)
      problems.push(`the healthy brokers [${[...fenced].join()}] were fenced, against [${[...baseline.fenced].join()}]`)
    if (lost.length > baseline.lost.length)
      problems.push(
        `${lost.length} records with acks=1 were lost, against ${baseline.lost.length}, such as ${JSON.stringify(lost.at(-1))}`,
      )
    const marginUs = MARGIN_US * (this.plan.relapseAfterMs === null ? 1 : 2)
    for (const [topic, us] of downtimeUs) {
      const baselineUs = baseline.downtimeUs.get(topic) ?? 0
      if (us > baselineUs + marginUs)
        problems.push(`${topic} was down for ${(us / S).toFixed(1)} s, against ${(baselineUs / S).toFixed(1)} s`)
    }
    return problems
  }
}

function downtimeOf({ writes, topic }: SteadyWriter, nowUs: number): number {
  const waitsUs = writes.map(({ dueUs, ackedUs }) => Math.min(ackedUs, nowUs) - dueUs)
  return topic.intervalUs * sum(waitsUs.map((waitUs) => Math.min(1, waitUs / DOWN_US)))
}
