/** The end offset of a partition at a time: all records before this offset are older. */
export interface OffsetSample {
  readonly offset: number
  readonly timeMs: number
}

const MAX_SAMPLES = 60

/**
 * Samples a partition's end offset over time to estimate the age of a group's first unread record, as
 * kafka-lag-exporter does. Kafka has no index from offset to time, so an exact age would require fetching the record.
 */
export class OffsetHistory {
  /**
   * The sampled end offsets and their times, both in ascending order. An idle period is stored as two samples with the
   * same offset: one at the start of the period and one at the end.
   */
  private offsets: number[] = []
  private times: number[] = []
  private readonly everyMs: number
  /** Whether `addOlder` was called. */
  hasOlder = false

  /** While the end offset is rising, samples less than `everyMs` apart are merged. */
  constructor(everyMs = 60_000) {
    this.everyMs = everyMs
  }

  /** Records the end offset at this time. */
  add({ offset, timeMs }: OffsetSample): void {
    const last = this.offsets.length - 1
    // Start over if records were lost in an election, or the clock was set back.
    if (last >= 0 && (offset < this.offsetAt(last) || timeMs <= this.timeAt(last))) this.clear()
    if (this.replacesLast({ offset, timeMs })) this.offsets.length = this.times.length = last
    this.offsets.push(offset)
    this.times.push(timeMs)
    if (this.offsets.length > MAX_SAMPLES) this.downsample()
  }

  /** Prepends older end offsets, oldest first, for example from the brokers' time index. */
  addOlder(marks: readonly OffsetSample[]): void {
    this.hasOlder = true
    const [offset, timeMs] = [this.offsets[0], this.times[0]]
    if (offset === undefined || timeMs === undefined) return
    let highest = 0
    const older = marks
      .filter((mark) => mark.timeMs < timeMs)
      .map((mark) => {
        highest = Math.max(highest, Math.min(mark.offset, offset))
        return { offset: highest, timeMs: mark.timeMs }
      })
    this.offsets = [...older.map((mark) => mark.offset), ...this.offsets]
    this.times = [...older.map((mark) => mark.timeMs), ...this.times]
  }

  /** Whether the record at this offset was written since sampling began. */
  covers(offset: number): boolean {
    return offset >= (this.offsets[0] ?? Number.POSITIVE_INFINITY)
  }

  /**
   * Estimates when the record at `offset` was written. For a record older than the first sample, returns that sample's
   * time as an upper bound. Returns null if the record has not been written yet.
   */
  writtenAt(offset: number): number | null {
    const after = this.offsets.findIndex((end) => end > offset)
    if (after === -1) return null
    if (after === 0) return this.timeAt(0)
    // Interpolate the time at which the end offset reached `offset + 1`.
    const part = (offset + 1 - this.offsetAt(after - 1)) / (this.offsetAt(after) - this.offsetAt(after - 1))
    return this.timeAt(after - 1) + part * (this.timeAt(after) - this.timeAt(after - 1))
  }

  /**
   * Whether the new sample makes the last sample redundant. That is the case if the last sample lies in the middle of
   * an idle period, or in the middle of a period of growth shorter than `everyMs`.
   */
  private replacesLast({ offset, timeMs }: OffsetSample): boolean {
    const last = this.offsets.length - 1
    if (last < 1) return false
    const [before, latest] = [this.offsetAt(last - 1), this.offsetAt(last)]
    if (offset === latest) return before === latest
    return before < latest && timeMs - this.timeAt(last - 1) < this.everyMs
  }

  /**
   * Removes the least useful sample: the one with the lowest ratio of (time between its two neighbors) to (its age).
   * Older samples thus become sparser, which lets the history span days.
   */
  private downsample(): void {
    const now = this.timeAt(this.times.length - 1)
    let [minGap, chosen] = [Number.POSITIVE_INFINITY, 1]
    for (let at = 1; at < this.times.length - 2; at++) {
      const gap = (this.timeAt(at + 1) - this.timeAt(at - 1)) / (now - this.timeAt(at))
      if (gap < minGap) [minGap, chosen] = [gap, at]
    }
    this.offsets.splice(chosen, 1)
    this.times.splice(chosen, 1)
  }

  private clear(): void {
    this.offsets = []
    this.times = []
    // Allow older samples to be fetched from the brokers again.
    this.hasOlder = false
  }

  private offsetAt(at: number): number {
    return this.offsets[at] as number
  }

  private timeAt(at: number): number {
    return this.times[at] as number
  }
}
