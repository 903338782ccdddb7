import type { Clock } from '@millrace/base'

const INTERVAL_US = { first: 250_000, max: 600_000_000 }
/** The interval doubles each time the aborted transactions exceed their budget by another such share. */
const DOUBLING_SHARE = 1 / 32
const MAX_PRODUCERS = 10_000

/**
 * Enforces a minimum interval between a producer's aborts while aborted transactions exceed their budget. It grows with
 * the excess, until retention removes them as fast as they are added. A producer that aborts rarely never waits.
 */
export class AbortPauses {
  private readonly clock: Clock
  private readonly usedShare: () => number
  /** When each producer may write again after its last abort. */
  private readonly resumesUs = new Map<number, number>()

  constructor(clock: Clock, usedShare: () => number) {
    this.clock = clock
    this.usedShare = usedShare
  }

  aborted(producerId: number): void {
    const { resumesUs } = this
    const excess = this.usedShare() - 1
    // A refusal makes the producer abort what it has written so far, which must not extend its pause.
    if (excess <= 0 || this.isPaused(producerId)) return
    if (resumesUs.size >= MAX_PRODUCERS) resumesUs.clear()
    const intervalUs = Math.min(INTERVAL_US.max, INTERVAL_US.first * 2 ** Math.floor(excess / DOUBLING_SHARE))
    resumesUs.set(producerId, Math.max(this.clock.monotonicUs(), (resumesUs.get(producerId) ?? -Infinity) + intervalUs))
  }

  isPaused(producerId: number): boolean {
    const resumeUs = this.resumesUs.get(producerId)
    return resumeUs !== undefined && resumeUs > this.clock.monotonicUs() && this.usedShare() > 1
  }
}
