import type { ClientWorld } from '@millrace/client/internal'
import type { CopiedPartition, OpenTransaction } from './copied-partition.ts'

type Log = Pick<CopiedPartition, 'deleteRetentionMs' | 'writtenMs' | 'openTransactions'>

/** The source leader that responded to a fetch, and the time of the request. */
interface FetchInfo {
  readonly leaderEpoch: number
  readonly askedMs: number
}

/**
 * Determines which transaction markers are too recent to have been compacted away at the source. Apache Kafka keeps a
 * marker for `delete.retention.ms` after removing the transaction's last record.
 *
 * A Millrace source may remove commit markers sooner. That is harmless, because abort markers and each producer's last
 * marker are never removed early.
 */
export class MarkerAges {
  private readonly local: Log
  private readonly clock: ClientWorld
  private last: FetchInfo | null = null
  /**
   * Maps the first offset of each open transaction to the fetch that first returned the transaction. The value is null
   * if an earlier leader copied the transaction.
   */
  private readings = new Map<number, FetchInfo | null>()

  constructor(local: Log, clock: ClientWorld) {
    this.local = local
    this.clock = clock
  }

  /**
   * Records a fetch response. Call this before writing the response's batches: it assumes that any new open transaction
   * in the log came from the previous response.
   */
  onResponse(reading: FetchInfo): void {
    const { readings, last } = this
    const open = this.local.openTransactions().map(({ txnStartOffset }) => txnStartOffset)
    this.readings = new Map(open.map((first) => [first, readings.has(first) ? (readings.get(first) ?? null) : last]))
    this.last = reading
  }

  /**
   * Whether this transaction's marker is certainly too recent to have been removed from the source replica that
   * responded last.
   */
  isKept({ txnStartOffset, lastTimestamp }: OpenTransaction): boolean {
    const { deleteRetentionMs, writtenMs } = this.local
    // Derive the transaction's age from its last timestamp, unless that timestamp is unreliable because it was in the
    // future when the record was copied.
    if (lastTimestamp <= writtenMs && this.clock.wallMs() - lastTimestamp < deleteRetentionMs) return true
    const reading = this.readings.get(txnStartOffset) ?? null
    if (reading === null || reading.leaderEpoch !== this.last?.leaderEpoch) return false
    return this.clock.now() - reading.askedMs < deleteRetentionMs
  }
}
