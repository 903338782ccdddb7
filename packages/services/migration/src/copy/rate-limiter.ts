import type { ClientWorld } from '@millrace/client/internal'

/** A new limit takes effect after this time at the latest. */
const MAX_PAUSE_MS = 500

/** Throttles the bytes that all copies of a node read. The size of a response is not known in advance, so later requests wait until it is paid off. */
export class RateLimiter {
  private readonly clock: ClientWorld
  private readonly bytesPerSecond: () => number
  /** Negative while the copies have read less than they may, down to the bytes of one second. */
  private debtBytes = 0
  private refilledMs: number
  private pause: Promise<void> | null = null

  constructor(clock: ClientWorld, bytesPerSecond: () => number) {
    this.clock = clock
    this.bytesPerSecond = bytesPerSecond
    this.refilledMs = clock.now()
  }

  count(bytes: number): void {
    this.refill()
    this.debtBytes += bytes
  }

  /** Null if a copy may read now. Otherwise it asks again after this pause, which all copies share. */
  wait(): Promise<void> | null {
    if (this.pause !== null) return this.pause
    const ms = this.refill()
    if (ms <= 0) return null
    this.pause = new Promise((resolve) => {
      const over = (): void => {
        this.pause = null
        resolve()
      }
      this.clock.after(Math.min(Math.ceil(ms), MAX_PAUSE_MS), over).unref()
    })
    return this.pause
  }

  /** Returns the time until nothing is owed. */
  private refill(): number {
    const rate = this.bytesPerSecond()
    const nowMs = this.clock.now()
    const earned = (rate * (nowMs - this.refilledMs)) / 1_000
    this.debtBytes = Number.isFinite(rate) ? Math.max(-rate, this.debtBytes - earned) : 0
    this.refilledMs = nowMs
    return (this.debtBytes / rate) * 1_000
  }
}
