import {
  type Address,
  formatAddress,
  type Lane,
  LIMITS,
  type PeerHandler,
  type PeerStream,
  type Timer,
} from '@millrace/base'
import { Hello } from '@millrace/rpc'
import { findPeerAddress } from '../controller-link/listener-names.ts'
import type { RelayDeps } from './relay.ts'

/** How many brokers are tried as relays at once. The next stream tries different brokers. */
const MAX_RELAYS = 3

export interface Destination {
  readonly to: Address
  readonly lane: Lane
  readonly hello: Hello
}

type CloseCause = Parameters<PeerHandler['closed']>

/**
 * A stream to another broker that keeps working if the network between the two is partitioned. The controller cannot
 * detect such a failure, so no failover would resolve it.
 *
 * If the direct stream does not open quickly, other brokers are asked to relay it (`relay.ts`). The first route to
 * connect carries all frames, which keeps them in order. If no route connects, the stream fails with the direct route's
 * error.
 */
export class RoutedStream implements PeerStream {
  private readonly deps: RelayDeps
  private readonly destination: Destination
  private readonly handler: PeerHandler
  /** The routes that have not ended. */
  private readonly routes = new Set<PeerStream>()
  private chosen: PeerStream | null = null
  private unsent: Uint8Array[] = []
  /** The timer for trying relays, or null once no more routes will be tried. */
  private relayTimer: Timer | null
  private closeCause: CloseCause | null = null
  private isClosed = false

  constructor(deps: RelayDeps, destination: Destination, handler: PeerHandler) {
    this.deps = deps
    this.destination = destination
    this.handler = handler
    this.relayTimer = deps.world.timers.after(LIMITS.relayAfterUs, () => this.tryRelays())
    this.openDirectly()
  }

  get queuedBytes(): number {
    return this.chosen?.queuedBytes ?? this.unsent.reduce((sum, { length }) => sum + length, 0)
  }

  send(frame: Uint8Array): boolean {
    if (this.chosen !== null) return this.chosen.send(frame)
    if (!this.isClosed) this.unsent.push(frame)
    return true
  }

  sendParts(parts: readonly Uint8Array[]): boolean {
    return this.chosen?.sendParts(parts) ?? this.send(Buffer.concat(parts))
  }

  close(reason: string): void {
    this.isClosed = true
    this.closeOthers(null, reason)
  }

  private openDirectly(): void {
    const { to, lane, hello } = this.destination
    const route = this.deps.world.peers.open(to, lane, Hello.encode(hello), {
      opened: (peerHello) => this.choose(route, peerHello),
      frame: (bytes) => void (this.chosen === route && this.handler.frame(bytes)),
      drained: () => void (this.chosen === route && this.handler.drained()),
      closed: (why, detail) => {
        this.closeCause = [why, detail]
        // A rejection comes from the broker itself, so no other route can succeed.
        if (why === 'refused' && this.chosen === null) this.close('the broker rejected the stream')
        else if (this.relayTimer !== null) this.tryRelays()
        this.ended(route, this.closeCause)
      },
    })
    this.routes.add(route)
  }

  /**
   * Tries to connect through other brokers. A fenced broker leads and coordinates nothing, so we relay neither to it
   * nor through it.
   */
  private tryRelays(): void {
    this.stopTimer()
    const { world, membership } = this.deps
    const { to, hello } = this.destination
    const others = [...membership.image.brokers.values()].flatMap(({ id, fenced }) => {
      const address = fenced || id === hello.nodeId ? null : findPeerAddress(membership.image, id)
      return address === null ? [] : [{ id, address }]
    })
    const target = others.find(({ address }) => formatAddress(address) === formatAddress(to))
    if (target === undefined) return
    const relays = others.filter((other) => other !== target)
    while (relays.length > MAX_RELAYS) relays.splice(world.random.below(relays.length), 1)
    for (const { id, address } of relays) this.openThrough(address, { broker: target.id, relay: id })
  }

  private openThrough(address: Address, ids: { readonly broker: number; readonly relay: number }): void {
    const { peers, log } = this.deps.world
    const { lane, hello } = this.destination
    const request = Hello.encode({ ...hello, purpose: 'requests', user: null, relayTo: ids.broker })
    const route = peers.open(address, lane, request, {
      opened: () => void route.send(Hello.encode(hello)),
      frame: (bytes) => {
        if (this.chosen === route) return this.handler.frame(bytes)
        // Warn only for the long-lived `requests` stream, which transactions use. Short-lived streams would flood the
        // log.
        if (this.choose(route, bytes))
          log[hello.purpose === 'requests' ? 'warn' : 'debug'](
            ids,
            `broker ${ids.broker} does not respond directly: connecting through broker ${ids.relay}; check the network between the two brokers`,
          )
      },
      drained: () => void (this.chosen === route && this.handler.drained()),
      closed: (...closeCause) => this.ended(route, closeCause),
    })
    this.routes.add(route)
  }

  /**
   * Selects the route on which the target broker has responded. Returns false if another route won or the stream is
   * closed.
   */
  private choose(route: PeerStream, hello: Uint8Array): boolean {
    if (this.chosen !== null || this.isClosed) return false
    this.chosen = route
    this.closeOthers(route, 'another route was faster')
    for (const frame of this.unsent.splice(0)) route.send(frame)
    this.handler.opened(hello)
    return true
  }

  private closeOthers(kept: PeerStream | null, reason: string): void {
    this.stopTimer()
    for (const route of this.routes) if (route !== kept) route.close(reason)
  }

  private stopTimer(): void {
    this.relayTimer?.cancel()
    this.relayTimer = null
  }

  private ended(route: PeerStream, closeCause: CloseCause): void {
    this.routes.delete(route)
    if (this.chosen === route) return this.handler.closed(...closeCause)
    if (this.chosen !== null || this.routes.size > 0) return
    this.isClosed = true
    this.unsent = []
    this.handler.closed(...(this.closeCause ?? closeCause))
  }
}
