import type { ClientWorld } from '@millrace/client/internal'

/** A new limit takes effect after this time at the latest. */
const MAX_PAUSE_MS = 500

/**
 * Limits the bytes that all mirror partitions of a node read. A response's size is not known in advance, so it counts
 * as a debt that later requests wait out.
 */
export class RateLimiter {
  private readonly clock: ClientWorld
  private readonly bytesPerSecond: () => number
  /** The bytes read beyond the limit. It is negative when there is unused allowance, of at most one second's worth. */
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

  /**
   * Returns null if a partition may read now. Otherwise returns a shared pause, after which the caller must check
   * again.
   */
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

  /** Reduces the debt for the elapsed time, and returns how long until it is paid off. */
  private refill(): number {
    const rate = this.bytesPerSecond()
    const nowMs = this.clock.now()
    const earned = (rate * (nowMs - this.refilledMs)) / 1_000
    this.debtBytes = Number.isFinite(rate) ? Math.max(-rate, this.debtBytes - earned) : 0
    this.refilledMs = nowMs
    return (this.debtBytes / rate) * 1_000
  }
}
