import { sum } from '@millrace/base'
import { assertInvariant } from '../../invariants/assert-invariant.ts'
import { demotedBrokers } from '../../invariants/demotion-checks.ts'
import type { Acknowledgement, SteadyWriter } from '../../workload/steady-writer.ts'
import { injectSickness } from '../faults/sickness.ts'
import { hostOf } from '../plan/action.ts'
import type { ComparisonPlan, Sickness } from '../plan/degraded.ts'
import type { ScenarioDeps, ScenarioRun } from './scenario-run.ts'
import { disableAutoDemotion, SteadyLoad } from './steady-load.ts'

const S = 1_000_000
/** A write that waits this long counts as downtime. A shorter wait counts in proportion. */
const DOWN_US = 2 * S
/** The automation may add this much downtime to a partition each time the fault begins. */
const MARGIN_US = 3 * S
/** A leader holds acks=1 writes while it hands over, which takes this many more round trips of a slow link. */
const HANDOVER_ROUND_TRIPS = 3
/** After a silence of this length, a broker may suspect itself. */
const CUT_OFF_MS = 500
/** After a silence of this length, a machine may be taken for vanished. */
const VANISHED_MS = 1_250
/** A leader must notice within this time that it is cut off. */
const UNAWARE_US = 1.25 * S

/** The harm that a fault has done in one run. */
export class Harm {
  /** The brokers without a fault that were fenced. */
  readonly fenced = new Set<number>()
  readonly lost: Acknowledgement[] = []
  readonly downtimeUs = new Map<string, number>()
}

export interface Harms {
  /** Receives the harm of this run. */
  readonly harm: Harm
  /** The harm of the runs without the automation. It is empty if this is one of them. */
  readonly baselines: readonly Harm[]
}

/** Gives one node a fault and records the harm. It must not exceed the worst of `baselines`, if there are any. */
export class ComparisonRun implements ScenarioRun {
  readonly paths: Record<string, number> = {}
  private readonly plan: ComparisonPlan
  private readonly deps: ScenarioDeps
  private readonly load: SteadyLoad
  private readonly harm: Harm
  private readonly baselines: readonly Harm[]
  /** How often the faulty broker has been fenced as a leader. */
  private fencings = 0
  private wasLeader = false

  constructor(plan: ComparisonPlan, deps: ScenarioDeps, { harm, baselines }: Harms) {
    this.plan = plan
    this.deps = deps
    this.load = new SteadyLoad(deps)
    this.harm = harm
    this.baselines = baselines
  }

  get counts(): SteadyLoad['counts'] {
    return this.load.counts
  }

  private get leads(): boolean {
    return this.load.writers.some(({ partition }) => partition.leader === this.load.degraded)
  }

  async run(): Promise<void> {
    const { load, plan, harm, baselines } = this
    const { invariants, schedule } = this.deps
    await load.start(plan)
    await load.pass(S)
    this.recordDecisions()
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
    if (baselines.length > 0) await load.command((_, process) => disableAutoDemotion(process.client().admin))
    harm.lost.push(...(await load.checkRecords(() => true)))
    const problems = [
      baselines.map((baseline) => this.compareFencing(baseline)),
      baselines.map((baseline) => this.compareLoss(baseline)),
      baselines.map((baseline) => this.compareDowntime(baseline)),
    ].flatMap((results) => (results.every(({ length }) => length > 0) ? (results[0] ?? []) : []))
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
    const isFenced = image.brokers.get(this.load.degraded)?.fenced === true
    if (isFenced && this.wasLeader) this.paths['faulty leader fenced'] = ++this.fencings
    this.wasLeader = !isFenced && this.leads
    for (const { id, fenced } of image.brokers.values())
      if (fenced && id !== this.load.degraded) this.harm.fenced.add(id)
    for (const { id } of demotedBrokers(image)) {
      assertInvariant(id === this.load.degraded, 'no-false-demotion', () => `broker ${id} is healthy, but was demoted`)
      this.paths['faulty broker demoted'] = 1
    }
  }

  private compareFencing(baseline: Harm): string[] {
    const [on, off] = [[...this.harm.fenced], [...baseline.fenced]]
    return on.length > off.length ? [`the healthy brokers [${on.join()}] were fenced, against [${off.join()}]`] : []
  }

  /** No failover from a silent leader can save the records that it acknowledged before it noticed the silence. */
  private compareLoss(baseline: Harm): string[] {
    const { lost } = this.harm
    const failovers = silenceMs(this.plan.sickness) >= VANISHED_MS ? this.fencings : 0
    const perFailover = Math.ceil(UNAWARE_US / (this.plan.topics[0]?.intervalUs ?? S))
    const unavoidable = lost.filter(({ broker }) => broker === this.load.degraded).slice(0, failovers * perFailover)
    if (lost.length - unavoidable.length <= baseline.lost.length) return []
    const last = JSON.stringify(lost.at(-1))
    return [`${lost.length} records with acks=1 were lost, against ${baseline.lost.length}, such as ${last}`]
  }

  private compareDowntime(baseline: Harm): string[] {
    const { load, plan, harm } = this
    const onsets = plan.relapseAfterMs === null ? 1 : 2
    const handoverUs = plan.sickness.kind === 'slow-link' ? HANDOVER_ROUND_TRIPS * plan.sickness.delayMs * 1_000 : 0
    const isCutOff = silenceMs(plan.sickness) >= CUT_OFF_MS && load.nodeAt(0) === load.degraded
    return plan.topics.flatMap(({ name, positions }) => {
      const us = harm.downtimeUs.get(name) ?? 0
      // A leader that is cut off treats acks=1 as acks=all, so it may be as slow as the slowest writer was.
      const baselineUs =
        isCutOff && positions[0] === 0
          ? Math.max(...baseline.downtimeUs.values())
          : (baseline.downtimeUs.get(name) ?? 0)
      const marginUs = onsets * (MARGIN_US + (positions[0] === 0 ? handoverUs : 0))
      if (us <= baselineUs + marginUs) return []
      return `${name} was down for ${(us / S).toFixed(1)} s, against ${(baselineUs / S).toFixed(1)} s`
    })
  }
}

/** The longest time for which the fault lets nothing arrive from the machine. */
function silenceMs({ kind, delayMs, healthyMs = 0 }: Sickness): number {
  if (kind === 'slow-link') return delayMs / 2
  // TCP backs off for as long as a cut has lasted, so its retransmissions can miss every shorter break.
  if (kind === 'link-flaps' && healthyMs < delayMs) return Infinity
  return kind === 'link-flaps' || kind === 'power-cuts' ? delayMs : 0
}

function downtimeOf({ writes, topic }: SteadyWriter, nowUs: number): number {
  const waitsUs = writes.map(({ dueUs, ackedUs }) => Math.min(ackedUs, nowUs) - dueUs)
  return topic.intervalUs * sum(waitsUs.map((waitUs) => Math.min(1, waitUs / DOWN_US)))
}
