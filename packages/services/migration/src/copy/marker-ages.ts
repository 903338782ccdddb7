import type { ClientWorld } from '@millrace/client/internal'
import type { CopiedPartition, OpenTransaction } from './copied-partition.ts'

type Log = Pick<CopiedPartition, 'deleteRetentionMs' | 'writtenMs' | 'openTransactions'>

/** Which leader of the source has responded, and when it was asked. */
interface FetchInfo {
  readonly leaderEpoch: number
  readonly askedMs: number
}

/**
 * Determines which markers compaction cannot have removed yet: a replica of Apache Kafka keeps one for `delete.retention.ms` after it has removed the last record of
 * its transaction. Millrace may remove a commit marker sooner, but neither an abort marker nor the last marker of a producer, so that does no harm.
 */
export class MarkerAges {
  private readonly local: Log
  private readonly clock: ClientWorld
  private last: FetchInfo | null = null
  /** Where each open transaction was first read, by its first offset; null if another leader has copied it. */
  private readings = new Map<number, FetchInfo | null>()

  constructor(local: Log, clock: ClientWorld) {
    this.local = local
    this.clock = clock
  }

  /** Call for each response, before its batches are written. A new transaction therefore came with the previous response. */
  onResponse(reading: FetchInfo): void {
    const { readings, last } = this
    const open = this.local.openTransactions().map(({ txnStartOffset }) => txnStartOffset)
    this.readings = new Map(open.map((first) => [first, readings.has(first) ? (readings.get(first) ?? null) : last]))
    this.last = reading
  }

  /** Whether the replica that responded last must still have the marker, once it is written. */
  isKept({ txnStartOffset, lastTimestamp }: OpenTransaction): boolean {
    const { deleteRetentionMs, writtenMs } = this.local
    // A record that was copied before its own time does not show its age.
    if (lastTimestamp <= writtenMs && this.clock.wallMs() - lastTimestamp < deleteRetentionMs) return true
    const reading = this.readings.get(txnStartOffset) ?? null
    if (reading === null || reading.leaderEpoch !== this.last?.leaderEpoch) return false
    return this.clock.now() - reading.askedMs < deleteRetentionMs
  }
}
