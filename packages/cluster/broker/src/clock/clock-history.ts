/** Clocks that differ by no more than this agree. */
export const TOLERANCE_MS = 60_000
const MAX_PERIODS = 16

/** The timestamps that a clock showed while it was behind by `byMs`. */
export interface LatePeriod {
  readonly fromMs: number
  readonly toMs: number
  readonly byMs: number
}

/** The timestamps that clocks showed while they had this offset from the monotonic clock. */
interface Period {
  readonly fromMs: number
  toMs: number
  offsetMs: number
}

export function isWithinTolerance(aMs: number, bMs: number): boolean {
  return Math.abs(aMs - bMs) <= TOLERANCE_MS
}

/** What the clocks of the cluster have shown. A timestamp that any of them showed an hour ago may be only an hour old, whatever its date. */
export class ClockHistory {
  private readonly periods: Period[] = []
  /** From earlier processes, whose monotonic clocks are unrelated to ours. */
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

  /** Forgets periods that would end in the future: they only seemed late beside a clock that was ahead. */
  discardAfter(latestMs: number): void {
    this.restored = this.restored.filter((period) => hasEnded(period, latestMs))
  }

  /** The periods that are late compared with a clock that has this offset. */
  latePeriods(referenceMs: number): readonly LatePeriod[] {
    const own = this.periods.map(({ fromMs, toMs, offsetMs }) => ({ fromMs, toMs, byMs: referenceMs - offsetMs }))
    return [...this.restored, ...own.filter(({ byMs }) => byMs > TOLERANCE_MS)].slice(-MAX_PERIODS)
  }

  /** The latest time at which a clock showed the timestamp, by a reference clock with this offset that now shows `nowMs`. */
  correct(timestampMs: number, referenceMs: number, nowMs: number): number {
    // A timestamp in the past may also come from a correct clock, so only one in the future is ever moved back.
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
