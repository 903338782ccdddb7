import { UNDELETE_GAP } from '@millrace/base'

/** How many leader epochs are remembered. An application's commits never lag this many epochs behind. */
const MAX_RANGES = 100

/**
 * The leader epochs of the records read from a partition. Each commit includes an epoch, so that the partition's next
 * owner can detect a truncation (KIP-320).
 */
export class LeaderEpochs {
  private readonly ranges: { readonly epoch: number; start: number; end: number }[] = []

  /** Records the epoch of the offsets from `start` (inclusive) to `end` (exclusive). */
  add(epoch: number, start: number, end: number): void {
    const last = this.ranges.at(-1)
    if (last?.epoch === epoch) {
      last.start = Math.min(last.start, start)
      last.end = Math.max(last.end, end)
    } else if (epoch >= 0 && this.ranges.push({ epoch, start, end }) > MAX_RANGES) this.ranges.shift()
  }

  /** Returns the leader epoch last seen for the record before `offset`, or -1 if that record was not read. */
  before(offset: number): number {
    return this.ranges.findLast(({ start, end }) => start < offset && offset <= end)?.epoch ?? -1
  }

  /**
   * Whether an unclean leader election has replaced a record that was read or committed at this offset. Restores and
   * undeletes do not count: they raise the epoch by a large gap.
   */
  isReused(offset: number, epoch: number): boolean {
    const lowest = epoch - (epoch % UNDELETE_GAP)
    for (const range of this.ranges) if (range.epoch >= lowest && range.epoch < epoch && offset < range.end) return true
    return false
  }
}
