const DAY_MS = 86_400_000
const OFFSET = /GMT([+-])(\d\d):(\d\d)(?::(\d\d))?$/

/**
 * Converts between times and the readings of a zone's clocks. A reading is a number too: the local time, as if it were
 * UTC. It uses `Intl`, because not all supported runtimes have `Temporal`.
 */
export class TimeZone {
  private readonly format: Intl.DateTimeFormat

  /** Throws a `RangeError` if there is no such zone. */
  constructor(name: string) {
    this.format = new Intl.DateTimeFormat('en-US', { timeZone: name, timeZoneName: 'longOffset' })
  }

  clockAt(time: number): number {
    return time + this.offsetAt(time)
  }

  /** Returns when the clocks first show a reading, or when they skip it. */
  firstTime(clock: number): number {
    const [before, after] = [this.offsetAt(clock - DAY_MS), this.offsetAt(clock + DAY_MS)]
    if (before === after) return clock - before
    let [low, high] = [clock - Math.max(before, after), clock - Math.min(before, after)]
    for (const time of [low, high]) if (this.clockAt(time) === clock) return time
    while (high - low > 1) {
      const middle = low + Math.floor((high - low) / 2)
      if (this.offsetAt(middle) === after) high = middle
      else low = middle
    }
    return high
  }

  private offsetAt(time: number): number {
    const [, sign, hours = 0, minutes = 0, seconds = 0] = OFFSET.exec(this.format.format(time)) ?? []
    return (sign === '-' ? -1000 : 1000) * (3600 * Number(hours) + 60 * Number(minutes) + Number(seconds))
  }
}
