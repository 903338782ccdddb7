/** The largest skew at which two clocks are still considered to agree. */
export const TOLERANCE_MS = 60_000
const MAX_PERIODS = 16

/** A range of timestamps that a clock produced while it was `byMs` behind. */
export interface LatePeriod {
  readonly fromMs: number
  readonly toMs: number
  readonly byMs: number
}

/** A range of wall-clock timestamps. `offsetMs` is the wall-clock time minus the monotonic time during this period. */
interface Period {
  readonly fromMs: number
  toMs: number
  offsetMs: number
}

export function isWithinTolerance(aMs: number, bMs: number): boolean {
  return Math.abs(aMs - bMs) <= TOLERANCE_MS
}

/**
 * Records the times that the cluster's clocks have shown, so that timestamps from a wrong clock can be corrected. Such
 * a timestamp may look years old although it was produced an hour ago.
 */
export class ClockHistory {
  private readonly periods: Period[] = []
  /**
   * The periods loaded from a checkpoint. They cannot be merged into `periods`, whose offsets are relative to the
   * monotonic clock of this process.
   */
  private restored: readonly LatePeriod[] = []

  restore(periods: readonly LatePeriod[]): void {
    this.restored = periods
  }

  record(monotonicMs: number, offsetMs: number): void {
    const { periods } = this
    const shownMs = monotonicMs + offsetMs
    const known = periods.find((period) => isWithinTolerance(period.offsetMs, offsetMs))
    if (known !== undefined) {
      known.toMs = Math.max(known.toMs, shownMs)
      known.offsetMs = offsetMs
      return
    }
    if (periods.length === MAX_PERIODS) periods.sort((a, b) => b.toMs - b.fromMs - (a.toMs - a.fromMs)).pop()
    periods.push({ fromMs: shownMs, toMs: shownMs, offsetMs })
  }

  /**
   * Drops the periods in `restored` whose corrected timestamps would lie in the future, past `latestMs`. These periods
   * are false: the reference clock was ahead, which made a correct clock seem to be behind.
   */
  discardAfter(latestMs: number): void {
    this.restored = this.restored.filter((period) => hasEnded(period, latestMs))
  }

  /** Returns the periods during which a clock was behind the reference clock, whose offset is `referenceMs`. */
  latePeriods(referenceMs: number): readonly LatePeriod[] {
    const own = this.periods.map(({ fromMs, toMs, offsetMs }) => ({ fromMs, toMs, byMs: referenceMs - offsetMs }))
    return [...this.restored, ...own.filter(({ byMs }) => byMs > TOLERANCE_MS)].slice(-MAX_PERIODS)
  }

  /**
   * Corrects a timestamp that may have come from a wrong clock. Returns what the reference clock showed when the
   * timestamp was produced. If several clocks could have produced it, returns the latest of the possible times.
   *
   * `referenceMs` is the reference clock's offset from the monotonic clock, and `nowMs` is its current time.
   */
  correct(timestampMs: number, referenceMs: number, nowMs: number): number {
    // Only a future timestamp may be moved backwards. A past timestamp could have come from a correct clock, so it must
    // not be made older.
    let byMs = timestampMs > nowMs + TOLERANCE_MS ? -Infinity : 0
    for (const period of this.periods)
      if (contains(period, timestampMs)) byMs = Math.max(byMs, referenceMs - period.offsetMs)
    for (const period of this.restored)
      if (contains(period, timestampMs) && hasEnded(period, nowMs)) byMs = Math.max(byMs, period.byMs)
    return byMs === -Infinity || isWithinTolerance(byMs, 0) ? timestampMs : timestampMs + byMs
  }
}

function contains({ fromMs, toMs }: Period | LatePeriod, timestampMs: number): boolean {
  return timestampMs >= Math.max(0, fromMs - TOLERANCE_MS) && timestampMs <= toMs + TOLERANCE_MS
}

function hasEnded({ toMs, byMs }: LatePeriod, nowMs: number): boolean {
  return toMs + byMs <= nowMs + TOLERANCE_MS
}
