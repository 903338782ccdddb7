import type { ClientTimer, ClientWorld } from '../../world.ts'

/**
 * If a member gets no heartbeat response for this fraction of the session timeout, it gives up its work. This leaves it
 * time to stop before the session expires and other members take over.
 */
const EXPIRY_FRACTION = 0.6
const CHECKS_PER_SESSION = 20
/** The number of heartbeats per session timeout, enough to tolerate a late or lost response. */
const HEARTBEATS = 10
/** The limit of heartbeats in flight. More would add no information. */
const MAX_OPEN = 5

export interface WatchedMember {
  readonly sessionTimeoutMs: number
  /**
   * Sends a heartbeat. Calls `HeartbeatWatch.confirmed` if the response shows that the member is still in the group.
   */
  readonly heartbeat: () => Promise<unknown>
  /** Called when the coordinator has been unresponsive for so long that the member must drop its assignment. */
  readonly expired: () => void
  /** The watch uses the wall clock, because monotonic clocks stop while the machine is suspended. */
  readonly world: Pick<ClientWorld, 'wallMs' | 'every' | 'afterReading'>
}

/**
 * Detects that the coordinator has not responded for too long, even if this machine was suspended. This class sends
 * heartbeats of its own, because the member's requests can be blocked in a rebalance. It does not wait for one
 * heartbeat's response before sending the next, because a response can take seconds on a busy machine.
 */
export class HeartbeatWatch {
  private readonly member: WatchedMember
  private readonly timers: readonly ClientTimer[]
  /**
   * The send time of the last request that the coordinator responded to. Null before the first one, and after the
   * member has given up.
   */
  private confirmedMs: number | null = null
  private open = 0

  constructor(member: WatchedMember) {
    this.member = member
    const { world } = member
    this.timers = [
      world.every(member.sessionTimeoutMs / HEARTBEATS, () => void this.sendHeartbeat()).unref(),
      world.every(member.sessionTimeoutMs / CHECKS_PER_SESSION, () => this.watch()).unref(),
    ]
  }

  /** Returns the current time, to be passed to `confirmed` later. */
  now(): number {
    return this.member.world.wallMs()
  }

  /** Records that the coordinator confirmed this member in response to a request sent at `sentMs`. */
  confirmed(sentMs: number): void {
    this.confirmedMs = Math.max(this.confirmedMs ?? sentMs, sentMs)
  }

  /** Resets the watch after the member has lost its assignment. */
  forget(): void {
    this.confirmedMs = null
  }

  /** Expires the member if it was not confirmed for too long. */
  check(): void {
    if (this.silentMs <= this.member.sessionTimeoutMs * EXPIRY_FRACTION) return
    this.forget()
    this.member.expired()
  }

  /**
   * Expires the member immediately if the whole session timeout has passed, because other members may already own its
   * work. The periodic check is not enough: after a process pause, application code can run before any timer fires.
   */
  checkSession(): void {
    if (this.silentMs >= this.member.sessionTimeoutMs) this.check()
  }

  close(): void {
    for (const timer of this.timers) timer.cancel()
    this.forget()
  }

  private get silentMs(): number {
    if (this.confirmedMs === null) return 0
    const nowMs = this.member.world.wallMs()
    // Clamp the time in case the clock was set back.
    this.confirmedMs = Math.min(this.confirmedMs, nowMs)
    return nowMs - this.confirmedMs
  }

  /**
   * The periodic check for expiry. It normally lets pending I/O run first, because after a busy period a heartbeat
   * response may be waiting in the socket. If the whole session timeout has passed, the member expires at once, because
   * other members may own its work.
   */
  private watch(): void {
    this.checkSession()
    this.member.world.afterReading(() => this.check())
  }

  private async sendHeartbeat(): Promise<void> {
    if (this.open === MAX_OPEN) return
    this.open++
    // An error is treated like a missing response.
    await this.member.heartbeat().catch(() => undefined)
    this.open--
  }
}
