import type { PartitionImage } from '@millrace/metadata'
import { activeController } from '../checks/convergence.ts'
import type { SimNode } from '../cluster/sim-node.ts'

/** How long a partition is leaderless before the operator forces an election. */
const ELECT_AFTER_US = 10_000_000

export interface OperatorDeps {
  readonly nodes: readonly SimNode[]
  /** Whether an unclean election is justified, because no replica with more data can come back. */
  mayForce(partition: PartitionImage): boolean
  /** Elects any replica as leader, whatever data it has. */
  elect(topic: string, partition: number): void
}

/**
 * A simulated operator who forces a leader election when a partition has no complete replica, unless a better replica
 * may still return. The cluster is expected to wait for an operator in these cases:
 * - A topic was created while most brokers were down, and the brokers that had been up were then wiped.
 * - In page-cache mode, all processes died and one disk was lost, so no replica is known to be complete.
 * - All complete replicas were restored from backups, and the last leader's backup is damaged.
 */
export class Operator {
  private readonly deps: OperatorDeps
  /** When each partition lost its leader. */
  private waiting = new Map<string, number>()

  constructor(deps: OperatorDeps) {
    this.deps = deps
  }

  poll(nowUs: number): void {
    const { nodes, mayForce, elect } = this.deps
    const still = new Map<string, number>()
    for (const topic of activeController(nodes)?.image.topics.values() ?? [])
      for (const state of topic.partitions) {
        if (!needsUncleanElection(state) || !mayForce(state)) continue
        const key = `${state.topicId}-${state.partition}`
        const sinceUs = this.waiting.get(key) ?? nowUs
        const due = nowUs - sinceUs >= ELECT_AFTER_US
        if (due) elect(state.topic, state.partition)
        still.set(key, due ? nowUs : sinceUs)
      }
    this.waiting = still
  }
}

/** Whether there is no leader, and no replica that could lead without loss. */
function needsUncleanElection({ leader, isr, elr }: PartitionImage): boolean {
  return leader === -1 && isr.length === 0 && elr.length === 0
}
