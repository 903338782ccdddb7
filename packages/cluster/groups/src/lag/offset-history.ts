const MAX_POINTS = 60

interface Point {
  readonly offset: number
  readonly atMs: number
}

/**
 * A log's end (or start) offset over time, as a non-decreasing series of points. When the series grows too long, the
 * least useful point is dropped. Old points need less precision, so recent history stays denser.
 */
export class OffsetHistory {
  private readonly points: Point[] = []

  get isEmpty(): boolean {
    return this.points.length === 0
  }

  /** The offset of the last measurement; null before the first. */
  get last(): number | null {
    return this.points.at(-1)?.offset ?? null
  }

  /**
   * Adds the newest measurement. If the offset has gone down because the log was truncated, the points with a higher
   * offset are removed first.
   */
  add(offset: number, atMs: number): void {
    while ((this.points.at(-1)?.offset ?? 0) > offset) this.points.pop()
    const { points } = this
    const last = points.at(-1)
    // While the offset is unchanged, keep only the first and the latest point.
    if (last?.offset === offset && points.at(-2)?.offset === offset) points.pop()
    points.push({ offset, atMs })
    if (points.length > MAX_POINTS) points.splice(this.leastSignificant(atMs), 1)
  }

  /** Drops the history before `offset`. The last point at or below `offset` is kept for interpolation. */
  forgetBelow(offset: number): void {
    let before = 0
    while (before + 1 < this.points.length && (this.points[before + 1] as Point).offset <= offset) before++
    if (before > 0) this.points.splice(0, before)
  }

  /**
   * Adds a point from a record's timestamp. The timestamp is clamped between the neighboring measurements to keep the
   * series non-decreasing. Offsets above the last measurement are ignored.
   */
  addTimestamp(offset: number, atMs: number): void {
    const { points } = this
    const above = points.findIndex((point) => point.offset > offset)
    if (above === -1) return
    const after = points[above] as Point
    const before = points[above - 1]
    const between = Math.max(Math.min(atMs, after.atMs), before?.atMs ?? Number.NEGATIVE_INFINITY)
    if (before?.offset === offset && before.atMs === between) return
    points.splice(above, 0, { offset, atMs: between })
    if (points.length > MAX_POINTS) points.splice(this.leastSignificant((points.at(-1) as Point).atMs), 1)
  }

  /**
   * Returns the maximum error of `interpolateTime`, which is the time between the two measurements on either side of
   * `offset`. Returns Infinity for an offset below the first measurement.
   */
  errorMs(offset: number): number {
    const { points } = this
    const above = points.findIndex((point) => point.offset > offset)
    if (above === -1) return 0
    const before = points[above - 1]
    if (before === undefined) return Number.POSITIVE_INFINITY
    return before.offset === offset ? 0 : (points[above] as Point).atMs - before.atMs
  }

  private leastSignificant(nowMs: number): number {
    let best = 1
    let min = Number.POSITIVE_INFINITY
    for (let at = 1; at < this.points.length - 1; at++) {
      const gapMs = this.atMs(at + 1) - this.atMs(at - 1)
      const missed = gapMs / (nowMs - this.atMs(at))
      if (missed >= min) continue
      best = at
      min = missed
    }
    return best
  }

  private atMs(at: number): number {
    return (this.points[at] as Point).atMs
  }

  /**
   * Estimates when the log reached `offset` by interpolating between points, or returns null if unknown. Below the
   * first point, it extrapolates at the average rate. At or above the last point, it returns the time of the last
   * measurement.
   */
  interpolateTime(offset: number): number | null {
    const { points } = this
    const last = points.at(-1)
    if (last === undefined) return null
    if (offset >= last.offset) return last.atMs
    const first = points[0] as Point
    if (offset < first.offset) return between(first, last, offset)
    const above = points.findIndex((point) => point.offset > offset)
    return between(points[above - 1] as Point, points[above] as Point, offset)
  }

  /** Offsets per millisecond over the whole history; null when there is only one measurement. */
  rate(): number | null {
    const first = this.points[0]
    const last = this.points.at(-1)
    if (first === undefined || last === undefined || last.atMs === first.atMs) return null
    return (last.offset - first.offset) / (last.atMs - first.atMs)
  }
}

function between(a: Point, b: Point, offset: number): number | null {
  if (b.offset === a.offset) return null
  return a.atMs + ((offset - a.offset) * (b.atMs - a.atMs)) / (b.offset - a.offset)
}
