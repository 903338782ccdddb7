import { OffsetHistory } from './offset-history.ts'

/** One measurement of a partition's log. */
export interface LogMeasurement {
  readonly logStart: number
  readonly logEnd: number
  readonly nowMs: number
}

/**
 * The history of a partition's log start and end offsets, shared by all groups that read it. Used to estimate lag in
 * seconds, and the time until retention deletes an offset.
 */
export class LogHistory {
  private readonly starts = new OffsetHistory()
  private readonly ends = new OffsetHistory()
  private logStart = 0
  private measuredMs = Number.NEGATIVE_INFINITY

  /** Adds a measurement, unless it arrives out of order. */
  addMeasurement({ logStart, logEnd, nowMs }: LogMeasurement): void {
    if (nowMs <= this.measuredMs) return
    this.starts.add(logStart, nowMs)
    this.ends.add(logEnd, nowMs)
    this.ends.forgetBelow(logStart)
    this.logStart = logStart
    this.measuredMs = nowMs
  }

  /**
   * Estimates the age in seconds of the first unread record, as of the last measurement. Returns 0 for a reader at the
   * end of the log, and null if the age is unknown.
   */
  lagSeconds(offset: number): number | null {
    const sinceMs = this.ends.interpolateTime(Math.max(offset, this.logStart))
    return sinceMs === null ? null : Math.max(0, this.measuredMs - sinceMs) / 1000
  }

  /** Adds the timestamp of the record at `offset`, which was read from the log. */
  addTimestamp(offset: number, atMs: number): void {
    if (offset >= this.logStart) this.ends.addTimestamp(offset, atMs)
  }

  /**
   * Whether the estimate from `lagSeconds` is so imprecise that the timestamp of the record at `offset` should be read
   * instead. True if the possible error exceeds both `closeMs` and a tenth of the lag.
   */
  needsTimestamp(offset: number, closeMs: number): boolean {
    if (this.ends.isEmpty || offset < this.logStart) return false
    const errorMs = this.ends.errorMs(offset)
    if (errorMs <= closeMs) return false
    const sinceMs = this.ends.interpolateTime(offset)
    return sinceMs === null || errorMs * 10 > this.measuredMs - sinceMs
  }

  /** The last measurement; null before the first. */
  get last(): LogMeasurement | null {
    const logEnd = this.ends.last
    return logEnd === null ? null : { logStart: this.logStart, logEnd, nowMs: this.measuredMs }
  }

  /**
   * Estimates the seconds until retention deletes the record at `offset`, from the rate at which the log start offset
   * advances. Returns 0 if the record is already deleted, Infinity if the log start does not move, and null if the rate
   * is unknown.
   */
  secondsToRetention(offset: number): number | null {
    const rate = this.starts.rate()
    if (this.starts.isEmpty) return null
    if (offset < this.logStart) return 0
    if (rate === null) return null
    return rate === 0 ? Number.POSITIVE_INFINITY : (offset - this.logStart) / rate / 1000
  }
}
