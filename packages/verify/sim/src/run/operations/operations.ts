import type { FaultBudget, Incarnation, Schedule } from '@millrace/sim-world'
import type { Action, OperatorAction } from '../plan/action.ts'
import type { Cluster } from '../cluster/cluster.ts'
import { Membership } from './membership.ts'
import type { DuplicateNodes } from '../faults/duplicate-nodes.ts'
import type { ServerFiles } from '../cluster/server-files.ts'
import type { SimNode } from '../cluster/sim-node.ts'

/** How long a node is down when an operator only restarts it. */
const RESTART_US = 300_000

export interface OperationsDeps {
  readonly schedule: Schedule
  readonly cluster: Cluster
  readonly faultBudget: FaultBudget
  readonly files: ServerFiles
  readonly duplicates: DuplicateNodes
  /** Whether any metadata has been committed. Until then, the cluster may not survive the loss of a disk. */
  readonly isBootstrapped: () => boolean
}

/**
 * Performs routine operator tasks within the limits that the manual sets: a majority of the controllers and enough
 * replicas always keep their data.
 */
export class Operations {
  readonly membership: Membership
  private readonly deps: OperationsDeps
  /** For each node with an unmounted disk, the function that remounts it. */
  private readonly missing = new Map<number, () => void>()
  /** A node with an empty disk that must rejoin its cluster before the next operation. */
  private awaited: number | null = null
  /** For each node process, the controllers that have moved to a new address since that process started. */
  private readonly moved = new Map<string, Set<number>>()

  constructor(deps: OperationsDeps) {
    const { cluster, files, faultBudget } = deps
    this.deps = deps
    const initialVoters = files.namedBy((cluster.nodes[0] as SimNode).id)
    this.membership = new Membership({ cluster, files, initialVoters, damagedNodes: () => faultBudget.damagedNodes })
  }

  attempt(action: OperatorAction, incarnation: Incarnation): boolean {
    const { cluster, files, schedule, duplicates } = this.deps
    switch (action.kind) {
      case 'second-node':
        return duplicates.start(action)
      case 'unmount':
        return this.unmount(action, incarnation)
      case 'new-address':
        return this.move(action)
      case 'new-folder':
        if (!files.addDirectory(action.node)) return false
        cluster.kill(action.node, action.forUs)
        return true
      case 'remove-vote':
        schedule.post(action.forUs, incarnation, () => this.membership.addVote(action.node))
        return this.membership.removeVote(action.node)
      default:
        schedule.post(action.forUs, incarnation, () => this.membership.addBroker(action.node))
        return this.membership.removeBroker(action.node)
    }
  }

  /**
   * Stops any duplicate node before a fault. A duplicate cannot detect the ID conflict while the original is
   * unresponsive.
   */
  beforeFault(): void {
    this.deps.duplicates.end()
  }

  /** Restores everything when the faults have ended. */
  end(): void {
    this.deps.duplicates.end()
    for (const id of this.missing.keys()) this.mount(id)
    this.membership.addAll()
    this.restartLost()
  }

  /**
   * Whether a node may restart with an empty disk. If the node's config lists no other controller, the node depends on
   * the other nodes to bring it back into the cluster. In that case, all other nodes must be running, and further
   * operations are postponed until the node has rejoined.
   */
  mayEmpty(id: number): boolean {
    const { nodes } = this.deps.cluster
    if (!this.isAloneInFile(id)) return true
    if (!nodes.every((node) => node.id === id || (node.isReady && !node.paused && !node.stopping))) return false
    this.awaited = id
    return true
  }

  get isWaiting(): boolean {
    const { cluster } = this.deps
    if (this.awaited !== null && hasCluster(cluster.node(this.awaited))) this.awaited = null
    return this.awaited !== null
  }

  private isAloneInFile(id: number): boolean {
    const named = this.deps.files.namedBy(id)
    return named.length === 1 && named[0] === id && this.membership.voters.length > 1
  }

  private unmount({ node, directory, forUs }: Action & { kind: 'unmount' }, incarnation: Incarnation): boolean {
    const { cluster, faultBudget, schedule, isBootstrapped } = this.deps
    const { config, storage } = cluster.node(node).machine
    if (this.missing.has(node) || !isBootstrapped() || !faultBudget.mayDamage(node) || !this.mayEmpty(node))
      return false
    cluster.kill(node, RESTART_US)
    const mount = storage.unmount(config.logDirs[directory % config.logDirs.length] as string)
    if (mount === null) return false
    this.missing.set(node, mount)
    schedule.post(forUs, incarnation, () => this.mount(node))
    return true
  }

  /**
   * Remounts a node's disk, which hides whatever the node wrote while the disk was unmounted. The remount is skipped if
   * another node's disk is now damaged, because the cluster may then need that data.
   */
  private mount(id: number): void {
    const { cluster, faultBudget } = this.deps
    const mount = this.missing.get(id)
    if (mount === undefined) return
    this.missing.delete(id)
    if (!faultBudget.mayDamage(id)) return
    cluster.kill(id, RESTART_US)
    mount()
  }

  private move({ nodes, forUs }: Action & { kind: 'new-address' }): boolean {
    const { cluster, files } = this.deps
    const controllers = nodes.filter((id) => cluster.node(id).machine.config.controller)
    if (controllers.length === 0) return false
    for (const { id } of cluster.nodes) if (nodes.length > 1 || nodes.includes(id)) cluster.kill(id, forUs)
    for (const id of controllers) files.move(id)
    for (const { id, incarnations } of cluster.nodes.filter(({ incarnation }) => incarnation !== null)) {
      const key = `${id}#${incarnations}`
      this.moved.set(key, new Set([...(this.moved.get(key) ?? []), ...controllers]))
    }
    return true
  }

  /**
   * Restarts each node that has only outdated controller addresses. This happens if every controller has moved since
   * the node read its config file.
   */
  private restartLost(): void {
    const { cluster } = this.deps
    const controllers = cluster.nodes.filter(({ machine }) => machine.config.controller).length
    for (const { id, incarnations } of cluster.nodes)
      if (this.moved.get(`${id}#${incarnations}`)?.size === controllers) cluster.kill(id, RESTART_US)
  }
}

function hasCluster({ running }: SimNode): boolean {
  return (running?.controller?.raft ?? null) !== null
}
