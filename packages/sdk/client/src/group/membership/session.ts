import type { ClientTimer, ClientWorld } from '../../world.ts'

const CHECK_INTERVAL_MS = 500

/**
 * Tracks how long a member can be certain that it owns its partitions. If the process is paused or cannot reach the
 * coordinator for a whole session timeout, the group may have reassigned them. Time is measured on the wall clock,
 * because monotonic clocks stop while the machine is suspended.
 *
 * The timeout counts from when a heartbeat was sent, not from when its response was read. This example, with a session
 * timeout of 45 s, shows why:
 *
 * 1. The member sends a heartbeat, and its process is paused for 60 s. The successful response waits in the socket.
 * 2. The coordinator removes the member, and another member takes over its partitions.
 * 3. The process resumes and reads the response. If that renewed the session, both members would handle the same
 *    records.
 */
export class Session {
  private readonly world: Pick<ClientWorld, 'wallMs' | 'every'>
  private readonly checkTimer: ClientTimer
  /** The send time of the last request that the coordinator responded to. */
  private confirmedMs = Number.NEGATIVE_INFINITY
  /**
   * The session timeout. It is infinite before the first response and after the session has ended, when the member has
   * no partitions to lose.
   */
  private lengthMs = Number.POSITIVE_INFINITY
  private current: PromiseWithResolvers<void> | null = null
  private isClosed = false

  /**
   * If the signal is aborted while the session may have expired, `onClosedUnconfirmed` is called. That call happens
   * before the promise from `awaitConfirmation` resolves.
   */
  constructor(signal: AbortSignal, world: Pick<ClientWorld, 'wallMs' | 'every'>, onClosedUnconfirmed: () => void) {
    this.world = world
    this.checkTimer = world.every(CHECK_INTERVAL_MS, () => this.now()).unref()
    const close = (): void => {
      this.checkTimer.cancel()
      if (this.awaitConfirmation(this.now()) !== null) onClosedUnconfirmed()
      this.isClosed = true
      this.current?.resolve()
    }
    if (signal.aborted) close()
    else signal.addEventListener('abort', close, { once: true })
  }

  /**
   * Returns null if the session is known to be valid. Otherwise returns a promise that resolves when the coordinator
   * has responded.
   */
  awaitConfirmation(wallMs: number): Promise<void> | null {
    if (this.isClosed || (this.current === null && wallMs - this.confirmedMs <= this.lengthMs)) return null
    this.current ??= Promise.withResolvers()
    return this.current.promise
  }

  /** Returns the current time, to be passed to `confirmed` later. */
  now(): number {
    const nowMs = this.world.wallMs()
    // Clamp the time in case the clock was set back.
    this.confirmedMs = Math.min(this.confirmedMs, nowMs)
    return nowMs
  }

  /** Records the coordinator's response to a request sent at `sentMs`. `lengthMs` is the session timeout. */
  confirmed(sentMs: number, lengthMs: number): void {
    this.confirmedMs = Math.max(this.confirmedMs, sentMs)
    this.lengthMs = lengthMs
    if (this.now() - this.confirmedMs > lengthMs) return
    this.current?.resolve()
    this.current = null
  }
}
