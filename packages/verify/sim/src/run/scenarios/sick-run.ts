import { assertInvariant } from '../../invariants/assert-invariant.ts'
import { checkFloor, demotedBrokers, describeDemotion, keepsFloor } from '../../invariants/demotion-checks.ts'
import type { SteadyWriter } from '../../workload/steady-writer.ts'
import { cutLinks, FOR_EVER_US, injectSickness } from '../faults/sickness.ts'
import { hostOf } from '../plan/action.ts'
import type { HARMLESS, SecondFailure, Sickness, SickPlan } from '../plan/degraded.ts'
import type { ScenarioDeps, ScenarioRun } from './scenario-run.ts'
import { describeWriter, disableAutoDemotion, SteadyLoad } from './steady-load.ts'

const S = 1_000_000
/** Writes must be fast again this long after a sickness has begun. */
const HEALED_US = 15 * S
/** The measurement covers a whole period of each sickness. */
const MEASURED_US = 8 * S
const FAST_US = 250_000
const MAX_PAUSE_US = 4 * S
const RESUMED_US = 60 * S
const READMITTED_US = 300 * S

/** One node is sick, unreachable or merely looks suspicious, and nobody helps. The README lists what must hold. */
export class SickRun implements ScenarioRun {
  readonly paths: Record<string, number> = {}
  private readonly plan: SickPlan
  private readonly deps: ScenarioDeps
  private readonly load: SteadyLoad
  /** The nodes that have had a fault, and so may be demoted. */
  private readonly faulty = new Set<number>()
  private readonly repairs: (() => void)[] = []
  private readonly distantNode: number | undefined
  private isSecondScheduled = false

  constructor(plan: SickPlan, deps: ScenarioDeps) {
    this.plan = plan
    this.deps = deps
    this.load = new SteadyLoad(deps)
    deps.invariants.observer = { decided: () => this.checkDemotions(), wrote() {}, replicaRan() {} }
    if (plan.condition !== 'distant') return
    // The first node bootstraps the cluster, and so is likely to be the active controller.
    this.distantNode = plan.isController ? 1 : 3
    injectSickness(deps, this.distantNode, { kind: 'slow-link', delayMs: 70 })
  }

  get counts(): SteadyLoad['counts'] {
    return this.load.counts
  }

  private get victim(): number {
    return this.load.nodeAt(0)
  }

  async run(): Promise<void> {
    const { load, plan } = this
    const { condition } = plan
    await load.start(plan, this.distantNode)
    await load.pass(2 * S)
    if (typeof condition === 'object') await this.runSickness(condition)
    else if (condition === 'vanished') await this.runVanished()
    else if (condition === 'pair-cut') await this.runPairCut()
    else await this.runHarmless(condition)
    await this.heal()
    await load.checkRecords()
  }

  private async runSickness(sickness: Sickness): Promise<void> {
    const { load, victim } = this
    const { second } = this.plan
    const { driver, invariants } = this.deps
    driver.after(0, () => this.fail(victim, sickness))
    if (second !== null && second.afterMs !== null) {
      // A link may flap so fast that its broker stays fenced, and so needs no demotion.
      driver.after(HEALED_US - S, () => {
        const isFenced = invariants.image.brokers.get(victim)?.fenced === true
        if (sickness.kind === 'link-flaps' && isFenced) this.scheduleSecondFailure()
      })
      const whyNot = () => (this.faulty.size > 1 ? null : `broker ${victim} is not demoted`)
      await driver.waitUntil('sick-is-demoted', whyNot, HEALED_US + second.afterMs * 1_000)
    } else {
      const spared = load.writers.filter(
        ({ partition: { topic, replicas } }) =>
          !replicas.includes(victim) || keepsFloor(invariants.image, { topic, isr: replicas }, victim),
      )
      await this.checkLatency(spared, sickness.kind === 'link-flaps' ? 97 : 99)
      this.checkLeadsNothing()
      if (second !== null) driver.after(0, () => this.fail(load.nodeAt(second.position), second.fault))
    }
    if (second === null) return
    this.paths['second failure during a demotion'] = 1
    // A second sick node needs time to become a suspect.
    await load.pass(typeof second.fault === 'object' ? MEASURED_US : S)
    // A flapping link may be down so often that the cluster has in effect lost two nodes.
    if (sickness.kind === 'link-flaps') await load.inject('the link stops flapping', () => this.repairs.shift()?.())
    const failed = load.nodeAt(second.position)
    // Outages remove a replica even below the floor. If the last complete one then fails, no election is clean.
    const mayLoseBoth = sickness.kind === 'link-flaps' && typeof second.fault !== 'object'
    const writers = this.writableWithout(failed).filter(
      ({ partition: { replicas, isr, elr } }) =>
        !(mayLoseBoth && replicas.length === 2 && replicas.includes(victim)) ||
        [...isr, ...elr].some((id) => id !== failed),
    )
    await load.awaitWrites('writes-resume', writers, RESUMED_US)
  }

  private async runVanished(): Promise<void> {
    const { load, victim } = this
    this.deps.driver.after(0, () => this.fail(victim, 'powerCut'))
    await load.pass(1)
    await load.awaitWrites('pause-is-short', this.writableWithout(victim), MAX_PAUSE_US)
  }

  private async runPairCut(): Promise<void> {
    const { load, victim } = this
    const peer = load.nodeAt(1)
    this.faulty.add(victim).add(peer)
    await load.inject(`network partition between ${hostOf(victim)} and ${hostOf(peer)}`, () =>
      this.repairs.push(cutLinks(this.deps.network, hostOf(victim), [hostOf(peer)])),
    )
    const writers = this.writableWithout(victim).filter((writer) => this.writableWithout(peer).includes(writer))
    await load.awaitWrites('pause-is-short', writers, MAX_PAUSE_US)
    await this.checkLatency(writers, 99)
  }

  private async runHarmless(condition: (typeof HARMLESS)[number]): Promise<void> {
    const { load, victim } = this
    const { cluster, driver } = this.deps
    if (condition === 'one-pause') await load.inject(`pause of ${hostOf(victim)}`, () => cluster.pause(victim, 4 * S))
    // The hot partition takes most of the bandwidth of its disks.
    if (condition === 'hot-partition')
      for (const { machine } of cluster.nodes)
        machine.storage.setSpeed({ bytesPerSecond: 1e6, iops: 3_000, latencyUs: 1_000, cacheBytes: 2 ** 24 })
    if (condition === 'rolling-restart')
      for (const node of cluster.nodes) {
        await load.inject(`restart of ${hostOf(node.id)}`, () => cluster.stop(node.id, 2 * S))
        await driver.waitUntil('liveness', () => (node.stopping ? `node ${node.id} has not stopped` : null))
        await load.converge()
      }
    await load.pass(HEALED_US)
  }

  private fail(id: number, fault: SecondFailure['fault']): void {
    this.deps.trace.add('nemesis', `${JSON.stringify(fault)} of ${hostOf(id)}`)
    this.faulty.add(id)
    if (typeof fault === 'object') this.repairs.push(injectSickness(this.deps, id, fault))
    else this.deps.cluster[fault](id, FOR_EVER_US)
  }

  private async heal(): Promise<void> {
    const { load } = this
    const { cluster, driver, invariants } = this.deps
    await load.inject('all faults end', () => {
      for (const repair of this.repairs) repair()
      cluster.heal([])
    })
    await load.awaitWrites('liveness', load.writers)
    load.stop()
    if (!this.plan.awaitsReadmission) await load.command((_, process) => disableAutoDemotion(process.client().admin))
    await driver.waitUntil('healthy-is-readmitted', () => describeDemotion(invariants.image), READMITTED_US)
  }

  private writableWithout(id: number): SteadyWriter[] {
    return this.load.writers.filter(
      ({ partition, topic }) => partition.replicas.filter((replica) => replica !== id).length >= topic.minInSync,
    )
  }

  private checkDemotions(): void {
    const { image } = this.deps.invariants
    const { condition } = this.plan
    const demoted = demotedBrokers(image)
    for (const { id, demotion } of demoted)
      assertInvariant(
        this.faulty.has(id),
        'no-false-demotion',
        () => `broker ${id} is healthy, but has the demotion ${JSON.stringify(demotion)}`,
      )
    // A node that is steadily slow misses no timeout, so only its demotion removes it from an ISR.
    if (typeof condition === 'object' && condition.healthyMs === undefined && this.faulty.size === 1)
      for (const { partition } of this.load.writers) checkFloor(image, partition, this.victim)
    if (demoted.length > 0) this.scheduleSecondFailure()
  }

  private scheduleSecondFailure(): void {
    const { second } = this.plan
    if (this.isSecondScheduled || second === null || second.afterMs === null) return
    this.isSecondScheduled = true
    this.deps.driver.after(second.afterMs * 1_000, () => this.fail(this.load.nodeAt(second.position), second.fault))
  }

  private checkLeadsNothing(): void {
    const { victim } = this
    for (const writer of this.load.writers) {
      const { leader, isr } = writer.partition
      assertInvariant(leader !== victim || isr.length === 1, 'sick-leads-nothing', () => describeWriter(writer))
    }
    const isActive = this.deps.cluster.node(victim).running?.controller?.active === true
    assertInvariant(!isActive, 'sick-leads-nothing', () => `node ${victim} is the active controller`)
  }

  private async checkLatency(writers: readonly SteadyWriter[], percent: number): Promise<void> {
    const fromUs = this.deps.schedule.nowUs + HEALED_US
    await this.load.pass(HEALED_US + MEASURED_US + FAST_US)
    const measured = writers
      .flatMap(({ writes }) => writes)
      .filter(({ dueUs }) => dueUs >= fromUs && dueUs < fromUs + MEASURED_US)
    const slow = measured.filter(({ dueUs, ackedUs }) => ackedUs - dueUs > FAST_US)
    this.paths['write measured beside a sick node'] = measured.length
    assertInvariant(
      100 * slow.length <= (100 - percent) * measured.length,
      'writes-are-fast',
      () =>
        `${slow.length} of ${measured.length} writes were slow, such as ${JSON.stringify(slow[0])}; ${writers.map(describeWriter).join(', ')}`,
    )
  }
}
