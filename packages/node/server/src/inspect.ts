import type { BrokerInspection } from '@millrace/broker'
import type { ClusterImage } from '@millrace/metadata'
import type { RaftView } from '@millrace/raft'
import type { Node } from './node.ts'

/** A read-only view of a running node's current state, for tests that check it after every event. */
export interface NodeView {
  readonly nodeId: number
  /** Null on a node without the controller role, and before its identity is known. */
  readonly raft: RaftView | null
  /** The committed metadata of this node's controller; null on a node without the controller role. */
  readonly committed: ClusterImage | null
  /** Null on a node without the broker role. */
  readonly broker: BrokerInspection | null
}

/** Returns a view of a node's internal state. It stays valid while the node runs, and changes nothing. */
export function inspectNode({ config, controller, broker }: Node): NodeView {
  return {
    nodeId: config.nodeId,
    get raft() {
      return controller?.raft ?? null
    },
    committed: controller?.image ?? null,
    broker: broker?.inspection ?? null,
  }
}
