import type { Clock } from '@millrace/base'

const INTERVAL_US = { first: 250_000, max: 600_000_000 }
/** The interval doubles each time the aborted transactions exceed their budget by another such share. */
const DOUBLING_SHARE = 1 / 32
/** Above this multiple of the budget, a pause lasts until there is room again. */
const STOP_FACTOR = 2
/** At this multiple, no transaction may begin, because new producers and rare aborts escape the pauses. */
const CAP_FACTOR = 3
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
    const nowUs = this.clock.monotonicUs()
    const resumeUs = Math.min(nowUs, resumesUs.get(producerId) ?? -Infinity) + intervalUs
    resumesUs.set(producerId, resumeUs > nowUs && this.usedShare() > STOP_FACTOR ? Infinity : Math.max(nowUs, resumeUs))
  }

  get isAtCap(): boolean {
    return this.usedShare() >= CAP_FACTOR
  }

  isPaused(producerId: number): boolean {
    const resumeUs = this.resumesUs.get(producerId)
    if (resumeUs === Infinity) return this.usedShare() > STOP_FACTOR
    return resumeUs !== undefined && resumeUs > this.clock.monotonicUs() && this.usedShare() > 1
  }
}
