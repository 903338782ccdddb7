import type { ClientWorld } from '@millrace/client/internal'

/** A new limit takes effect after this time at the latest. */
const MAX_PAUSE_MS = 500

/**
 * Limits the combined rate at which a node's mirror partitions read from the source. A response's size is not known in
 * advance, so it is charged afterwards as a debt. Later requests wait until the debt is paid off.
 */
export class RateLimiter {
  private readonly clock: ClientWorld
  private readonly bytesPerSecond: () => number
  /**
   * The number of bytes read in excess of the rate limit. A negative value is unused allowance, which is capped at one
   * second of traffic.
   */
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
   * Returns null if a partition may read now. Otherwise returns a promise for the end of the current pause. The caller
   * must await it, and then call `wait` again.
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

  /**
   * Reduces `debtBytes` by the bytes that the rate limit has allowed since the last call. Returns the milliseconds
   * until the debt reaches zero.
   */
  private refill(): number {
    const rate = this.bytesPerSecond()
    const nowMs = this.clock.now()
    const earned = (rate * (nowMs - this.refilledMs)) / 1_000
    this.debtBytes = Number.isFinite(rate) ? Math.max(-rate, this.debtBytes - earned) : 0
    this.refilledMs = nowMs
    return (this.debtBytes / rate) * 1_000
  }
}
