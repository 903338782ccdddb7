import { TokenBucket } from '@millrace/base'
import type { ClientWorld } from '@millrace/client/internal'

/** A new limit takes effect after this time at the latest. */
const MAX_PAUSE_US = 500_000

/**
 * Limits the combined rate at which a node's mirror partitions read from the source. A response's size is not known in
 * advance, so it is charged afterwards as a debt. Later requests wait until the debt is paid off.
 */
export class RateLimiter {
  private readonly clock: ClientWorld
  private readonly bytesPerSecond: () => number
  private readonly bucket: TokenBucket
  private pause: Promise<void> | null = null

  constructor(clock: ClientWorld, bytesPerSecond: () => number) {
    this.clock = clock
    this.bytesPerSecond = bytesPerSecond
    this.bucket = new TokenBucket({ monotonicUs: () => clock.now() * 1000 })
  }

  count(bytes: number): void {
    this.bucket.take(bytes)
  }

  /**
   * Returns null if a partition may read now. Otherwise returns a promise for the end of the current pause. The caller
   * must await it, and then call `wait` again.
   */
  wait(): Promise<void> | null {
    if (this.pause !== null) return this.pause
    this.bucket.rate = this.bytesPerSecond()
    const waitUs = this.bucket.waitUs(MAX_PAUSE_US)
    if (waitUs === 0) return null
    this.pause = new Promise((resolve) => {
      const over = (): void => {
        this.pause = null
        resolve()
      }
      this.clock.after(Math.ceil(waitUs / 1000), over).unref()
    })
    return this.pause
  }
}
