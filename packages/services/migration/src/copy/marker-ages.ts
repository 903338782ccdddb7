import type { ClientWorld } from '@millrace/client/internal'
import type { CopiedPartition, OpenTransaction } from './copied-partition.ts'

type Log = Pick<CopiedPartition, 'deleteRetentionMs' | 'writtenMs' | 'openTransactions'>

/** The source leader that responded to a fetch, and the time of the request. */
interface FetchInfo {
  readonly leaderEpoch: number
  readonly askedMs: number
}

/**
 * Determines which transaction markers are too recent to have been compacted away. Apache Kafka keeps a marker for
 * `delete.retention.ms` after removing the last record of its transaction.
 *
 * Millrace may remove commit markers sooner. That is harmless, because it does not do so for abort markers or a
 * producer's last marker.
 */
export class MarkerAges {
  private readonly local: Log
  private readonly clock: ClientWorld
  private last: FetchInfo | null = null
  /**
   * The fetch that first returned each open transaction, keyed by its first offset. Null if an earlier leader copied
   * it.
   */
  private readings = new Map<number, FetchInfo | null>()

  constructor(local: Log, clock: ClientWorld) {
    this.local = local
    this.clock = clock
  }

  /**
   * Must be called for each response before its batches are written, so that any new open transaction is known to come
   * from the previous response.
   */
  onResponse(reading: FetchInfo): void {
    const { readings, last } = this
    const open = this.local.openTransactions().map(({ txnStartOffset }) => txnStartOffset)
    this.readings = new Map(open.map((first) => [first, readings.has(first) ? (readings.get(first) ?? null) : last]))
    this.last = reading
  }

  /** Whether the source replica that responded last cannot have removed this transaction's marker yet. */
  isKept({ txnStartOffset, lastTimestamp }: OpenTransaction): boolean {
    const { deleteRetentionMs, writtenMs } = this.local
    // Trust the record's timestamp as its age only if it was not in the future when the record was copied.
    if (lastTimestamp <= writtenMs && this.clock.wallMs() - lastTimestamp < deleteRetentionMs) return true
    const reading = this.readings.get(txnStartOffset) ?? null
    if (reading === null || reading.leaderEpoch !== this.last?.leaderEpoch) return false
    return this.clock.now() - reading.askedMs < deleteRetentionMs
  }
}
