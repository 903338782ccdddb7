import { type ControllerMachine, brokerTierLocation } from '@millrace/metadata'
import { type BrokerFrame } from '@millrace/rpc'
import { outdatedNodes } from './admin/outdated-nodes.ts'
import type { BrokerSession } from './broker-session.ts'
import type { Proposals } from './proposals.ts'
import type { Quorum } from './quorum/types.ts'

interface TierDeps {
  readonly quorum: Quorum
  readonly machine: ControllerMachine
  readonly proposals: Proposals
}

/**
 * Records a broker's location of remote storage, unless the metadata has it for both the broker and the cluster. Heartbeats repeat this,
 * because the cluster may be waiting for the upgrade or removal of another node.
 */
export function locateTier({ quorum, machine: { image }, proposals }: TierDeps, session: BrokerSession): void {
  const { brokerId, tierLocation: location } = session
  if (brokerTierLocation(image, brokerId) === location && (location === '' || location === image.tierLocation)) return
  proposals.enqueue(() => {
    if (image.brokers.get(brokerId)?.incarnationId !== session.incarnationId) return
    const outdated = outdatedNodes({ quorum, image }, 'tieredStorage')
    proposals.submit({ kind: 'locateTier', brokerId, location, outdatedNodes: outdated }, () => {})
  })
}

/** There is no response if another controller takes over. The broker then sends the request to that one. */
export function commitTiers(
  { proposals }: TierDeps,
  session: BrokerSession,
  frame: Extract<BrokerFrame, { readonly kind: 'commitTiers' }>,
): void {
  proposals.submit({ ...frame, brokerId: session.brokerId }, (errors, index) => {
    if (errors !== null) session.send({ kind: 'tiersReply', requestId: frame.requestId, errors, index })
  })
}
