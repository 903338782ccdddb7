import {
  baseOffset,
  InvalidBatch,
  isControl,
  isTransactional,
  lastOffset,
  producerId,
  readControl,
  recordCount,
} from '@millrace/records'
import type { BatchObserver } from '../types.ts'

/**
 * The transactions in a log that is being compacted. All of them have ended, because compaction stops before the oldest open one.
 *
 * Records of aborted transactions are removed. The marker of a commit stays as long as records of its transaction do, because a group coordinator that loads
 * `__consumer_offsets` needs both; and the last marker of a producer stays, because it has the producer's epoch. The marker of an abort always stays:
 * consumers ignore a producer's records until they see it.
 */
export class CompactedTransactions {
  private readonly observer: BatchObserver | null
  /** Where the last marker of each producer is, in the part of the log that is compacted. */
  private readonly lastMarkers: Map<number, number>
  /** Where the last batch of each producer ends in the dirty part, markers apart. */
  private readonly lastBatches: Map<number, number>
  /** The producers with remaining records since their last marker. */
  private readonly withRecords: Set<number>

  constructor(observer: BatchObserver | null, before?: CompactedTransactions) {
    this.observer = observer
    this.lastMarkers = before?.lastMarkers ?? new Map()
    this.lastBatches = before?.lastBatches ?? new Map()
    this.withRecords = new Set(before?.withRecords)
  }

  /** A copy for the next part of the log. If that part is given up, this one is still right. */
  next(): CompactedTransactions {
    return new CompactedTransactions(this.observer, this)
  }

  /** Whether the records of a batch count: `unknown` if nobody follows the transactions of this log. */
  outcomeOf(batch: Uint8Array): 'committed' | 'aborted' | 'unknown' {
    if (!isTransactional(batch, 0)) return 'committed'
    if (this.observer?.isAborted === undefined) return 'unknown'
    return this.observer.isAborted(producerId(batch, 0), baseOffset(batch, 0)) ? 'aborted' : 'committed'
  }

  /** The first reading has come to a marker. */
  foundMarker(batch: Uint8Array): void {
    this.lastMarkers.set(producerId(batch, 0), baseOffset(batch, 0))
  }

  /** The first reading of the dirty part has come to another batch. */
  foundBatch(batch: Uint8Array): void {
    if (producerId(batch, 0) >= 0) this.lastBatches.set(producerId(batch, 0), lastOffset(batch, 0))
  }

  /** Whether the producer has no later batch in the part that is compacted. */
  isLastBatch(producer: number, last: number): boolean {
    return (this.lastBatches.get(producer) ?? -1) <= last
  }

  /** A batch stays in the log. */
  kept(batch: Uint8Array): void {
    if (isTransactional(batch, 0) && !isControl(batch, 0) && recordCount(batch, 0) > 0)
      this.withRecords.add(producerId(batch, 0))
  }

  /** Whether a marker stays. To be asked in the order of the log, after all batches before it. */
  keepsMarker(batch: Uint8Array): boolean {
    const producer = producerId(batch, 0)
    const hasRecords = this.withRecords.delete(producer)
    const isLast = (this.lastMarkers.get(producer) ?? -1) <= baseOffset(batch, 0)
    return hasRecords || isLast || !isCommit(batch)
  }
}

function isCommit(batch: Uint8Array): boolean {
  try {
    return readControl(batch, 0).type === 'commit'
  } catch (error) {
    if (error instanceof InvalidBatch) return false
    throw error
  }
}
