import type { ClusterImage } from '@millrace/metadata'
import type { DiskCopy, FaultBudget, Life, Schedule } from '@millrace/sim-world'
import type { Act } from './act.ts'
import type { Cluster } from './cluster.ts'

type Restore = Act & { readonly kind: 'restore' }

export interface BackupsParts {
  readonly schedule: Schedule
  readonly cluster: Cluster
  readonly faultBudget: FaultBudget
  /** The committed metadata. */
  readonly image: () => ClusterImage
  /** Called after the disk of a node was replaced by a backup. The node has forgotten what it promised since then. */
  readonly restored: (node: number) => void
}

/** Makes the backups that a plan needs, and restores them if the cluster can notice that the data is old. */
export class Backups {
  private readonly parts: BackupsParts
  private readonly copies = new Map<Restore, DiskCopy>()

  constructor(parts: BackupsParts) {
    this.parts = parts
  }

  /** Call it when the run starts. */
  plan(act: Restore, life: Life): void {
    const { schedule, cluster } = this.parts
    schedule.post(Math.max(0, act.atUs - act.ageUs), life, () => {
      const copy = cluster.node(act.node).machine.storage.copy()
      if (copy === null) return
      this.copies.set(act, copy)
      if (act.copyUs !== undefined) schedule.post(act.copyUs, life, () => this.copies.get(act)?.prolong())
    })
  }

  restore(act: Restore): boolean {
    const { cluster, faultBudget, restored } = this.parts
    const copy = this.copies.get(act)
    if (copy === undefined || !(faultBudget.mayDamage(act.node) || this.leavesIntactCopy(act))) return false
    if (!this.isKnownOlder(act.node, copy) || !this.othersDecideAlone(act.node)) return false
    cluster.kill(act.node, act.forUs)
    this.copies.delete(act)
    copy.restore()
    restored(act.node)
    return true
  }

  /** Whether the broker that keeps its disk has all records of the restored one. */
  private leavesIntactCopy({ node, intact }: Restore): boolean {
    const { faultBudget, image } = this.parts
    if (intact === undefined || faultBudget.damagedNodes.includes(intact)) return false
    return [...image().partitionsOf(node)].every(({ isr }) => isr.includes(intact))
  }

  /** Whether the broker has acknowledged nothing since it wrote its last directory stamp. The controller would not notice that newer records are missing. */
  private isKnownOlder(node: number, copy: DiskCopy): boolean {
    const { machine } = this.parts.cluster.node(node)
    if (!machine.config.broker) return true
    const known = this.parts.image().brokers.get(node)?.stamps ?? []
    const borne = machine.config.logDirs.map((path) => stampOf(copy, path))
    const isOlder = (stamp: number | null): boolean => stamp !== null && known.every((other) => stamp < other.stamp)
    return known.length >= borne.length && borne.every(isOlder)
  }

  /**
   * Whether all other voters have the same log and the same term. Then nothing depends on what this voter acknowledged or voted for. Otherwise the
   * restored voter could help to elect a leader that lacks committed entries, which nobody could notice.
   */
  private othersDecideAlone(node: number): boolean {
    const voters = this.parts.cluster.nodes.filter(({ machine }) => machine.config.controller)
    if (!voters.some(({ id }) => id === node)) return true
    const states = voters.filter(({ id }) => id !== node).map(({ machine }) => stateOf(machine.storage.raftMirrors[0]))
    return states.every((state) => state !== null && state === states[0])
  }
}

function stateOf(
  raft: Cluster['nodes'][number]['machine']['storage']['raftMirrors'][number] | undefined,
): string | null {
  if (raft === undefined || raft.damage !== null) return null
  return `${raft.hardState?.term} ${raft.lastIndex} ${raft.entry(raft.lastIndex)?.term}`
}

/** The file that `DirectoryStamps` in the broker writes. */
function stampOf(copy: DiskCopy, folder: string): number | null {
  const into = new Uint8Array(64)
  const bytes = copy.peek(`${folder}/directory-stamp`, 0, into)
  const stamp = bytes > 0 ? Number.parseInt(new TextDecoder().decode(into.subarray(0, bytes)), 10) : Number.NaN
  return Number.isSafeInteger(stamp) ? stamp : null
}
