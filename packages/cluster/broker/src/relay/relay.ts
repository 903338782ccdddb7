import type { Accepted, Lane, PeerHandler, PeerStream, Refusal, World } from '@millrace/base'
import { Hello } from '@millrace/rpc'
import { findPeerAddress } from '../controller-link/listener-names.ts'
import type { Membership } from '../controller-link/membership.ts'
import { NO_ROOM } from '../node-streams/node-stream-listener.ts'

export interface RelayDeps {
  readonly world: World
  readonly membership: Pick<Membership, 'image' | 'replicationHello'>
}

/**
 * Relays a stream to broker `hello.relayTo` for a peer that cannot reach that broker directly. The peer and the target
 * exchange their own hellos through the relay, as the first frame in each direction. The target sees an ordinary
 * stream, so it needs no support for relaying. When either side closes, the relay closes the other.
 *
 * The relay applies no backpressure, because the relayed protocols have their own flow control or wait for responses.
 */
// oxlint-disable-next-line max-params -- the parts, and the parameters of `AcceptPeer`.
export function acceptRelay(deps: RelayDeps, hello: Hello, lane: Lane, inbound: PeerStream): Accepted | Refusal {
  const { world, membership } = deps
  const { clusterId, nodeId, incarnationId, relayTo } = hello
  const own = membership.replicationHello()
  if (own === null) return { refused: 'this broker is not registered yet' }
  if (clusterId !== own.clusterId) return { refused: `another cluster: ${clusterId}` }
  if (membership.image.brokers.get(nodeId)?.incarnationId !== incarnationId)
    return { refused: `this process of broker ${nodeId} is not registered` }
  if (lane === 'bulk' && inbound.usesReserve === true) return NO_ROOM
  const address = findPeerAddress(membership.image, relayTo ?? -1)
  if (address === null) return { refused: `broker ${relayTo} is not registered` }
  let outbound: PeerStream | null = null
  const back = (bytes: Uint8Array): void => void inbound.sendParts([bytes])
  const fromTarget: PeerHandler = {
    opened: back,
    frame: back,
    drained: () => {},
    closed: (_, detail) => inbound.close(`the stream from the relay to broker ${relayTo} was closed: ${detail}`),
  }
  const handler: PeerHandler = {
    opened: () => {},
    frame: (bytes) => {
      if (outbound === null) outbound = world.peers.open(address, lane, Uint8Array.from(bytes), fromTarget)
      else outbound.sendParts([bytes])
    },
    drained: () => {},
    closed: (_, detail) => outbound?.close(`the stream from broker ${nodeId} to its relay was closed: ${detail}`),
  }
  return { hello: Hello.encode({ ...own, purpose: hello.purpose, relayTo }), handler }
}
