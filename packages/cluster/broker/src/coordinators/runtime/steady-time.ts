import type { Clock } from '@millrace/base'

/** The maximum slew: the fraction by which the steady clock may run faster or slower than the monotonic clock. */
const SLEW = 0.1

/**
 * The clock for session timeouts. It follows the monotonic clock and approaches the wall clock slowly, so a jump of the
 * wall clock never expires a session. It never goes back.
 */
export class SteadyTime {
  private readonly clock: Clock
  private lastUs: number
  private valueMs: number

  constructor(clock: Clock) {
    this.clock = clock
    this.lastUs = clock.monotonicUs()
    this.valueMs = clock.wallMs()
  }

  /** Milliseconds since 1970, as an integer. */
  nowMs(): number {
    const us = this.clock.monotonicUs()
    const elapsedMs = Math.max(0, us - this.lastUs) / 1000
    this.lastUs = us
    const behindMs = this.clock.wallMs() - (this.valueMs + elapsedMs)
    const slewMs = Math.min(Math.max(behindMs, -SLEW * elapsedMs), SLEW * elapsedMs)
    this.valueMs += elapsedMs + slewMs
    return Math.floor(this.valueMs)
  }
}
