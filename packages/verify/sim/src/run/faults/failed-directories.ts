import type { FaultBudget, Incarnation, Schedule } from '@millrace/sim-world'
import type { Action } from '../plan/action.ts'
import type { Cluster } from '../cluster/cluster.ts'

/** How long a node is down while its disk is replaced. */
const REPLACING_US = 500_000

export interface FailedDirectoriesDeps {
  readonly cluster: Cluster
  readonly schedule: Schedule
  readonly faultBudget: FaultBudget
}

/**
 * Fails one of a node's log directories, and repairs it later. The repair includes a restart, because a running node
 * never reuses a failed directory.
 */
export class FailedDirectories {
  private readonly deps: FailedDirectoriesDeps
  /** The failed directory of each node. */
  private readonly broken = new Map<number, string>()
  /** Nodes that were restarted because a directory was offline. */
  private readonly restarted = new Set<number>()

  constructor(deps: FailedDirectoriesDeps) {
    this.deps = deps
  }

  /** Fails a log directory. Returns false if the node has only one, or already has a failed directory. */
  break({ node, forUs, comesBack }: Action & { kind: 'dead-directory' }, nemesis: Incarnation): boolean {
    const { cluster, schedule } = this.deps
    const { config, storage } = cluster.node(node).machine
    // Never fail `/data`, which also holds the metadata log. That would stop the whole node, a case that other faults
    // cover.
    const path = config.logDirs.at(-1) as string
    if (path === '/data' || this.broken.has(node)) return false
    this.broken.set(node, path)
    storage.failDirectory(path)
    schedule.post(forUs, nemesis, () => this.repair(node, comesBack))
    return true
  }

  repairAll(): void {
    for (const node of this.broken.keys()) this.repair(node, 'whole')
  }

  /**
   * Restarts nodes that have an offline log directory, because even a single transient error can take a directory
   * offline. If a directory goes offline again after the restart, assumes that its files are damaged and replaces the
   * disk.
   */
  restartIncomplete(): void {
    const { cluster, faultBudget } = this.deps
    for (const node of cluster.nodes) {
      const { id, running, isReady } = node
      const directories = running?.broker?.context.replicas.directories() ?? []
      if (!isReady || directories.every(({ error }) => error === 0)) continue
      cluster.kill(id, REPLACING_US)
      if (this.restarted.has(id) && faultBudget.mayDamage(id)) cluster.wipe(node)
      this.restarted.add(id)
    }
  }

  private repair(id: number, how: 'whole' | 'empty'): void {
    const { cluster, faultBudget } = this.deps
    const path = this.broken.get(id)
    if (path === undefined) return
    this.broken.delete(id)
    cluster.kill(id, REPLACING_US)
    cluster
      .node(id)
      .machine.storage.repairDirectory(path, how === 'empty' && faultBudget.mayDamage(id) ? 'empty' : 'whole')
  }
}
