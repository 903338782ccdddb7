import {
  type Accepted,
  type Address,
  formatAddress,
  type ByteHandler,
  type ByteStream,
  type ByteStreams,
  type Done,
  type Listener,
  type PeerStream,
  type Refusal,
  type World,
} from '@millrace/base'
import type { Hello, HelloUser } from '@millrace/rpc'
import { findPeerAddress } from '../controller-link/listener-names.ts'
import type { Membership } from '../controller-link/membership.ts'
import { RoutedStream } from '../relay/routed-stream.ts'
import { NodeStream } from './node-stream.ts'
import { NodeStreamListener } from './node-stream-listener.ts'

/** Opens connections to other nodes, or to this one. */
export type NodeConnector = Pick<ByteStreams, 'connect'>

/**
 * Tunnels the Kafka protocol over inter-node connections, for clients that run inside a node, such as the schema
 * registry. Those clients need no listener address or credentials, because inter-node connections are already secured.
 */
export class NodeStreams implements ByteStreams {
  /**
   * Accepts the connections that nodes open on behalf of users. The user's name is presented as if it were the subject
   * of a client certificate.
   */
  readonly userListener: NodeStreamListener
  /** Connects to the HTTP endpoints of nodes, even if they have no `http.listener`. */
  readonly http: NodeConnector
  /** Connects the consoles of nodes to each other. */
  readonly console: NodeConnector
  readonly consoleListener: NodeStreamListener
  private readonly nodeListener: NodeStreamListener
  private readonly world: World
  private readonly membership: Membership

  constructor(world: World, membership: Membership) {
    this.world = world
    this.membership = membership
    this.nodeListener = new NodeStreamListener(world.timers)
    this.userListener = new NodeStreamListener(world.timers)
    this.http = { connect: (to, handler) => this.open({ to, purpose: 'http' }, handler) }
    this.console = { connect: (to, handler) => this.open({ to, purpose: 'console' }, handler) }
    this.consoleListener = new NodeStreamListener(world.timers)
  }

  /** Registers the only listener, which is reached at the node's inter-node address. */
  listen(at: Address, accept: (stream: ByteStream) => ByteHandler, done: Done<Listener>): void {
    this.nodeListener.listen(at, accept, done)
  }

  connect(to: Address, handler: ByteHandler): ByteStream {
    return this.open({ to, purpose: 'kafka' }, handler)
  }

  /** Returns a connector for clients that act with this user's permissions. */
  asUser(user: HelloUser): NodeConnector {
    return { connect: (to, handler) => this.open({ to, purpose: 'kafkaUser', user }, handler) }
  }

  /** Returns the inter-node address of a broker or controller, or null if the node is unknown. */
  addressOf(nodeId: number): Address | null {
    return findPeerAddress(this.membership.image, nodeId) ?? this.membership.controllerAddress(nodeId)
  }

  /** Accepts a connection from another node or from this node itself. */
  accept(hello: Hello, frames: PeerStream): Accepted | Refusal {
    const own = this.membership.replicationHello()
    if (own === null) return { refused: 'this broker does not serve clients now' }
    const { user, purpose, nodeId } = hello
    const listener = purpose === 'console' ? this.consoleListener : this.nodeListener
    if (purpose !== 'kafkaUser') return listener.accept({ hello, frames, remote: this.remoteAddress(nodeId) }, own)
    if (user === null) return { refused: 'the connection is for a user, but names none' }
    const remote = formatAddress({ host: user.host, port: 0 })
    return this.userListener.accept({ hello, frames, remote, user: user.name }, own)
  }

  private open({ to, purpose, user = null }: Destination, handler: ByteHandler): ByteStream {
    const { world, membership } = this
    const { timers } = world
    const stream = new NodeStream({ remote: formatAddress(to), timers, handler })
    const hello = membership.replicationHello()
    if (hello === null)
      timers.endOfTurn(() => stream.peer.closed('broken', 'this node is not registered with the controller'))
    else
      stream.frames = new RoutedStream(
        { world, membership },
        { to, lane: 'bulk', hello: { ...hello, purpose, user } },
        stream.peer,
      )
    return stream
  }

  private remoteAddress(nodeId: number): string {
    const address = findPeerAddress(this.membership.image, nodeId)
    return address === null ? `node-${nodeId}:0` : formatAddress(address)
  }
}

interface Destination {
  readonly to: Address
  readonly purpose: Hello['purpose']
  readonly user?: HelloUser | null
}
