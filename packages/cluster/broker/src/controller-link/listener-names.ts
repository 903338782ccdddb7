import type { Address } from '@millrace/base'
import { type BrokerImage, type ClusterImage, PEER_LISTENER, findPeerEndpoint } from '@millrace/metadata'
import type { Register } from '@millrace/rpc'
import type { BrokerConfig } from '../types.ts'

/**
 * The listener for clients that run inside a node. It cannot clash with configured listeners, whose names are
 * uppercase.
 */
export const NODE_LISTENER = 'nodes'
/** The listener name under which a broker registers its HTTP endpoint. */
const HTTP_LISTENER = 'HTTP'

/** Returns the broker's inter-node address, or null if it is not registered. */
export function findPeerAddress(image: ClusterImage, brokerId: number): Address | null {
  const endpoint = findPeerEndpoint(image.brokers.get(brokerId)?.endpoints ?? [])
  return endpoint === undefined ? null : { host: endpoint.host, port: endpoint.port }
}

/**
 * Returns the broker's HTTP endpoint. The search starts after the inter-node endpoint, to skip any client listener that
 * is also named HTTP.
 */
export function findHttpEndpoint({ endpoints }: BrokerImage): BrokerImage['endpoints'][number] | undefined {
  const peer = endpoints.findLastIndex(({ name }) => name === PEER_LISTENER)
  return endpoints.slice(peer + 1).find(({ name }) => name === HTTP_LISTENER)
}

/**
 * Returns the endpoints that a broker registers: its client listeners, the inter-node listener and the HTTP endpoint.
 */
export function registeredListeners(config: BrokerConfig): Register['listeners'] {
  const { listeners, peerAddress, httpAddress = null, httpProtocol = 'PLAINTEXT' } = config
  return [
    ...listeners.map(({ name, advertised, securityProtocol }) => ({ name, ...advertised, securityProtocol })),
    // The protocol is a placeholder. Other nodes read only the address, and use TLS according to their own settings.
    { name: PEER_LISTENER, ...peerAddress, securityProtocol: 'PLAINTEXT' },
    ...(httpAddress === null ? [] : [{ name: HTTP_LISTENER, ...httpAddress, securityProtocol: httpProtocol }]),
  ]
}
