/** Offsets that an application commits are never this many elections old. */
const MAX_RANGES = 100

/** The leader epochs of what a consumer has read in a partition. Each commit needs one, so that the next owner detects a truncation (KIP-320). */
export class LeaderEpochs {
  private readonly ranges: { readonly epoch: number; start: number; end: number }[] = []

  /** The offsets from `start` up to, but not including, `end` have this epoch. */
  add(epoch: number, start: number, end: number): void {
    const last = this.ranges.at(-1)
    if (last?.epoch === epoch) {
      last.start = Math.min(last.start, start)
      last.end = Math.max(last.end, end)
    } else if (epoch >= 0 && this.ranges.push({ epoch, start, end }) > MAX_RANGES) this.ranges.shift()
  }

  /** The epoch of the record before an offset, as it was last read; -1 if it was not read. */
  before(offset: number): number {
    return this.ranges.findLast(({ start, end }) => start < offset && offset <= end)?.epoch ?? -1
  }
}
