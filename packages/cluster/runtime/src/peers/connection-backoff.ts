import type { Socket } from 'node:net'
import { type Address, exponentialBackoff, formatAddress, getOrInsert } from '@millrace/base'

/** The number of unanswered connections after which the peer's accept queue is tested. */
const MAX_UNANSWERED = 8
/** A healthy peer closes a marker within this time. */
const GRACE_MS = 250
/** The longest wait for a marker. A proxy or a vanished machine may never close it. */
const WAIT_MS = { first: 2000, max: 16_000 }

interface SilentPeer {
  unanswered: number
  /** The number of consecutive markers that the peer has not accepted in time. */
  timeouts: number
  isWaiting: boolean
}

/** Opens a TCP connection. `done` gets null if that fails. */
export type Dial = (to: Address, done: (socket: Socket | null) => void) => void

/**
 * Keeps this node from filling the accept queue of a starved peer. Node accepts one connection per turn of its event
 * loop, and an abandoned connection stays in the queue. Once the queue is longer than the timeouts of the callers,
 * their retries would keep it full.
 *
 * After several unanswered connections, an empty one is queued behind them as a marker. The peer closes the marker
 * when it gets to it, which ends the backoff at once. A peer that is down or unreachable causes no backoff.
 */
export class ConnectionBackoff {
  private readonly dial: Dial
  private readonly peers = new Map<string, SilentPeer>()

  constructor(dial: Dial) {
    this.dial = dial
  }

  /** Whether the peer listens, but has yet to accept our earlier connections. */
  isWaitingFor(to: Address): boolean {
    return this.peers.get(formatAddress(to))?.isWaiting === true
  }

  answered(to: Address): void {
    this.peers.delete(formatAddress(to))
  }

  unanswered(to: Address): void {
    const key = formatAddress(to)
    const peer = getOrInsert(this.peers, key, (): SilentPeer => ({ unanswered: 0, timeouts: 0, isWaiting: false }))
    if (++peer.unanswered !== MAX_UNANSWERED) return
    const forget = (): void => void (this.peers.get(key) === peer && this.peers.delete(key))
    this.sendMarker(to, GRACE_MS, (isOverdue) => {
      if (!isOverdue) return forget()
      peer.isWaiting = true
      // More connections may have been queued behind the first marker.
      this.sendMarker(to, exponentialBackoff(WAIT_MS, peer.timeouts++), (isStillOverdue) => {
        if (!isStillOverdue) return forget()
        peer.isWaiting = false
        peer.unanswered = 0
      })
    })
  }

  /** A marker is overdue if it connects, but the peer does not close it in time. */
  private sendMarker(to: Address, timeoutMs: number, done: (isOverdue: boolean) => void): void {
    this.dial(to, (socket) => {
      if (socket === null) return done(false)
      let isOverdue = false
      socket.on('close', () => done(isOverdue))
      socket.setTimeout(timeoutMs, () => {
        isOverdue = true
        socket.destroy()
      })
      socket.resume().unref().end()
    })
  }
}
