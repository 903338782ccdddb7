import { exponentialBackoff, type Random } from '@millrace/base'

const DELAY_US = { first: 50_000, max: 1_000_000 }

/**
 * Delays between connection attempts: they double from 50 ms to 1 s. Each is shortened at random by up to a quarter, so
 * that nodes don't reconnect all at once.
 */
export class Backoff {
  private readonly random: Random
  private failures = 0

  constructor(random: Random) {
    this.random = random
  }

  /** The delay before the next attempt, in microseconds. */
  nextUs(): number {
    const delay = exponentialBackoff(DELAY_US, this.failures++)
    return delay - this.random.below(Math.floor(delay / 4))
  }

  /** Resets the delay. Call it after a successful attempt. */
  reset(): void {
    this.failures = 0
  }
}
