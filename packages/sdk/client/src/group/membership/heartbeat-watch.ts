import type { ClientTimer, ClientWorld } from '../../world.ts'

/** The fraction of the session timeout after which an unconfirmed member gives up, so that it has stopped before others take over. */
const EXPIRY_FRACTION = 0.6
const CHECKS_PER_SESSION = 20
/** Enough heartbeats per session that a response may be late or lost. */
const HEARTBEATS = 10
/** The limit of heartbeats in flight. More would add no information. */
const MAX_OPEN = 5

export interface WatchedMember {
  readonly sessionTimeoutMs: number
  /** Sends a heartbeat, and calls `confirmed` when the coordinator knows the member. */
  readonly heartbeat: () => Promise<unknown>
  /** The coordinator has been unresponsive for too long: the member must drop its assignment. */
  readonly expired: () => void
  /** Its wall clock is used, because monotonic clocks stop while the machine is suspended. */
  readonly world: Pick<ClientWorld, 'wallMs' | 'every' | 'afterReading'>
}

/**
 * Detects that the coordinator has not responded for too long, even if this machine was suspended. Its heartbeats do not wait for each other, nor for the member,
 * whose own requests may wait for other members: on a busy machine a response can take seconds.
 */
export class HeartbeatWatch {
  private readonly member: WatchedMember
  private readonly timers: readonly ClientTimer[]
  /** The send time of the last request that the coordinator responded to. Null before the first one, and after the member has given up. */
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

  /** Returns the current time, for `confirmed`. */
  now(): number {
    return this.member.world.wallMs()
  }

  /** The coordinator has confirmed this member in response to a request sent at this time. */
  confirmed(sentMs: number): void {
    this.confirmedMs = Math.max(this.confirmedMs ?? sentMs, sentMs)
  }

  /** The member has lost its parts, and starts over. */
  forget(): void {
    this.confirmedMs = null
  }

  /** Expires the member if it was not confirmed for too long. */
  check(): void {
    if (this.silentMs <= this.member.sessionTimeoutMs * EXPIRY_FRACTION) return
    this.forget()
    this.member.expired()
  }

  /** Expires the member if others may already own its work. After a process pause, other code runs before the watch's timers. */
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
    // The clock was set back.
    this.confirmedMs = Math.min(this.confirmedMs, nowMs)
    return nowMs - this.confirmedMs
  }

  /** After a busy period timers fire first, so pending input is read before the member gives up. Any later, others may own its work. */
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
