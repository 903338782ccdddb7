import { type Address, isUuid, type Uuid } from '@millrace/base'
import type { VoterAddress } from '@millrace/raft'
import { type Hello } from '@millrace/rpc'
import { describeLevelGap } from '@millrace/metadata'
import { describeConflict } from './node-ids.ts'

/** The local state that decides whether another controller may connect. */
export interface Host {
  readonly nodeId: number
  readonly address: Address
  readonly processId: Uuid
  /** The voters in `controller.quorum.voters`. */
  readonly configured: readonly VoterAddress[]
  /** The cluster ID, or null until this node joins a cluster. */
  readonly clusterId: Uuid | null
  /** Whether this node has its cluster's metadata log. */
  readonly isMember: boolean
  /** The oldest version of the inter-node protocol that can read the metadata log. */
  readonly oldestReader: number
}

/** Returns a reason to reject the controller that we expect to be node `id`, or null to accept it. */
export function rejectionReason(host: Host, hello: Hello, id: number): string | null {
  if (hello.nodeId !== id)
    return `node ${hello.nodeId} responded at the address of node ${id}: check controller.quorum.voters`
  // We may have dialed ourselves, if this machine has taken over a former controller's address.
  if (hello.processId === host.processId) return 'the address of another controller leads to this node itself'
  if (id === host.nodeId) return describeConflict(id, host.address, hello.address)
  if (id < 0) return `${id} is not a node id`
  if (hello.purpose !== 'raft') return `a connection for ${hello.purpose} is not for the controller quorum`
  if (!isUuid(hello.incarnationId)) return 'its directory id is invalid'
  // Before a cluster exists, accept only configured voters. Otherwise nodes with different voter lists could form two
  // clusters.
  if (hello.blank && !host.isMember && !host.configured.some((voter) => voter.id === id))
    return `node ${id} is not in controller.quorum.voters of node ${host.nodeId}, and neither belongs to a cluster yet`
  if (hello.version < host.oldestReader)
    return `node ${id} runs an older release, which cannot read the metadata log any more, because ${describeLevelGap(hello.version, host.oldestReader)}`
  return clusterMismatch(host, hello)
}

export function clusterMismatch({ nodeId, clusterId }: Host, hello: Hello): string | null {
  if (clusterId === null || hello.clusterId === '' || hello.clusterId === clusterId) return null
  const clusters = `node ${hello.nodeId} belongs to cluster ${hello.clusterId}, node ${nodeId} to ${clusterId}`
  return `${clusters}: to move one of them to the other cluster, stop it, empty its directories, and start it again`
}
