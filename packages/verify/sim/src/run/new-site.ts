import { Draw, type World } from '@millrace/base'
import { createFaultBudget, createNetwork, type Life, type Network, type SimBucket } from '@millrace/sim-world'
import type { Bench } from '../workload/types.ts'
import { hostOf } from './act.ts'
import { CALM_DISK, CALM_NETWORK } from './calm.ts'
import { Cluster } from './cluster.ts'
import type { CourseParts } from './course.ts'
import { describeEnd, forbiddenEnd } from './ends.ts'
import { faultBudgetOptions, newMachine } from './machines.ts'
import type { Plan } from './plan.ts'
import { ServerFiles } from './server-files.ts'
import { type NodeEnd, type NodeWatcher, SimNode } from './sim-node.ts'

const S = 1_000_000

/** The nodes of a plan once more, with empty disks and a network of their own. */
export class NewSite implements NodeWatcher {
  readonly bench: Bench
  private readonly parts: CourseParts
  private readonly bucket: SimBucket
  private readonly network: Network
  private readonly cluster: Cluster
  private readonly draw: Draw

  constructor(plan: Plan, parts: CourseParts, bucket: SimBucket) {
    const { schedule } = parts
    const random = parts.random.fork('new site')
    const network = createNetwork({ schedule, random: random.fork('network') }, plan.network)
    const voters = plan.nodes.filter(({ controller }) => controller).map(({ id }) => id)
    const faultBudget = createFaultBudget(faultBudgetOptions(plan, () => voters))
    const files = new ServerFiles(plan)
    const nodes = plan.nodes.map(({ id }) => {
      const host = hostOf(id)
      const machine = { id, host, schedule, faultBudget, random: random.fork(host), config: () => files.configOf(id) }
      return new SimNode(newMachine({ ...plan, disk: CALM_DISK }, machine), { schedule, network }, this)
    })
    this.parts = parts
    this.bucket = bucket
    this.network = network
    this.bench = { schedule, network, random }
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
      this.parts.story.tell('nemesis', `${fault} of new node ${id}`)
      cluster[fault](id, draw.between(S / 10, 3 * S))
    }
  }

  /** Ends the random faults of the network and the bucket. */
  heal(): void {
    this.network.faults = CALM_NETWORK
    this.bucket.heal()
  }

  destroy(): void {
    this.cluster.heal(this.cluster.nodes.map(({ id }) => id))
  }

  spawned(_node: SimNode, life: Life, world: World): World {
    return { ...world, openObjectStore: () => this.bucket.store(life) }
  }

  started(node: SimNode): void {
    this.line(node, 'info', 'starts')
  }

  ready(node: SimNode): void {
    this.line(node, 'info', 'serves')
  }

  ended(node: SimNode, _life: Life, end: NodeEnd): void {
    this.line(node, 'info', describeEnd(end))
    const violation = forbiddenEnd(end, false)
    if (violation === null) this.cluster.ended(node, end)
    else this.parts.judge.broken(violation)
  }

  line(node: SimNode, level: string, text: string): void {
    this.parts.story.tell(`new-${node.id}`, level === 'info' ? text : `${level}: ${text}`)
  }
}
