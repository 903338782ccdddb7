import type { VoterId } from '@millrace/base'

/**
 * What a leader knows of one peer's log.
 *
 *   probe      `next` is a guess: one append at a time until the peer confirms it
 *   replicate  `next` is confirmed: several appends are sent without waiting, so `next` is ahead of `match`
 *   snapshot   the entries that the peer needs were removed: every heartbeat offers the snapshot
 */
export class Progress {
  readonly peer: VoterId
  /** The highest index that the peer has confirmed, on this connection, as matching and on disk. */
  match = 0
  next: number
  state: 'probe' | 'replicate' | 'snapshot' = 'probe'
  /** The number of ticks since the peer's last response. */
  silentTicks = 0
  /** Whether the peer had the whole log as of the last heartbeat. */
  caughtUp = false
  ackedRound = 0
  /** Whether the peer has lost durable state. If so, it counts toward neither commits nor quorums. */
  hasLostState = false
  /** Whether the peer reports that its disk has stalled. */
  stalled = false
  /** The last commit index sent to the peer. */
  sentCommit = 0
  heartbeatDue = true
  /** Whether a probe is in flight. No further probe is sent until the peer responds or the next heartbeat is due. */
  probed = false
  /** The id of the store read in progress for this peer, or 0 if there is none. */
  reading = 0
  /** The last index of each append in flight, in order. */
  inflight: number[] = []

  constructor(peer: VoterId, next: number) {
    this.peer = peer
    this.next = next
  }

  /** The index up to which this peer counts toward a commit. */
  get effectiveMatch(): number {
    return this.hasLostState ? 0 : this.match
  }

  /**
   * Resets the progress after a broken connection. Messages in flight are lost, and a restarted peer may have lost
   * entries.
   */
  reconnect(): void {
    const next = this.match + 1
    this.match = 0
    if (this.state === 'snapshot') return
    this.becomeProbe(next)
  }

  becomeProbe(next: number): void {
    this.state = 'probe'
    this.next = Math.max(next, this.match + 1)
    this.#clearInFlight()
  }

  becomeSnapshot(): void {
    this.state = 'snapshot'
    this.heartbeatDue = true
    this.#clearInFlight()
  }

  /** Records that the peer's log matches up to `index` and is on disk. */
  confirm(index: number): void {
    this.match = Math.max(this.match, index)
    this.next = Math.max(this.next, this.match + 1)
    while (this.inflight.length > 0 && (this.inflight[0] as number) <= index) this.inflight.shift()
    this.probed = false
    if (this.state !== 'replicate' && index >= this.match) {
      this.#clearInFlight()
      this.state = 'replicate'
      this.next = this.match + 1
    }
  }

  sent(lastIndex: number): void {
    if (this.state === 'probe') this.probed = true
    else {
      this.inflight.push(lastIndex)
      this.next = lastIndex + 1
    }
  }

  #clearInFlight(): void {
    this.probed = false
    this.reading = 0
    this.inflight = []
  }
}
