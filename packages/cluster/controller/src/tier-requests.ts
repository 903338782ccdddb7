import { type ControllerMachine, brokerTierLocation } from '@millrace/metadata'
import { type BrokerFrame } from '@millrace/rpc'
import type { BrokerSession } from './broker-session.ts'
import type { Proposals } from './proposals.ts'

interface TierDeps {
  readonly machine: ControllerMachine
  readonly proposals: Proposals
}

/**
 * Records a broker's remote storage location in the metadata, which holds one location per broker and one for the
 * cluster. Does nothing if both already match. This runs on every heartbeat, because setting the cluster's location may
 * have to wait until another broker is removed.
 */
export function locateTier({ machine: { image }, proposals }: TierDeps, session: BrokerSession): void {
  const { brokerId, tierLocation: location } = session
  if (brokerTierLocation(image, brokerId) === location && (location === '' || location === image.tierLocation)) return
  proposals.enqueue(() => {
    if (image.brokers.get(brokerId)?.incarnationId !== session.incarnationId) return
    proposals.submit({ kind: 'locateTier', brokerId, location }, () => {})
  })
}

/**
 * Commits a broker's tiered storage changes. On a controller failover there is no response, and the broker resends the
 * request.
 */
export function commitTiers(
  { proposals }: TierDeps,
  session: BrokerSession,
  frame: Extract<BrokerFrame, { readonly kind: 'commitTiers' }>,
): void {
  proposals.submit({ ...frame, brokerId: session.brokerId }, (errors, index) => {
    if (errors !== null) session.send({ kind: 'tiersReply', requestId: frame.requestId, errors, index })
  })
}
