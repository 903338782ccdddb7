import type { Clock } from './world.ts'

/**
 * A token bucket that may be overdrawn, as in Kafka (KIP-599). A caller waits until the balance is no longer negative,
 * and then takes any amount. An amount above the capacity thus passes too, and one that is known only afterwards can
 * still be charged. The bucket starts full.
 */
export class TokenBucket {
  /** The tokens that are added per second. A new rate applies from the last use, and also pays off an existing debt. */
  rate = Number.POSITIVE_INFINITY
  private readonly clock: Pick<Clock, 'monotonicUs'>
  private readonly burstSeconds: number
  private tokens = Number.POSITIVE_INFINITY
  private refilledUs = 0

  /** The capacity is `burstSeconds` times the rate. With 0, idle time earns nothing. */
  constructor(clock: Pick<Clock, 'monotonicUs'>, burstSeconds = 1) {
    this.clock = clock
    this.burstSeconds = burstSeconds
  }

  /** Takes tokens, even if the balance becomes negative. A negative amount is a refund. */
  take(amount: number): void {
    this.refill()
    this.tokens -= amount
  }

  /**
   * Returns the time until the balance is no longer negative. A caller that has to notice a new rate passes `maxUs`,
   * and asks again after that time.
   */
  waitUs(maxUs = Number.POSITIVE_INFINITY): number {
    if (this.rate === 0) return maxUs
    this.refill()
    return this.tokens >= 0 ? 0 : Math.min(maxUs, Math.ceil((-this.tokens / this.rate) * 1e6))
  }

  private refill(): void {
    const { rate } = this
    const nowUs = this.clock.monotonicUs()
    const earned = (rate * (nowUs - this.refilledUs)) / 1e6
    this.tokens = Number.isFinite(rate) ? Math.min(this.burstSeconds * rate, this.tokens + earned) : rate
    this.refilledUs = nowUs
  }
}
