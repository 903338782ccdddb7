import { Draw, HEALTH } from '@millrace/base'
import type { Network } from '@millrace/sim-world'
import { demotedBrokers, describeDemotion } from '../../invariants/demotion-checks.ts'
import type { Invariants } from '../../invariants/invariants.ts'
import type { SimEnv } from '../../workload/client.ts'
import type { Workload } from '../../workload/types.ts'
import type { Cluster } from '../cluster/cluster.ts'
import { activeController, whyNotConverged } from '../checks/convergence.ts'
import type { RunDriver } from '../run-driver.ts'
import type { SimNode } from '../cluster/sim-node.ts'
import type { Trace } from '../trace.ts'
import { LastingFault } from '../faults/lasting-fault.ts'
import { watchHousekeeping } from '../checks/housekeeping.ts'
import type { LastingPlan } from '../plan/plan.ts'
import { ORDERS, describeLasting } from './lasting-plan.ts'
import { LastingPrograms, STEADY_MS } from './lasting-programs.ts'

const S = 1_000_000
/** The timeout for each step: six times the longest timeout in the nodes' configuration. */
const BOUND_US = 60 * S
/**
 * How long to wait for the fault to take effect. Without this wait, clients could succeed while the node is still
 * healthy.
 */
const ONSET_US = 2 * S

export interface LastingDeps {
  readonly plan: LastingPlan
  readonly env: SimEnv & { readonly network: Network }
  readonly cluster: Cluster
  readonly invariants: Invariants
  readonly driver: RunDriver
  readonly workload: Workload
  readonly trace: Trace
}

/**
 * Keeps one node faulty for a long time. The other nodes must serve clients, and keep up retention, compaction and
 * snapshots. Clients are then tested again, in case work has moved back to the faulty node.
 *
 * Finally the node is repaired, and must regain its partitions and their records.
 */
export class LastingRun {
  private readonly deps: LastingDeps
  private readonly draw: Draw
  private readonly brokers: readonly SimNode[]
  private readonly programs: LastingPrograms
  private fault: LastingFault | null = null

  constructor(deps: LastingDeps) {
    this.deps = deps
    this.draw = new Draw(deps.env.random.fork('fault'))
    this.brokers = deps.cluster.nodes.filter(({ machine }) => machine.config.broker)
    this.programs = new LastingPrograms({ ...deps, brokers: this.brokers })
  }

  /** Whether the fault allows this node to stop itself. */
  mayEnd(node: SimNode): boolean {
    return this.fault?.mayEnd(node) === true
  }

  async run(): Promise<void> {
    const { plan, driver, trace } = this.deps
    const fault = (this.fault = await this.prepare())
    const others = this.brokers.filter((node) => node !== fault.victim)
    const all = [...this.brokers.filter((node) => node === fault.victim), ...others]
    await this.act(() => this.programs.startOld(all, plan), this.draw.between(S, 2 * S))
    trace.add('nemesis', `node ${fault.victim.id}: ${describeLasting(plan)}`)
    await this.act(() => fault.inject(), ONSET_US)
    await this.round('lasting-liveness', plan.isKnown ? all : others)
    // Wait for two compaction passes: the first keeps a tombstone, and the second may remove it.
    for (let pass = 0; pass < 2; pass++) await this.wait('lasting-housekeeping', watchHousekeeping(fault.healthy))
    await this.round('lasting-liveness', plan.isKnown ? all : others)
    trace.add('nemesis', `node ${fault.victim.id} is repaired`)
    await this.act(() => fault.repair(), S)
    await this.awaitReadmission()
    await this.wait('takes-jobs-back', () => this.unbalanced())
    await this.round('liveness', all)
    await this.act(() => this.programs.stop())
    await this.act(() => this.programs.readAll((violation) => driver.fail(violation)))
    await this.wait('final-reads-come-to-an-end', () => this.programs.missing)
  }

  /** Writes the first records, and picks the node to make faulty. */
  private async prepare(): Promise<LastingFault> {
    const { plan, env, cluster, driver } = this.deps
    await this.wait('liveness', () => this.unbalanced())
    await this.act(() => this.programs.prepare())
    await this.wait('liveness', () => this.programs.missing ?? this.unbalanced())
    const victim = this.choose()
    if (plan.isCold) {
      await this.act(() => cluster.stop(victim.id, S / 2), S)
      await this.wait('liveness', () => this.unbalanced())
    }
    if (plan.isBusy)
      for (const { machine } of this.brokers)
        machine.storage.setPersistentFault({ affects: (path) => path.includes('journal'), extraUs: 1_500 * STEADY_MS })
    return new LastingFault({ plan, cluster, network: env.network, driver, draw: this.draw }, victim, this.active())
  }

  /** Waits out the probation. All disks become fast, or the repaired node would make the others suspects. */
  private async awaitReadmission(): Promise<void> {
    const { driver, invariants } = this.deps
    for (const { machine } of this.brokers) machine.storage.setPersistentFault(null)
    // The evidence of the fault's last seconds can still demote the node after its repair.
    await this.wait('takes-jobs-back', () => (describeDemotion(invariants.image) === null ? this.unbalanced() : null))
    const probationUs = 1_000 * (demotedBrokers(invariants.image)[0]?.demotion?.probationMs ?? HEALTH.probationMs.first)
    await driver.waitUntil('takes-jobs-back', () => describeDemotion(invariants.image), BOUND_US + 2 * probationUs)
  }

  private choose(): SimNode {
    const { cluster, plan } = this.deps
    const active = this.active()
    if (plan.isActive && active !== undefined) return active
    return this.draw.pick(cluster.nodes.filter((node) => node !== active && this.brokers.includes(node)))
  }

  private active(): SimNode | undefined {
    const { nodes } = this.deps.cluster
    const active = activeController(nodes)
    return nodes.find(({ running }) => active !== null && running?.controller === active)
  }

  /** Describes why the cluster has not recovered, or which preferred leader does not lead. */
  private unbalanced(): string | null {
    const { nodes } = this.deps.cluster
    const topics = [...(activeController(nodes)?.image.topics.values() ?? [])]
    const astray = topics.flatMap(({ partitions }) => partitions).find(({ leader, replicas }) => leader !== replicas[0])
    const why = astray && `broker ${astray.replicas[0]} does not lead ${astray.topic}-${astray.partition}`
    return whyNotConverged(nodes, []) ?? why ?? null
  }

  private async round(invariant: string, bootstrap: readonly SimNode[]): Promise<void> {
    const { env, trace } = this.deps
    const sinceUs = env.schedule.nowUs
    await this.act(() => this.programs.beginRound(bootstrap))
    await this.wait(invariant, () => this.programs.missing)
    trace.add('programs', `the round took ${(env.schedule.nowUs - sinceUs) / S} s`)
  }

  /** Schedules `work` to run now, and advances the simulation by `forUs`. */
  private act(work: () => unknown, forUs = 1): Promise<void> {
    const { driver, env } = this.deps
    driver.after(0, work)
    return driver.drive(env.schedule.nowUs + forUs)
  }

  private wait(invariant: string, missing: () => string | null): Promise<void> {
    const why = (): string | null => {
      const what = missing()
      return what === null ? null : `${this.describe()}\n${what}`
    }
    return this.deps.driver.waitUntil(invariant, why, BOUND_US)
  }

  /** Describes the fault and the controller's view of the cluster. */
  private describe(): string {
    const active = this.active()
    const partitions = active?.running?.controller?.image.topicByName(ORDERS.name)?.partitions ?? []
    const states = partitions.map(({ leader, isr }) => `${leader}/${isr.join('')}`).join(' ')
    return `node ${this.fault?.victim.id ?? 'none'}: ${describeLasting(this.deps.plan)}\nactive controller: ${active?.id ?? 'none'}; leader/ISR: ${states}`
  }
}
