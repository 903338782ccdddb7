import type { FaultBudget, Incarnation, Network, Schedule } from '@millrace/sim-world'
import { refusedStart } from './exits.ts'
import type { NodeExit, SimNode } from './sim-node.ts'

/** How long it takes to restart a process that stopped itself. */
const SUPERVISOR_US = 1_000_000
/** After this many consecutive failed starts the operator replaces the disk. */
const MAX_FAILED_STARTS = 4

export interface ClusterDeps {
  readonly schedule: Schedule
  readonly network: Network
  readonly faultBudget: FaultBudget
}

/**
 * The simulated machines of a run. A process that stops itself is restarted automatically. If overlapping faults keep a
 * node down or paused, the node comes back when the last fault ends.
 */
export class Cluster {
  readonly nodes: readonly SimNode[]
  private readonly schedule: Schedule
  private readonly network: Network
  private readonly faultBudget: FaultBudget
  private readonly incarnation: Incarnation
  private readonly downUntilUs = new Map<number, number>()
  private readonly asleepUntilUs = new Map<number, number>()
  private readonly refused = new Map<number, number>()

  constructor(nodes: readonly SimNode[], { schedule, network, faultBudget }: ClusterDeps) {
    this.nodes = nodes
    this.schedule = schedule
    this.network = network
    this.faultBudget = faultBudget
    this.incarnation = schedule.newIncarnation('operator')
  }

  node(id: number): SimNode {
    return this.nodes.find((node) => node.id === id) as SimNode
  }

  startAll(): void {
    for (const { id } of this.nodes) this.startIn(id, 0)
  }

  kill(id: number, forUs: number): boolean {
    return this.takeDown(id, forUs, 'killed')
  }

  /** Cuts a machine's power. Unsynced data is lost even if no process is running. */
  powerCut(id: number, forUs: number): boolean {
    const down = this.takeDown(id, forUs, 'power-cut')
    if (!down) {
      const { machine } = this.node(id)
      this.network.power(machine.host, false)
      machine.storage.powerCut()
    }
    return true
  }

  stop(id: number, forUs: number): boolean {
    const node = this.node(id)
    if (node.incarnation === null || node.stopping) return false
    this.wake(node)
    this.downUntilUs.set(id, this.schedule.nowUs + forUs)
    node.stop()
    // A supervisor kills a process that does not stop in time.
    const { incarnation } = node
    this.schedule.post(20_000_000, this.incarnation, () => {
      if (node.incarnation === incarnation && node.stopping) node.end({ how: 'killed' })
    })
    return true
  }

  pause(id: number, forUs: number): boolean {
    const { incarnation } = this.node(id)
    if (incarnation === null) return false
    const until = this.schedule.nowUs + forUs
    if (until <= (this.asleepUntilUs.get(id) ?? 0)) return false
    this.asleepUntilUs.set(id, until)
    if (!incarnation.paused) this.schedule.pause(incarnation)
    this.schedule.post(forUs, this.incarnation, () => {
      if (!incarnation.over && incarnation.paused && this.schedule.nowUs >= (this.asleepUntilUs.get(id) ?? 0))
        this.schedule.resume(incarnation)
    })
    return true
  }

  /** Starts the node after `delayUs`, unless another fault keeps it down longer. */
  startIn(id: number, delayUs: number): void {
    const until = Math.max(this.downUntilUs.get(id) ?? 0, this.schedule.nowUs + delayUs)
    this.downUntilUs.set(id, until)
    if (!Number.isFinite(until)) return
    this.schedule.post(until - this.schedule.nowUs, this.incarnation, () => {
      if (this.node(id).incarnation === null && this.schedule.nowUs >= (this.downUntilUs.get(id) ?? 0))
        this.node(id).spawn()
    })
  }

  /**
   * Restarts an exited process. If a node repeatedly refuses to start, the operator wipes its disk, provided that the
   * other nodes have all data.
   */
  ended(node: SimNode, end: NodeExit): void {
    this.asleepUntilUs.delete(node.id)
    const refused = refusedStart(end) ? (this.refused.get(node.id) ?? 0) + 1 : 0
    this.refused.set(node.id, refused)
    if (refused >= MAX_FAILED_STARTS && this.faultBudget.mayDamage(node.id)) this.wipe(node)
    this.startIn(node.id, end.how === 'fatal' || end.how === 'refused' ? SUPERVISOR_US : 0)
  }

  /** Starts and resumes all nodes except the lost ones. */
  heal(lost: readonly number[]): void {
    this.network.healAll()
    this.downUntilUs.clear()
    for (const node of this.nodes) {
      this.wake(node)
      // Correct the clock, because a broker that is an hour behind rejects records with current timestamps.
      node.machine.clock.setRight()
      this.asleepUntilUs.delete(node.id)
      if (!lost.includes(node.id)) {
        if (node.incarnation === null) this.startIn(node.id, 0)
        continue
      }
      this.downUntilUs.set(node.id, Number.POSITIVE_INFINITY)
      if (node.incarnation !== null) node.end({ how: 'killed' })
    }
  }

  /** Restarts a lost node. */
  bringBack(id: number): void {
    this.downUntilUs.delete(id)
    this.startIn(id, 0)
  }

  /** Wipes the disk of a node whose process has exited. */
  wipe(node: SimNode): void {
    node.machine.storage.wipe()
  }

  private takeDown(id: number, forUs: number, how: 'killed' | 'power-cut'): boolean {
    const node = this.node(id)
    const until = this.schedule.nowUs + forUs
    this.downUntilUs.set(id, Math.max(this.downUntilUs.get(id) ?? 0, until))
    if (node.incarnation === null) {
      this.startIn(id, 0)
      return false
    }
    node.end({ how })
    return true
  }

  private wake(node: SimNode): void {
    if (node.incarnation?.paused === true) this.schedule.resume(node.incarnation)
  }
}
