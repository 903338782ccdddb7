import type { PartitionImage } from '@millrace/metadata'
import { activeController } from '../checks/convergence.ts'
import type { SimNode } from '../cluster/sim-node.ts'

/** After this time without a leader the operator elects one. */
const ELECT_AFTER_US = 10_000_000

/** What the operator needs. */
export interface OperatorDeps {
  readonly nodes: readonly SimNode[]
  /** Whether no better replica than the current ones can come back. */
  mayForce(partition: PartitionImage): boolean
  /** Elects any replica as leader, whatever data it has. */
  elect(topic: string, partition: number): void
}

/**
 * Elects leaders for partitions that have lost all their complete replicas. This happens if a topic was created while most brokers were down and the rest
 * was wiped afterwards. In page-cache mode it also happens if all processes died and one disk was lost: nobody knows whether the others have everything.
 * Or all replicas that were known to be complete were restored, and the last leader's backup is damaged. The cluster rightly waits for an operator then.
 * If a better replica may come back, the operator waits, too.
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
      for (const one of topic.partitions) {
        if (!needsUncleanElection(one) || !mayForce(one)) continue
        const key = `${one.topicId}-${one.partition}`
        const sinceUs = this.waiting.get(key) ?? nowUs
        const due = nowUs - sinceUs >= ELECT_AFTER_US
        if (due) elect(one.topic, one.partition)
        still.set(key, due ? nowUs : sinceUs)
      }
    this.waiting = still
  }
}

/** Whether there is no leader, and no replica that could lead without loss. */
function needsUncleanElection({ leader, isr, elr }: PartitionImage): boolean {
  return leader === -1 && isr.length === 0 && elr.length === 0
}
