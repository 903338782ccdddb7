import type { BrokerInspection } from '@millrace/broker'
import type { ClusterImage } from '@millrace/metadata'
import type { RaftView } from '@millrace/raft'
import type { Node } from './node.ts'

/** A read-only view of a running node's current state, for tests that check it after every event. */
export interface NodeView {
  readonly nodeId: number
  /** The Raft state. Null on a broker-only node, and until the controller's identity is known. */
  readonly raft: RaftView | null
  /** The committed metadata of this node's controller; null on a node without the controller role. */
  readonly committed: ClusterImage | null
  /** The broker's state, or null on a controller-only node. */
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
