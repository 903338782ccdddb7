/** A measurement, and the minute of the run at which it was taken. */
export type Point = readonly [minute: number, value: number]

export interface Trend {
  /**
   * The baseline values in the first and the last quarter of the run. A baseline is the 25th percentile rather than the
   * minimum, so that single dips are ignored.
   */
  readonly first: number
  readonly last: number
  /** The slope per minute. It is the median over all pairs of points (Theil-Sen), so single peaks do not affect it. */
  readonly perMinute: number
  /**
   * The shape of the trend. `settles` means that the baseline rose mostly in the first half of the run, and `steps`
   * that it rose mostly in the second half.
   */
  readonly verdict: 'flat' | 'settles' | 'steps' | 'grows' | 'too short'
}

/** The minimum number of points needed to compute baselines. */
const MIN_POINTS = 12

/**
 * Distinguishes a leak from noise and sawtooth patterns. Only a leak raises the baseline in both halves of the run. A
 * rise below `noise` is ignored.
 */
export function computeTrend(points: readonly Point[], noise: number): Trend {
  const floorOf = (from: number, to: number): number => {
    const part = points.slice(Math.floor(from * points.length), Math.ceil(to * points.length))
    return part.map(([, value]) => value).toSorted((one, other) => one - other)[part.length >> 2] ?? 0
  }
  const [first, middle, last] = [floorOf(0, 1 / 4), floorOf(3 / 8, 5 / 8), floorOf(3 / 4, 1)]
  const found = { first, last, perMinute: medianSlope(points) }
  if (points.length < MIN_POINTS) return { ...found, verdict: 'too short' }
  if (last - first <= noise) return { ...found, verdict: 'flat' }
  const lateShare = (last - middle) / (last - first)
  if (lateShare < 1 / 5) return { ...found, verdict: 'settles' }
  return { ...found, verdict: lateShare > 4 / 5 ? 'steps' : 'grows' }
}

function medianSlope(points: readonly Point[]): number {
  const slopes = points.flatMap(([minute, value], at) =>
    points.slice(0, at).map(([before, was]) => (value - was) / (minute - before)),
  )
  return slopes.toSorted((one, other) => one - other)[slopes.length >> 1] ?? 0
}
