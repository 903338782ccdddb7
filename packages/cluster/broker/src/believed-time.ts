import type { Clock } from '@millrace/base'

/** The wall clock may gain so much between two calls. */
const TOLERANCE_MS = 60_000
/** A wall clock that jumped ahead is believed when it is still ahead after this time. */
const DOUBT_US = 3_600_000_000

/** A time in which the wall clock was late, as that clock showed it. */
interface LatePeriod {
  readonly fromMs: number
  readonly toMs: number
  readonly byMs: number
}

/**
 * The time that decides whether records are old enough to be removed. It follows the wall clock. When the wall clock jumps ahead, this
 * time goes on as before for an hour, so that a clock that is wrong for a while removes nothing. If the wall clock is still ahead then, it counts as right
 * now and as late before the jump. So the times that this broker gave to records before the jump are too early, and `rightMs` corrects them.
 */
export class BelievedTime {
  private readonly clock: Clock
  private lastUs: number
  private lastMs: number
  /** When the wall clock jumped ahead; null if it did not. */
  private jumpedUs: number | null = null
  /** The end of the time before that jump. */
  private jumpedMs = 0
  /** Since when the wall clock runs evenly. */
  private evenSinceMs: number
  private readonly late: LatePeriod[] = []

  constructor(clock: Clock) {
    this.clock = clock
    this.lastUs = clock.monotonicUs()
    this.lastMs = clock.wallMs()
    this.evenSinceMs = this.lastMs
  }

  /** Milliseconds since 1970. */
  nowMs(): number {
    const us = this.clock.monotonicUs()
    const wallMs = this.clock.wallMs()
    const expectedMs = this.lastMs + (us - this.lastUs) / 1000
    const isAhead = wallMs > expectedMs + TOLERANCE_MS
    if (isAhead && this.jumpedUs === null) {
      this.jumpedUs = us
      this.jumpedMs = expectedMs
    }
    const believed = this.jumpedUs === null || !isAhead || us - this.jumpedUs >= DOUBT_US
    if (believed) this.jumpedUs = null
    if (believed && Math.abs(wallMs - expectedMs) > TOLERANCE_MS) this.corrected(wallMs, wallMs - expectedMs)
    this.lastUs = us
    this.lastMs = believed ? wallMs : expectedMs
    return Math.floor(this.lastMs)
  }

  /** The right time for one that the wall clock showed. */
  readonly rightMs = (shownMs: number): number => {
    const period = this.late.find(({ fromMs, toMs }) => shownMs >= fromMs && shownMs <= toMs)
    return period === undefined ? shownMs : shownMs + period.byMs
  }

  private corrected(wallMs: number, byMs: number): void {
    if (byMs > 0) this.late.push({ fromMs: this.evenSinceMs, toMs: this.jumpedMs, byMs })
    // A clock that is set back was ahead since its last jump, and not late before that.
    else if (-byMs > (this.late.at(-1)?.byMs ?? Infinity) / 2) this.late.pop()
    this.evenSinceMs = wallMs
  }
}
