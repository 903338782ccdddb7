import type { ClusterImage } from '@millrace/metadata'
import type { DiskCopy, FaultBudget, Incarnation, Schedule } from '@millrace/sim-world'
import type { Action } from '../plan/action.ts'
import type { Cluster } from '../cluster/cluster.ts'

type Restore = Action & { readonly kind: 'restore' }

export interface BackupsDeps {
  readonly schedule: Schedule
  readonly cluster: Cluster
  readonly faultBudget: FaultBudget
  /** The committed metadata. */
  readonly image: () => ClusterImage
  /**
   * Called after a node's disk is restored. The node has then forgotten its votes and acknowledgements since the
   * backup.
   */
  readonly restored: (node: number) => void
}

/**
 * Takes and restores the disk backups of a plan. A restore is skipped if the cluster would be unable to detect that the
 * restored disk is out of date.
 */
export class Backups {
  private readonly deps: BackupsDeps
  private readonly copies = new Map<Restore, DiskCopy>()

  constructor(deps: BackupsDeps) {
    this.deps = deps
  }

  /** Schedules the backup for a restore action. Call it when the run starts. */
  plan(action: Restore, incarnation: Incarnation): void {
    const { schedule, cluster } = this.deps
    schedule.post(Math.max(0, action.atUs - action.ageUs), incarnation, () => {
      const copy = cluster.node(action.node).machine.storage.copy()
      if (copy === null) return
      this.copies.set(action, copy)
      if (action.copyUs !== undefined)
        schedule.post(action.copyUs, incarnation, () => this.copies.get(action)?.recopySome())
    })
  }

  restore(action: Restore): boolean {
    const { cluster, faultBudget, restored } = this.deps
    const copy = this.copies.get(action)
    if (copy === undefined || !(faultBudget.mayDamage(action.node) || this.leavesIntactCopy(action))) return false
    if (!this.isKnownOlder(action.node, copy) || !this.othersDecideAlone(action.node)) return false
    cluster.kill(action.node, action.forUs)
    this.copies.delete(action)
    copy.restore()
    restored(action.node)
    return true
  }

  /** Whether the `intact` broker has all records of the broker being restored. */
  private leavesIntactCopy({ node, intact }: Restore): boolean {
    const { faultBudget, image } = this.deps
    if (intact === undefined || faultBudget.damagedNodes.includes(intact)) return false
    return [...image().partitionsOf(node)].every(({ isr }) => isr.includes(intact))
  }

  /**
   * Whether the controller could detect that this backup is stale. Each log directory stores an increasing generation
   * number. The numbers in the backup must be lower than those that the controller has recorded for this broker.
   */
  private isKnownOlder(node: number, copy: DiskCopy): boolean {
    const { machine } = this.deps.cluster.node(node)
    if (!machine.config.broker) return true
    const known = this.deps.image().brokers.get(node)?.generations ?? []
    const borne = machine.config.logDirs.map((path) => readGeneration(copy, path))
    const isOlder = (generation: number | null): boolean =>
      generation !== null && known.every((other) => generation < other.generation)
    return known.length >= borne.length && borne.every(isOlder)
  }

  /**
   * Whether all other voters have the same log and term, so that this voter can safely forget its votes and
   * acknowledgements. If the other voters differ, restoring this voter's backup could elect a leader that lacks
   * committed entries, and no node would notice.
   */
  private othersDecideAlone(node: number): boolean {
    const voters = this.deps.cluster.nodes.filter(({ machine }) => machine.config.controller)
    if (!voters.some(({ id }) => id === node)) return true
    const states = voters
      .filter(({ id }) => id !== node)
      .map(({ machine }) => describeState(machine.storage.raftMirrors[0]))
    return states.every((state) => state !== null && state === states[0])
  }
}

function describeState(
  raft: Cluster['nodes'][number]['machine']['storage']['raftMirrors'][number] | undefined,
): string | null {
  if (raft === undefined || raft.damage !== null) return null
  return `${raft.hardState?.term} ${raft.lastIndex} ${raft.entry(raft.lastIndex)?.term}`
}

/** Reads a backup's directory generation from the file that the broker's `DirectoryGenerations` writes. */
function readGeneration(copy: DiskCopy, directory: string): number | null {
  const into = new Uint8Array(64)
  const bytes = copy.peek(`${directory}/directory-stamp`, 0, into)
  const generation = bytes > 0 ? Number.parseInt(new TextDecoder().decode(into.subarray(0, bytes)), 10) : Number.NaN
  return Number.isSafeInteger(generation) ? generation : null
}
