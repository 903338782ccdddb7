import type { SinkConfig } from './sink-config.ts'
import { parseTimezone } from './partitioner.ts'

/** The state that decides when a partition's open objects are rotated. */
export interface Progress {
  readonly records: number
  /** When the first record arrived. */
  readonly begunMs: number
  /** The time of the first record, by `timestamp.extractor`. */
  readonly firstMs: number
  /** With time-based partitioning, the start time of the newest directory's time window. */
  readonly latestDirMs: number
}

/** Decides when open objects are rotated. */
export class Rotation {
  private readonly flushSize: number
  private readonly intervalMs: number
  private readonly scheduleMs: number
  private readonly zoneOffset: (utcMs: number) => number

  constructor(config: SinkConfig) {
    this.flushSize = config['flush.size']
    this.intervalMs = config['rotate.interval.ms']
    this.scheduleMs = config['rotate.schedule.interval.ms']
    this.zoneOffset = parseTimezone(config.timezone)
  }

  isFull({ records }: Progress): boolean {
    return records >= this.flushSize
  }

  /**
   * Whether to rotate the open objects before adding a record with this timestamp and time-based directory. A late
   * record never triggers a rotation. If it did, records that alternate between two hourly directories would each get
   * their own object.
   */
  rotatesBefore({ firstMs, latestDirMs }: Progress, timeMs: number, dirMs: number): boolean {
    return this.intervalMs > 0 && (timeMs - firstMs >= this.intervalMs || dirMs > latestDirMs)
  }

  /**
   * Whether rotation is due by the clock alone. This also handles a clock that is set back, as at the end of daylight
   * saving time.
   */
  isDue({ begunMs }: Progress, nowMs: number): boolean {
    return (
      (this.intervalMs > 0 && Math.abs(nowMs - begunMs) >= 1.1 * this.intervalMs) ||
      (this.scheduleMs > 0 && this.period(nowMs) !== this.period(begunMs))
    )
  }

  /** Returns the scheduled rotation period that contains a time. Periods are counted from local midnight. */
  private period(utcMs: number): number {
    const localMs = utcMs + this.zoneOffset(utcMs)
    const day = Math.floor(localMs / DAY_MS)
    if (this.scheduleMs >= DAY_MS) return Math.floor(localMs / this.scheduleMs)
    return day * Math.ceil(DAY_MS / this.scheduleMs) + Math.floor((localMs - day * DAY_MS) / this.scheduleMs)
  }
}

const DAY_MS = 86_400_000
