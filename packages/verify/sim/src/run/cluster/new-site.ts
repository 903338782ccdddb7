import { Draw, type World } from '@millrace/base'
import { createFaultBudget, createNetwork, type Incarnation, type Network, type SimBucket } from '@millrace/sim-world'
import type { SimEnv } from '../../workload/client.ts'
import { hostOf } from '../plan/action.ts'
import { FAULTLESS_DISK, FAULTLESS_NETWORK } from '../plan/faultless.ts'
import { Cluster } from './cluster.ts'
import type { ScenarioDeps } from '../scenarios/scenario-run.ts'
import { describeExit, forbiddenExit } from './exits.ts'
import { faultBudgetOptions, newMachine } from './machines.ts'
import type { Plan } from '../plan/plan.ts'
import { ServerFiles } from './server-files.ts'
import { type NodeExit, type NodeWatcher, SimNode } from './sim-node.ts'

const S = 1_000_000

/** A second cluster with the plan's nodes, empty disks and a separate network. */
export class NewSite implements NodeWatcher {
  readonly env: SimEnv & { readonly network: Network }
  private readonly deps: ScenarioDeps
  private readonly bucket: SimBucket
  private readonly network: Network
  private readonly cluster: Cluster
  private readonly draw: Draw

  constructor(plan: Plan, deps: ScenarioDeps, bucket: SimBucket) {
    const { schedule } = deps
    const random = deps.random.fork('new site')
    const network = createNetwork({ schedule, random: random.fork('network') }, plan.network)
    const voters = plan.nodes.filter(({ controller }) => controller).map(({ id }) => id)
    const faultBudget = createFaultBudget(faultBudgetOptions(plan, () => voters))
    const files = new ServerFiles(plan)
    const nodes = plan.nodes.map(({ id }) => {
      const host = hostOf(id)
      const machine = { id, host, schedule, faultBudget, random: random.fork(host), config: () => files.configOf(id) }
      return new SimNode(newMachine({ ...plan, disk: FAULTLESS_DISK }, machine), { schedule, network }, this)
    })
    this.deps = deps
    this.bucket = bucket
    this.network = network
    this.env = { schedule, network, random }
    this.draw = new Draw(random.fork('faults'))
    this.cluster = new Cluster(nodes, { schedule, network, faultBudget })
    this.cluster.startAll()
  }

  get isReady(): boolean {
    return this.cluster.nodes.every(({ isReady }) => isReady)
  }

  /** Kills, pauses or cuts the power of one node or of all, for a short time. */
  interrupt(): void {
    const { cluster, draw } = this
    const fault = draw.pick(['kill', 'powerCut', 'pause'] as const)
    for (const { id } of draw.chance(25) ? cluster.nodes : [draw.pick(cluster.nodes)]) {
      this.deps.trace.add('nemesis', `${fault} of new node ${id}`)
      cluster[fault](id, draw.between(S / 10, 3 * S))
    }
  }

  /** Ends the random faults of the network and the bucket. */
  heal(): void {
    this.network.faults = FAULTLESS_NETWORK
    this.bucket.heal()
  }

  destroy(): void {
    this.cluster.heal(this.cluster.nodes.map(({ id }) => id))
  }

  spawned(_node: SimNode, incarnation: Incarnation, world: World): World {
    return { ...world, openObjectStore: () => this.bucket.store(incarnation) }
  }

  started(node: SimNode): void {
    this.line(node, 'info', 'starts')
  }

  ready(node: SimNode): void {
    this.line(node, 'info', 'serves')
  }

  ended(node: SimNode, _incarnation: Incarnation, end: NodeExit): void {
    this.line(node, 'info', describeExit(end))
    const violation = forbiddenExit(end, false)
    if (violation === null) this.cluster.ended(node, end)
    else this.deps.driver.fail(violation)
  }

  line(node: SimNode, level: string, text: string): void {
    this.deps.trace.add(`new-${node.id}`, level === 'info' ? text : `${level}: ${text}`)
  }
}
