import type { ClientTimer, ClientWorld } from '../../world.ts'

/** The part of the session after which a silent member gives up, so that it has ended when others begin. */
const PATIENCE = 0.6
const LOOKS = 20
/** So many in a session that an answer may come late, or not at all. */
const HEARTBEATS = 10
/** Heartbeats without an answer. More of them would tell nothing new. */
const MAX_OPEN = 5

export interface WatchedMember {
  readonly sessionTimeoutMs: number
  /** Sends a heartbeat, and calls `confirmed` when the coordinator knows the member. */
  readonly heartbeat: () => Promise<unknown>
  /** The coordinator has been silent for too long: the member has to give up what it has. */
  readonly expired: () => void
  /** Its wall clock is used, because others stop while the machine is suspended. */
  readonly world: Pick<ClientWorld, 'wallMs' | 'every' | 'afterReading'>
}

/**
 * Notices that the coordinator has not answered for long, also when this machine was suspended. Its heartbeats do not wait for each other, nor for the member,
 * whose own requests may wait for other members: on a busy machine an answer can take seconds.
 */
export class HeartbeatWatch {
  private readonly member: WatchedMember
  private readonly timers: readonly ClientTimer[]
  /** When the last request was sent that the coordinator has answered. Null before the first one, and when the member has given up. */
  private confirmedMs: number | null = null
  private open = 0

  constructor(member: WatchedMember) {
    this.member = member
    const { world } = member
    this.timers = [
      world.every(member.sessionTimeoutMs / HEARTBEATS, () => void this.ask()).unref(),
      world.every(member.sessionTimeoutMs / LOOKS, () => this.watch()).unref(),
    ]
  }

  /** Returns the present time, for `confirmed`. */
  look(): number {
    return this.member.world.wallMs()
  }

  /** The coordinator knows this member, as it answered to a request of this time. */
  confirmed(sentMs: number): void {
    this.confirmedMs = Math.max(this.confirmedMs ?? sentMs, sentMs)
  }

  /** The member has lost its parts, and begins anew. */
  forget(): void {
    this.confirmedMs = null
  }

  /** Ends the member if it was not confirmed for too long. */
  check(): void {
    if (this.silentMs <= this.member.sessionTimeoutMs * PATIENCE) return
    this.forget()
    this.member.expired()
  }

  /** Ends the member if others may have its work already. After a standstill other code runs before the timers of the watch. */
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

  /** After a busy stretch the timers come first, so what has arrived meanwhile is read before the member gives up. Later than that others may have its work. */
  private watch(): void {
    this.checkSession()
    this.member.world.afterReading(() => this.check())
  }

  private async ask(): Promise<void> {
    if (this.open === MAX_OPEN) return
    this.open++
    // An error tells as little as no answer.
    await this.member.heartbeat().catch(() => undefined)
    this.open--
  }
}
