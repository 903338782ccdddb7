export const DAY_MS = 86_400_000
/** Limits the cache of day boundaries. Windows need only a few days at a time. */
const MAX_DAYS = 1000

/**
 * The calendar days of a time zone, numbered from 1970-01-01. A day has 23 or 25 hours when daylight saving time
 * changes. Each day starts `beginMs` after local midnight.
 */
export class LocalDays {
  private readonly format: Intl.DateTimeFormat
  private readonly beginMs: number
  private readonly starts = new Map<number, number>()
  private last = 0

  /** Throws a `RangeError` if there is no such zone. */
  constructor(zone: string, beginMs = 0) {
    this.format = new Intl.DateTimeFormat('en-US', { timeZone: zone, timeZoneName: 'longOffset' })
    this.beginMs = beginMs
  }

  /** The local time, as if it were UTC. */
  clockAt(time: number): number {
    return time + this.offsetAt(time)
  }

  /** Returns the number of the day that contains this time. */
  of(time: number): number {
    if (this.start(this.last) <= time && time < this.start(this.last + 1)) return this.last
    let day = Math.floor((this.clockAt(time) - this.beginMs) / DAY_MS)
    while (this.start(day) > time) day--
    while (this.start(day + 1) <= time) day++
    return (this.last = day)
  }

  start(day: number): number {
    const known = this.starts.get(day)
    if (known !== undefined) return known
    if (this.starts.size >= MAX_DAYS) this.starts.clear()
    const start = this.firstTime(day * DAY_MS + this.beginMs)
    this.starts.set(day, start)
    return start
  }

  /**
   * Converts the local time `clock` to UTC. If a clock change repeats that local time, returns its first occurrence. If
   * a clock change skips it, returns the moment of the change.
   */
  private firstTime(clock: number): number {
    const [before, after] = [this.offsetAt(clock - DAY_MS), this.offsetAt(clock + DAY_MS)]
    if (before === after) return clock - before
    let [low, high] = [clock - Math.max(before, after), clock - Math.min(before, after)]
    for (const time of [low, high]) if (this.clockAt(time) === clock) return time
    while (high - low > 1) {
      const middle = Math.floor((low + high) / 2)
      if (this.offsetAt(middle) === after) high = middle
      else low = middle
    }
    return high
  }

  private offsetAt(time: number): number {
    const [, sign, hours = 0, minutes = 0, seconds = 0] =
      /GMT([+-])(\d\d):(\d\d)(?::(\d\d))?$/.exec(this.format.format(time)) ?? []
    return (sign === '-' ? -1000 : 1000) * (3600 * Number(hours) + 60 * Number(minutes) + Number(seconds))
  }
}
