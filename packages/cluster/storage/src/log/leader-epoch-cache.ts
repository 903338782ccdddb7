import { assert, firstIndex } from '@millrace/base'
import { leaderEpoch, nextOffset } from '@millrace/records'
import type { EpochEnd, EpochStart } from '../types.ts'

/**
 * The leader epochs of a log and their start offsets, both strictly increasing. The same information can be rebuilt
 * from the batch headers. An epoch without records is kept only in memory, because it is not needed after a crash.
 */
export class LeaderEpochCache {
  private readonly starts: EpochStart[]
  /** The epochs in the log's checkpoint file. The file does not exist if there are none. */
  private written: readonly EpochStart[]

  /** Loads the content of the log's checkpoint file. */
  constructor(starts: readonly EpochStart[] = []) {
    this.starts = [...starts]
    this.written = starts
  }

  get entries(): readonly EpochStart[] {
    return this.starts
  }

  /** The epochs in the checkpoint file. */
  get checkpointed(): readonly EpochStart[] {
    return this.written
  }

  /** The epochs with records, in a log that ends at `endOffset`. */
  withRecords(endOffset: number): readonly EpochStart[] {
    const { starts } = this
    // Check only the last epoch, because no other epoch can be empty.
    return (starts.at(-1)?.startOffset ?? -1) < endOffset ? starts.slice() : starts.slice(0, -1)
  }

  /** Whether the checkpoint file differs from `withRecords`. */
  isOutdated(endOffset: number): boolean {
    const { starts, written } = this
    const count = (starts.at(-1)?.startOffset ?? -1) < endOffset ? starts.length : starts.length - 1
    if (count !== written.length) return true
    for (let at = count - 1; at >= 0; at--)
      if (starts[at]?.epoch !== written[at]?.epoch || starts[at]?.startOffset !== written[at]?.startOffset) return true
    return false
  }

  /** Call this when the checkpoint file has these epochs. */
  markCheckpointed(epochs: readonly EpochStart[]): void {
    this.written = epochs
  }

  /** The latest leader epoch, or -1 if none is known. */
  get lastEpoch(): number {
    return this.starts.at(-1)?.epoch ?? -1
  }

  /** Begins `epoch` at `startOffset`. Replaces an earlier epoch without records. */
  assign(epoch: number, startOffset: number): void {
    if (epoch <= this.lastEpoch) {
      if (epoch !== this.lastEpoch) assert(false, `leader epoch ${epoch} cannot follow ${this.lastEpoch}`)
      return
    }
    while ((this.starts.at(-1)?.startOffset ?? -1) >= startOffset) this.starts.pop()
    this.starts.push({ epoch, startOffset })
  }

  /** The largest known epoch at or below `epoch`, and the offset at which the next one begins. */
  epochEnd(epoch: number, endOffset: number): EpochEnd | null {
    const at = firstIndex(this.starts.length, (index) => (this.starts[index] as EpochStart).epoch > epoch) - 1
    const found = this.starts[at]
    if (found === undefined) return null
    return { epoch: found.epoch, endOffset: this.starts[at + 1]?.startOffset ?? endOffset }
  }

  /** The epoch that wrote the record at `offset`; -1 where that is not known. */
  epochAt(offset: number): number {
    const { starts } = this
    const next = firstIndex(starts.length, (at) => (starts[at] as EpochStart).startOffset > offset)
    return starts[next - 1]?.epoch ?? -1
  }

  /**
   * Checks a batch's leader epoch against the epoch history, because the batch's CRC does not protect that field.
   * Returns an error message on a mismatch. Returns null if the epochs match, or if the history does not cover the
   * batch.
   */
  checkBatch(bytes: Uint8Array, at: number): string | null {
    const expected = this.epochAt(nextOffset(bytes, at) - 1)
    const epoch = leaderEpoch(bytes, at)
    return expected === -1 || expected === epoch ? null : `a batch has leader epoch ${epoch} instead of ${expected}`
  }

  /** Removes the epochs that begin at or above `offset`. */
  truncateFromEnd(offset: number): void {
    while ((this.starts.at(-1)?.startOffset ?? -1) >= offset) this.starts.pop()
  }

  /** Removes the epochs that end at or below `offset`. The epoch that contains `offset` begins there from now on. */
  truncateFromStart(offset: number): void {
    let covering = -1
    while ((this.starts[covering + 1]?.startOffset ?? Number.POSITIVE_INFINITY) <= offset) covering++
    const entry = this.starts[covering]
    if (entry === undefined || (covering === 0 && entry.startOffset === offset)) return
    this.starts.splice(0, covering + 1, { epoch: entry.epoch, startOffset: offset })
  }

  clear(): void {
    this.starts.length = 0
  }
}
