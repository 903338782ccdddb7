import { type File, LIMITS } from '@millrace/base'
import { baseOffset, encodeGap, isGap, lastOffset, leaderEpoch, type Gap } from '@millrace/records'
import type { Segment } from '../segment/segment.ts'

/**
 * Call this after the last write of a rewritten segment. If no timestamp is left in it, retention judges it by its
 * file's modification time, which must therefore not be that of the rewrite.
 */
export function keepAge(file: File, fresh: Segment): void {
  if (fresh.index.maxTimestamp < 0) file.setModifiedMs(fresh.modifiedMs)
}

/** Writes a compacted segment: the remaining batches in order, and gaps in place of the removed ones. */
export class CompactedFile {
  /** Whether the result differs from the original segments. */
  changed = false
  private readonly segment: Segment
  private readonly indexIntervalBytes: number
  private readonly append: (bytes: Uint8Array) => void
  private readonly staging = new Uint8Array(LIMITS.compactionWriteBytes)
  private staged = 0
  private gap: Gap | null = null

  constructor(segment: Segment, indexIntervalBytes: number, append: (bytes: Uint8Array) => void) {
    this.segment = segment
    this.indexIntervalBytes = indexIntervalBytes
    this.append = append
  }

  /** Adds a batch, whose bytes are copied. Throws `IoError`. */
  retain(batch: Uint8Array, changed: boolean): void {
    this.changed ||= changed
    this.endGap()
    this.add(batch)
  }

  /**
   * Replaces a batch with a gap. Adjacent gaps are merged only within a leader epoch, to preserve where each epoch
   * starts.
   */
  discard(batch: Uint8Array): void {
    const { gap } = this
    const epoch = leaderEpoch(batch, 0)
    this.changed ||= !isGap(batch, 0)
    const last = lastOffset(batch, 0)
    if (gap !== null && gap.leaderEpoch === epoch) {
      this.changed = true
      this.gap = { ...gap, lastOffset: last }
      return
    }
    this.endGap()
    this.gap = { baseOffset: baseOffset(batch, 0), lastOffset: last, leaderEpoch: epoch }
  }

  /** Writes everything to the page cache. Throws `IoError`. */
  finish(): void {
    this.endGap()
    this.flush()
    this.segment.index.finish()
  }

  private endGap(): void {
    if (this.gap === null) return
    const gap = encodeGap(this.gap)
    this.gap = null
    this.add(gap)
  }

  private add(batch: Uint8Array): void {
    this.segment.trackBatch(batch, 0, batch.length, this.indexIntervalBytes)
    if (this.staged + batch.length > this.staging.length) this.flush()
    if (batch.length > this.staging.length) return this.append(batch)
    this.staging.set(batch, this.staged)
    this.staged += batch.length
  }

  private flush(): void {
    if (this.staged > 0) this.append(this.staging.subarray(0, this.staged))
    this.staged = 0
  }
}
