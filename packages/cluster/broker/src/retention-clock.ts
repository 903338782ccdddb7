import type { Clock } from '@millrace/base'

/** If the wall clock gains more than this between two calls, it has jumped. */
const TOLERANCE_MS = 60_000
/** A wall clock that jumped forward is trusted if it is still ahead after this time. */
const TRUST_DELAY_US = 3_600_000_000

/** A period in which the wall clock was behind, in that clock's timestamps. */
interface LatePeriod {
  readonly fromMs: number
  readonly toMs: number
  readonly byMs: number
}

/**
 * The clock for retention and compaction. It follows the wall clock, but ignores a forward jump for an hour, so that a temporarily wrong clock
 * deletes nothing. If the wall clock is still ahead then, it is assumed to be correct now and to have been behind before the jump. The
 * timestamps that this broker assigned before the jump are then too early, and `correctTimestamp` corrects them.
 */
export class RetentionClock {
  private readonly clock: Clock
  private readonly startUs: number
  private lastUs: number
  private lastMs: number
  /** When the wall clock jumped forward; null if it did not. */
  private jumpedUs: number | null = null
  /** The last timestamp before that jump. */
  private jumpedMs = 0
  /** Since when the wall clock has run without a jump. */
  private evenSinceMs: number
  private readonly late: LatePeriod[] = []

  constructor(clock: Clock) {
    this.clock = clock
    this.startUs = clock.monotonicUs()
    this.lastUs = this.startUs
    this.lastMs = clock.wallMs()
    this.evenSinceMs = this.lastMs
  }

  /** Whether a jump just before startup, which this clock cannot see, would still be ignored. */
  get isNew(): boolean {
    return this.clock.monotonicUs() - this.startUs < TRUST_DELAY_US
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
    const isTrusted = this.jumpedUs === null || !isAhead || us - this.jumpedUs >= TRUST_DELAY_US
    if (isTrusted) this.jumpedUs = null
    if (isTrusted && Math.abs(wallMs - expectedMs) > TOLERANCE_MS) this.corrected(wallMs, wallMs - expectedMs)
    this.lastUs = us
    this.lastMs = isTrusted ? wallMs : expectedMs
    return Math.floor(this.lastMs)
  }

  /** Corrects a timestamp that was read from the wall clock. */
  readonly correctTimestamp = (timestampMs: number): number => {
    const period = this.late.find(({ fromMs, toMs }) => timestampMs >= fromMs && timestampMs <= toMs)
    return period === undefined ? timestampMs : timestampMs + period.byMs
  }

  private corrected(wallMs: number, byMs: number): void {
    if (byMs > 0) this.late.push({ fromMs: this.evenSinceMs, toMs: this.jumpedMs, byMs })
    // A clock that is set back was ahead since its last jump, and not behind before that.
    else if (-byMs > (this.late.at(-1)?.byMs ?? Infinity) / 2) this.late.pop()
    this.evenSinceMs = wallMs
  }
}
