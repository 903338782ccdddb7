import type { ClientTimer, ClientWorld } from '../../world.ts'

const LOOK_MS = 500

/**
 * The time for which a member certainly has its partitions. After it, the group may have given them to others: this process stood still, or it does not reach
 * the coordinator. It uses the wall clock, because others stop while the machine is suspended.
 */
export class Session {
  private readonly world: Pick<ClientWorld, 'wallMs' | 'every'>
  private readonly looking: ClientTimer
  /** When the last request was sent that the coordinator has answered. */
  private confirmedMs = Number.NEGATIVE_INFINITY
  /** Endless before the first answer and after the end, because there is nothing to lose. */
  private lengthMs = Number.POSITIVE_INFINITY
  private current: PromiseWithResolvers<void> | null = null
  private isClosed = false

  /** `closedInDoubt` is called if the signal is aborted while there is doubt, before that resolves. */
  constructor(signal: AbortSignal, world: Pick<ClientWorld, 'wallMs' | 'every'>, closedInDoubt: () => void) {
    this.world = world
    this.looking = world.every(LOOK_MS, () => this.look()).unref()
    const close = (): void => {
      this.looking.cancel()
      if (this.doubtAt(this.look()) !== null) closedInDoubt()
      this.isClosed = true
      this.current?.resolve()
    }
    if (signal.aborted) close()
    else signal.addEventListener('abort', close, { once: true })
  }

  /** Null while the session lasts, otherwise a promise of the time when the coordinator has answered again. */
  doubtAt(wallMs: number): Promise<void> | null {
    if (this.isClosed || (this.current === null && wallMs - this.confirmedMs <= this.lengthMs)) return null
    this.current ??= Promise.withResolvers()
    return this.current.promise
  }

  /** Returns the present time, for `confirmed`. */
  look(): number {
    const nowMs = this.world.wallMs()
    // The clock was set back.
    this.confirmedMs = Math.min(this.confirmedMs, nowMs)
    return nowMs
  }

  /** The coordinator has answered a request of this time, and keeps a silent member for `lengthMs`. */
  confirmed(sentMs: number, lengthMs: number): void {
    this.confirmedMs = Math.max(this.confirmedMs, sentMs)
    this.lengthMs = lengthMs
    if (this.look() - this.confirmedMs > lengthMs) return
    this.current?.resolve()
    this.current = null
  }
}
