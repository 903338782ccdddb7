import { formatAddress, type World } from '@millrace/base'
import type { Broker, NodeConnector } from '@millrace/broker'
import type { Client, ClientOptions } from '@millrace/client'
import type { ListenerSecurity } from '@millrace/kafka-api'
import { ANONYMOUS, type Caller } from '@millrace/security'
import type { HttpAuthenticator, HttpProtection } from '../http/access.ts'
import { NodeClientWorld } from './node-client.ts'
import { readFromNode } from './node-request.ts'

export interface NodeClusterDeps {
  readonly world: World
  readonly broker: Broker
  /** The security settings of this node's HTTP servers. */
  readonly protection: HttpProtection
  /** The runtime form of `protection`, with its keystores loaded and authentication set up. */
  readonly security: ListenerSecurity
  readonly httpAuthenticator: HttpAuthenticator
}

/**
 * Cluster access for embedded services, such as the scheduler. It uses the connections between nodes, so it needs
 * neither a listener address nor credentials. The caller must close each client.
 */
export class NodeCluster {
  readonly broker: Broker
  readonly protection: HttpProtection
  readonly security: ListenerSecurity
  /** Authenticates HTTP requests by passwords, tokens and certificates as on the Kafka listener. */
  readonly httpAuthenticator: HttpAuthenticator
  private readonly world: World

  constructor({ world, broker, protection, security, httpAuthenticator }: NodeClusterDeps) {
    this.world = world
    this.broker = broker
    this.protection = protection
    this.security = security
    this.httpAuthenticator = httpAuthenticator
  }

  /** A client with the privileges of a node: authorized for all operations, without quotas. */
  client(options: Partial<ClientOptions> = {}): Client {
    return this.clientOver(this.broker.nodeStreams, options)
  }

  /**
   * Returns a client that acts with a user's permissions and quotas. The audit log attributes the client's changes to
   * that user.
   */
  clientAs({ principal, host }: Caller, options: Partial<ClientOptions> = {}): Client {
    const name = principal === ANONYMOUS ? null : principal.name
    return this.clientOver(
      this.broker.nodeStreams.asUser({ name, host }),
      options,
      `${principal.type}:${principal.name}`,
    )
  }

  /**
   * Fetches a path, such as `/metrics`, from any node's HTTP endpoint. That node needs no `http.listener`. Rejects with
   * a `NodeResponseError` on an error status, and with `UNREACHABLE` if there is no response.
   */
  async get(node: number, path: string): Promise<string> {
    const { nodeStreams } = this.broker
    return readFromNode(nodeStreams.http, { node, address: nodeStreams.addressOf(node) }, path)
  }

  /** The clock and the timers of the node, for embedded services. */
  get clock(): NodeClientWorld {
    return new NodeClientWorld(this.world, this.broker.nodeStreams)
  }

  private clientOver(streams: NodeConnector, options: Partial<ClientOptions>, principal?: string): Client {
    const bootstrap = [formatAddress(this.broker.context.config.peerAddress)]
    return new NodeClientWorld(this.world, streams, principal).client({ bootstrap, ...options })
  }
}
