import type { FaultBudget, Life, Schedule } from '@millrace/sim-world'
import type { Act, OperatorAct } from './act.ts'
import type { Cluster } from './cluster.ts'
import { Membership } from './membership.ts'
import type { SecondNodes } from './second-nodes.ts'
import type { ServerFiles } from './server-files.ts'
import type { SimNode } from './sim-node.ts'

/** How long a node is down when an operator only restarts it. */
const RESTART_US = 300_000

export interface OperationsParts {
  readonly schedule: Schedule
  readonly cluster: Cluster
  readonly faultBudget: FaultBudget
  readonly files: ServerFiles
  readonly seconds: SecondNodes
  /** Whether something was committed. Before that the cluster may depend on each disk. */
  readonly isFounded: () => boolean
}

/** Routine operations. Operators follow the manual: most controllers and enough replicas keep their disks. */
export class Operations {
  readonly membership: Membership
  private readonly parts: OperationsParts
  /** Mounts the disk that is missing in a node. */
  private readonly missing = new Map<number, () => void>()
  /** A node with an empty disk that must find its cluster first. */
  private awaited: number | null = null
  /** For each node the controllers that have moved since its process started, by the number of that process. */
  private readonly moved = new Map<string, Set<number>>()

  constructor(parts: OperationsParts) {
    const { cluster, files, faultBudget } = parts
    this.parts = parts
    const founders = files.namedBy((cluster.nodes[0] as SimNode).id)
    this.membership = new Membership({ cluster, files, founders, damagedNodes: () => faultBudget.damagedNodes })
  }

  attempt(act: OperatorAct, life: Life): boolean {
    const { cluster, files, schedule, seconds } = this.parts
    switch (act.kind) {
      case 'second-node':
        return seconds.start(act)
      case 'unmount':
        return this.unmount(act, life)
      case 'new-address':
        return this.move(act)
      case 'new-folder':
        if (!files.addFolder(act.node)) return false
        cluster.kill(act.node, act.forUs)
        return true
      case 'remove-vote':
        schedule.post(act.forUs, life, () => this.membership.addVote(act.node))
        return this.membership.removeVote(act.node)
      default:
        schedule.post(act.forUs, life, () => this.membership.addBroker(act.node))
        return this.membership.removeBroker(act.node)
    }
  }

  /** To be called before a fault, because a second node cannot know that its id is in use while the first one does not respond. */
  beforeFault(): void {
    this.parts.seconds.end()
  }

  /** Restores everything when the faults have ended. */
  end(): void {
    this.parts.seconds.end()
    for (const id of this.missing.keys()) this.mount(id)
    this.membership.addAll()
    this.restartLost()
  }

  /**
   * Returns whether the disk of a node may be empty at its next start. If its file names only itself, it learns of its cluster only from the other
   * controllers. So they must run, and the operator waits for the node before anything else happens.
   */
  mayEmpty(id: number): boolean {
    const { nodes } = this.parts.cluster
    if (!this.isAloneInFile(id)) return true
    if (!nodes.every((node) => node.id === id || (node.isReady && !node.paused && !node.stopping))) return false
    this.awaited = id
    return true
  }

  get isWaiting(): boolean {
    const { cluster } = this.parts
    if (this.awaited !== null && hasCluster(cluster.node(this.awaited))) this.awaited = null
    return this.awaited !== null
  }

  private isAloneInFile(id: number): boolean {
    const named = this.parts.files.namedBy(id)
    return named.length === 1 && named[0] === id && this.membership.voters.length > 1
  }

  private unmount({ node, folder, forUs }: Act & { kind: 'unmount' }, life: Life): boolean {
    const { cluster, faultBudget, schedule, isFounded } = this.parts
    const { config, storage } = cluster.node(node).machine
    if (this.missing.has(node) || !isFounded() || !faultBudget.mayDamage(node) || !this.mayEmpty(node)) return false
    cluster.kill(node, RESTART_US)
    const mount = storage.unmount(config.logDirs[folder % config.logDirs.length] as string)
    if (mount === null) return false
    this.missing.set(node, mount)
    schedule.post(forUs, life, () => this.mount(node))
    return true
  }

  /** If another disk is damaged now, the node keeps the new directory: the others may need what is in it. */
  private mount(id: number): void {
    const { cluster, faultBudget } = this.parts
    const mount = this.missing.get(id)
    if (mount === undefined) return
    this.missing.delete(id)
    if (!faultBudget.mayDamage(id)) return
    cluster.kill(id, RESTART_US)
    mount()
  }

  private move({ nodes, forUs }: Act & { kind: 'new-address' }): boolean {
    const { cluster, files } = this.parts
    const controllers = nodes.filter((id) => cluster.node(id).machine.config.controller)
    if (controllers.length === 0) return false
    for (const { id } of cluster.nodes) if (nodes.length > 1 || nodes.includes(id)) cluster.kill(id, forUs)
    for (const id of controllers) files.move(id)
    for (const { id, incarnations } of cluster.nodes.filter(({ life }) => life !== null)) {
      const key = `${id}#${incarnations}`
      this.moved.set(key, new Set([...(this.moved.get(key) ?? []), ...controllers]))
    }
    return true
  }

  /** A process that has read its file before all controllers moved may know none of the new addresses. */
  private restartLost(): void {
    const { cluster } = this.parts
    const controllers = cluster.nodes.filter(({ machine }) => machine.config.controller).length
    for (const { id, incarnations } of cluster.nodes)
      if (this.moved.get(`${id}#${incarnations}`)?.size === controllers) cluster.kill(id, RESTART_US)
  }
}

function hasCluster({ running }: SimNode): boolean {
  return (running?.controller?.raft ?? null) !== null
}
