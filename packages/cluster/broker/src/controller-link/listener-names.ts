import type { Address } from '@millrace/base'
import { type BrokerImage, type ClusterImage, PEER_LISTENER, findPeerEndpoint } from '@millrace/metadata'
import type { Register } from '@millrace/rpc'
import type { BrokerConfig } from '../types.ts'

/** The listener for clients inside of nodes. Configured listeners have uppercase names. */
export const NODE_LISTENER = 'nodes'
/** The listener name under which a broker registers its HTTP endpoint. */
const HTTP_LISTENER = 'HTTP'

/** Where other nodes reach the broker, or null if it is not registered. */
export function findPeerAddress(image: ClusterImage, brokerId: number): Address | null {
  const endpoint = findPeerEndpoint(image.brokers.get(brokerId)?.endpoints ?? [])
  return endpoint === undefined ? null : { host: endpoint.host, port: endpoint.port }
}

/** The HTTP endpoint of the broker. A listener for clients can have the same name, but comes before the address for other nodes. */
export function findHttpEndpoint({ endpoints }: BrokerImage): BrokerImage['endpoints'][number] | undefined {
  const peer = endpoints.findLastIndex(({ name }) => name === PEER_LISTENER)
  return endpoints.slice(peer + 1).find(({ name }) => name === HTTP_LISTENER)
}

/** Everything under which a broker registers: its listeners for clients, the one for other nodes, and the HTTP endpoint. */
export function registeredListeners(config: BrokerConfig): Register['listeners'] {
  const { listeners, peerAddress, httpAddress = null, httpProtocol = 'PLAINTEXT' } = config
  return [
    ...listeners.map(({ name, advertised, securityProtocol }) => ({ name, ...advertised, securityProtocol })),
    // Other nodes read only the address. Whether they use TLS is in their own settings.
    { name: PEER_LISTENER, ...peerAddress, securityProtocol: 'PLAINTEXT' },
    ...(httpAddress === null ? [] : [{ name: HTTP_LISTENER, ...httpAddress, securityProtocol: httpProtocol }]),
  ]
}
