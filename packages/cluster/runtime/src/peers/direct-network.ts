import { setTimeout } from 'node:timers'
import { IoError, formatAddress } from '@millrace/base'
import type { AcceptPeer, Address, Done, Lane, Listener, PeerHandler, PeerStream, Peers } from '@millrace/base'
import { addressProblem } from '../address-problem.ts'
import { DeferredTurns } from '../turns.ts'
import { DirectConnection } from './direct-connection.ts'

/** How a link is interrupted: its streams break at once, or nothing is delivered until the link is healed. */
export type Cut = 'broken' | 'silent'

/** How long a probe over an interrupted link takes, as with gRPC. */
const PROBE_TIMEOUT_MS = 500

interface Listening {
  readonly node: string
  readonly accept: AcceptPeer
}

/**
 * The network between the nodes of one process. Frames are copied and delivered in later turns, in order. Tests can
 * interrupt and heal the link between two nodes, pause a node, and remove one as if its process had died.
 */
export class DirectNetwork {
  readonly turns = new DeferredTurns()
  private readonly listening = new Map<string, Listening>()
  private readonly connections = new Set<DirectConnection>()
  private readonly cuts = new Map<string, Cut>()
  private readonly paused = new Set<string>()
  private nextPort = 50_000

  /** The `Peers` of the named node. */
  peers(node: string): Peers {
    return new DirectPeers(this, node)
  }

  /** Interrupts the link between two nodes, in both directions. */
  cut(one: string, other: string, how: Cut): void {
    this.cuts.set(linkName(one, other), how)
    if (how === 'broken') this.breakWhere((connection) => connection.joins(one, other))
  }

  /** Heals a link and delivers the frames that were buffered. */
  heal(one: string, other: string): void {
    this.cuts.delete(linkName(one, other))
    for (const connection of this.connections) if (connection.joins(one, other)) connection.wake()
  }

  /** Breaks the streams between two nodes; new ones can be opened at once. */
  break(one: string, other: string): void {
    this.breakWhere((connection) => connection.joins(one, other))
  }

  /** Delivers nothing to a node until `resume`, as in a process pause. What the node has sent still arrives. */
  pause(node: string): void {
    this.paused.add(node)
  }

  /** Delivers what was buffered for a paused node. */
  resume(node: string): void {
    this.paused.delete(node)
    for (const connection of this.connections) connection.wake()
  }

  /**
   * Removes a node as if its process had died: its handlers are not called any more, and its peers see broken streams.
   */
  kill(node: string): void {
    this.paused.delete(node)
    for (const [key, { node: owner }] of this.listening) if (owner === node) this.listening.delete(key)
    for (const connection of this.connections) connection.killed(node)
  }

  /** Implements `Peers.listen` for a node. */
  listen(node: string, at: Address, accept: AcceptPeer, done: Done<Listener>): void {
    const address = { host: at.host, port: at.port === 0 ? this.nextPort++ : at.port }
    const key = formatAddress(address)
    if (this.listening.has(key)) {
      const error = new IoError('EADDRINUSE', key, 'the address is already in use')
      return this.turns.later(() => done(error, undefined as unknown as Listener))
    }
    this.listening.set(key, { node, accept })
    const close = (closed: Done<void>): void => {
      if (this.listening.get(key)?.accept === accept) this.listening.delete(key)
      this.turns.later(() => closed(null))
    }
    this.turns.later(() => done(null, { address, close }))
  }

  /** Implements `Peers.open` for a node. */
  open(node: string, to: Address, lane: Lane, hello: Uint8Array, handler: PeerHandler): PeerStream {
    const connection: DirectConnection = new DirectConnection({
      turns: this.turns,
      opener: node,
      acceptor: () => this.listening.get(formatAddress(to)),
      cut: (other) => this.cuts.get(linkName(node, other)),
      paused: (receiver) => this.paused.has(receiver),
      over: () => void this.connections.delete(connection),
    })
    this.connections.add(connection)
    return connection.open(lane, hello, handler)
  }

  /** Implements `Peers.probe` for a node. */
  probe(node: string, to: Address, done: (seen: 'refused' | 'alive' | 'unknown') => void): void {
    const owner = this.listening.get(formatAddress(to))?.node
    if (addressProblem(to) !== null) this.turns.later(() => done('unknown'))
    else if (owner === undefined) this.turns.later(() => done('refused'))
    else if (this.cuts.has(linkName(node, owner))) setTimeout(done, PROBE_TIMEOUT_MS, 'unknown')
    else this.turns.later(() => done('alive'))
  }

  private breakWhere(matches: (connection: DirectConnection) => boolean): void {
    for (const connection of this.connections) if (matches(connection)) connection.break('the link is interrupted')
  }
}

class DirectPeers implements Peers {
  private readonly network: DirectNetwork
  private readonly node: string

  constructor(network: DirectNetwork, node: string) {
    this.network = network
    this.node = node
  }

  listen(at: Address, accept: AcceptPeer, done: Done<Listener>): void {
    this.network.listen(this.node, at, accept, done)
  }

  open(to: Address, lane: Lane, hello: Uint8Array, handler: PeerHandler): PeerStream {
    return this.network.open(this.node, to, lane, hello, handler)
  }

  probe(to: Address, done: (seen: 'refused' | 'alive' | 'unknown') => void): void {
    this.network.probe(this.node, to, done)
  }
}

function linkName(one: string, other: string): string {
  return one < other ? `${one} ${other}` : `${other} ${one}`
}
