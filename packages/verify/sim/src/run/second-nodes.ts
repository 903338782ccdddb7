import type { Random, World } from '@millrace/base'
import { inspectNode } from '@millrace/server'
import type { Violation } from '@millrace/history-checker'
import { RaftFrame } from '@millrace/rpc'
import { createFaultBudget, type Life } from '@millrace/sim-world'
import { demand } from '../invariants/demand.ts'
import { tapPeers } from '../invariants/taps.ts'
import { type Act, hostOf } from './act.ts'
import type { Cluster } from './cluster.ts'
import { activeController } from './convergence.ts'
import { forbiddenEnd, describeEnd } from './ends.ts'
import { newMachine } from './machines.ts'
import type { Plan } from './plan.ts'
import type { ServerFiles } from './server-files.ts'
import { type Machine, type NodeEnd, type NodeWatcher, SimNode, type Surroundings } from './sim-node.ts'

const LOOK_US = 50_000

export interface SecondNodesParts extends Surroundings {
  readonly plan: Plan
  readonly random: Random
  readonly cluster: Cluster
  readonly files: ServerFiles
  readonly tell: (who: string, text: string) => void
  readonly broken: (violation: Violation) => void
}

/**
 * Runs a second node with the id of another one. That one keeps its vote and its registration as long as it runs: only then can the second one know that
 * the id is in use. So the second one stops when anything happens to the first.
 */
export class SecondNodes implements NodeWatcher {
  private readonly parts: SecondNodesParts
  private readonly life: Life
  private second: SimNode | null = null
  private hasCopy = false
  private starts = 0

  constructor(parts: SecondNodesParts) {
    this.parts = parts
    this.life = parts.schedule.newLife('second nodes')
  }

  /** The machine of the second node, while it runs. */
  get machines(): readonly Machine[] {
    return this.second === null ? [] : [this.second.machine]
  }

  start({ node, forUs, disk }: Act & { kind: 'second-node' }): boolean {
    const { cluster, schedule } = this.parts
    const { machine, paused, stopping } = cluster.node(node)
    const brokers = activeController(cluster.nodes)?.image.brokers ?? null
    const isKnown = brokers !== null && (!machine.config.broker || brokers.get(node)?.fenced === false)
    const isWhole = isKnown && cluster.nodes.every(({ isReady }) => isReady)
    if (this.second !== null || !isWhole || paused || stopping) return false
    const copy = disk === 'copy' ? machine.storage.copy() : null
    if (disk === 'copy' && copy === null) return false
    const second = this.newNode(node)
    copy?.restore(second.machine.storage)
    this.hasCopy = copy !== null
    this.second = second
    second.spawn()
    schedule.post(forUs, this.life, () => {
      if (this.second === second) this.end()
    })
    this.watch(second)
    return true
  }

  end(): void {
    const { second } = this
    this.second = null
    second?.end({ how: 'killed' })
  }

  /** The process of a node has exited. */
  firstEnded(node: number): void {
    if (this.second?.id === node) this.end()
  }

  private newNode(id: number): SimNode {
    const { plan, schedule, network, files, random } = this.parts
    const host = `${hostOf(id)}-second-${++this.starts}`
    const config = files.copyOf(id, host)
    const options = { brokers: [], voters: [], minInsyncReplicas: 1, failures: false, beyondRepair: true }
    const machine = newMachine(plan, {
      id,
      host,
      schedule,
      random: random.fork(host),
      faultBudget: createFaultBudget(options),
      config: () => config,
    })
    return new SimNode(machine, { schedule, network }, this)
  }

  private watch(second: SimNode): void {
    this.parts.schedule.post(LOOK_US, this.life, () => {
      if (this.second !== second) return
      this.check(second)
      this.watch(second)
    })
  }

  private check({ id, running, machine }: SimNode): void {
    if (running === null) return
    const { raft, broker } = inspectNode(running)
    const voters = activeController(this.parts.cluster.nodes)?.status.voters ?? []
    const votes = !this.hasCopy && voters.some(({ directoryId }) => directoryId === raft?.self.directoryId)
    demand(!votes, 'OneNodePerId', () => `${machine.host} has taken the vote of ${hostOf(id)}, which is running`)
    demand(
      (broker?.brokerEpoch ?? -1) === -1,
      'OneNodePerId',
      () => `${machine.host} is registered as broker ${id} instead of ${hostOf(id)}, which is running`,
    )
  }

  // Called by the second node.

  spawned({ id, machine }: SimNode, life: Life, world: World): World {
    this.parts.tell(machine.host, `${life.name} starts`)
    const sent = (frame: RaftFrame): void =>
      demand(
        frame.kind !== 'vote' && !(frame.kind === 'voteReply' && frame.granted),
        'OneNodePerId',
        () =>
          `${machine.host} votes in term ${frame.kind === 'formation' ? 0 : frame.term} as ${hostOf(id)}, which is running`,
      )
    return { ...world, peers: tapPeers(world.peers, 'raft', (_from, _to, bytes) => sent(RaftFrame.decode(bytes))) }
  }

  started(): void {
    // `check` looks at it regularly.
  }

  ready({ machine }: SimNode): void {
    this.parts.tell(machine.host, 'serves')
  }

  /** It may refuse to start or stop itself, because of its id. */
  ended({ machine }: SimNode, _life: Life, end: NodeEnd): void {
    this.parts.tell(machine.host, describeEnd(end))
    const violation = forbiddenEnd(end, true)
    if (end.how === 'fatal' && violation !== null) this.parts.broken(violation)
  }

  line({ machine }: SimNode, level: string, text: string): void {
    this.parts.tell(machine.host, level === 'info' ? text : `${level}: ${text}`)
  }
}
