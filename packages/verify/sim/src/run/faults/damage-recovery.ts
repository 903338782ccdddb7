import type { Controller } from '@millrace/controller'
import type { ClusterImage } from '@millrace/metadata'
import type { FaultBudget } from '@millrace/sim-world'
import { activeController } from '../checks/convergence.ts'
import type { Cluster } from '../cluster/cluster.ts'
import type { SimNode } from '../cluster/sim-node.ts'

/** Watches damaged nodes, and notifies the fault budget when one has all committed data again. */
export class Recovery {
  private readonly cluster: Cluster
  private readonly faultBudget: FaultBudget

  constructor(cluster: Cluster, faultBudget: FaultBudget) {
    this.cluster = cluster
    this.faultBudget = faultBudget
  }

  /** Returns the nodes that have recovered since the last call. */
  poll(): readonly number[] {
    const back = this.faultBudget.damagedNodes.filter((id) => this.hasEverything(this.cluster.node(id)))
    for (const id of back) this.faultBudget.recovered(id)
    return back
  }

  /** Whether this node was damaged and has not recovered all its data yet. */
  missing(id: number): boolean {
    this.poll()
    return this.faultBudget.damagedNodes.includes(id)
  }

  private hasEverything(node: SimNode): boolean {
    const { storage } = node.machine
    if (!node.isReady || !storage.intact || storage.raftMirrors.some(({ damage }) => damage !== null)) return false
    const active = activeController(this.cluster.nodes)
    if (active === null) return false
    return inSync(node, active.image) && votes(node, active.status.voters) && follows(node, active) && isRepaired(node)
  }
}

/** A lost segment has a file again after the next append, but its records return only with its repair. */
function isRepaired({ running }: SimNode): boolean {
  return (running?.broker?.status().integrity.damagedSegments ?? 0) === 0
}

function inSync({ id }: SimNode, image: ClusterImage): boolean {
  for (const { isr } of image.partitionsOf(id)) if (!isr.includes(id)) return false
  return true
}

/**
 * Whether the controller on this node has caught up with the active controller. A node that was restored from a backup
 * may lack entries that it once acknowledged.
 */
function follows({ running }: SimNode, { image }: Controller): boolean {
  return (running?.controller?.image.index ?? image.index) >= image.index
}

/**
 * Whether the controller is a voter again. A node that lost acknowledged entries joins as a new voter with another
 * directory id.
 */
function votes({ id, running }: SimNode, voters: Controller['status']['voters']): boolean {
  const self = running?.controller?.raft?.self
  if (self === undefined) return running?.controller === null
  return voters.some((voter) => voter.id === id && voter.directoryId === self.directoryId)
}
