import {
  baseOffset,
  coordinatorEpoch,
  encodeMarker,
  isControl,
  isGap,
  nextOffset,
  NONE,
  producerId,
  readControl,
  recordCount,
} from '@millrace/records'
import type { CopiedPartition, OpenTransaction } from './copied-partition.ts'
import { CopyStopped } from './problems.ts'
import { gaps } from './take-batches.ts'

type Log = Pick<CopiedPartition, 'logStart' | 'endOffset' | 'batchAt' | 'openTransactions'>

/** What the source reports about a mirror's open transactions. */
interface Source {
  readonly logStart: number
  hasRecords(transaction: OpenTransaction): Promise<boolean>
  /** Whether the transaction is too recent for compaction to have removed its marker. */
  keepsMarker(transaction: OpenTransaction): boolean
}

/**
 * Aborts mirrored transactions whose markers may have been lost. Compaction at the source can remove a marker before it
 * is copied, which leaves the transaction open in the mirror. It would then stall `read_committed` consumers, or be
 * decided by the marker of its producer's next transaction.
 *
 * The source removes a marker only after all of the transaction's records are gone, which `hasRecords` checks. The
 * abort hides the same records in the mirror, so consumers see the same data in both clusters. This is safe even if the
 * transaction is in fact still running, because its later records will be followed by its real marker.
 */
export class LostMarkers {
  private readonly local: Log
  /**
   * The log end offset when this node became leader. Markers below it may already be missing: if the source had removed
   * a marker, an earlier leader or release may simply have filled its offset with an empty batch.
   */
  private readonly inheritedEnd: number
  /**
   * The first offsets of the transactions that must be aborted, but are still waiting for an unused offset to hold
   * their abort marker.
   */
  private waiting: readonly number[] = []

  constructor(local: Log) {
    this.local = local
    this.inheritedEnd = local.endOffset
  }

  /**
   * Returns `batches` with an abort marker inserted for each transaction that has lost its marker. Each marker takes an
   * offset from a gap batch (an empty batch that fills offsets removed at the source). Throws `CopyStopped` if no such
   * offset is available before the producer's next batch.
   */
  async restore(batches: readonly Uint8Array[], source: Source): Promise<readonly Uint8Array[]> {
    const open = this.local.openTransactions()
    if (open.length === 0) return batches
    const firstGap = batches.findIndex((batch) => isGap(batch, 0))
    const lost: Lost[] = []
    for (const transaction of open) {
      const found = batches.findIndex((batch) => producerId(batch, 0) === transaction.producerId)
      const before = found < 0 ? batches.length : found
      const next = batches[before]
      const marker = next !== undefined && isControl(next, 0) ? readControl(next, 0).type : null
      if (marker === 'abort') continue
      if (!this.waiting.includes(transaction.txnStartOffset)) {
        const mayBeLost = (firstGap >= 0 && firstGap < before) || (found >= 0 && (await this.mayBePassed(transaction)))
        if (!mayBeLost || (await source.hasRecords(transaction))) continue
      }
      lost.push({ transaction, before, isCommit: marker === 'commit' })
    }
    const { whole, unended } = withAborts(batches, lost)
    // Two kinds of transactions need no abort marker. If the source has deleted a transaction's records, the mirror
    // deletes them too. If the source cannot have removed the real marker yet, that marker will still be copied.
    const kept = unended.filter(
      ({ transaction }) => lastOffsetOf(transaction) >= source.logStart && !source.keepsMarker(transaction),
    )
    const overtaken = kept.find(({ before }) => before < batches.length)
    if (overtaken !== undefined) throw new CopyStopped(noGapText(overtaken.transaction))
    const earlier = open.map(({ txnStartOffset }) => txnStartOffset).filter((first) => this.waiting.includes(first))
    // Keep a transaction in `waiting` for as long as it is open in the log. Even if these batches contain its abort
    // marker, writing them may fail.
    this.waiting = [...new Set([...earlier, ...kept.map(({ transaction }) => transaction.txnStartOffset)])]
    return whole
  }

  /**
   * Whether an earlier leader may have skipped the transaction's marker. That is possible if that leader filled any
   * offset after the transaction's last batch with an empty batch.
   */
  private async mayBePassed(transaction: OpenTransaction): Promise<boolean> {
    for (let offset = Math.max(lastOffsetOf(transaction) + 1, this.local.logStart); offset < this.inheritedEnd;) {
      const batch = await this.local.batchAt(offset)
      if (batch === null) throw new Error(`the copy cannot be read at offset ${offset}`)
      if (isFiller(batch)) return true
      offset = nextOffset(batch, 0)
    }
    return false
  }
}

function lastOffsetOf({ batches, txnStartOffset }: OpenTransaction): number {
  return batches?.at(-1)?.lastOffset ?? txnStartOffset
}

function noGapText({ txnStartOffset }: OpenTransaction): string {
  return `the source has removed the transaction at offset ${txnStartOffset} and no offset is left to abort it, so the next commit of its producer could commit aborted records: delete the copy and start again`
}

interface Lost {
  readonly transaction: OpenTransaction
  /** The index of the producer's next batch. */
  readonly before: number
  /**
   * Whether the producer's next batch is a commit marker. The abort marker can take that marker's place. No data is
   * lost, because the source no longer has any of the transaction's records.
   */
  readonly isCommit: boolean
}

/**
 * Inserts abort markers at the unused offsets that gap batches cover. If there are too few offsets, they go to the
 * transactions whose producer's next batch comes soonest. Transactions that are followed by a commit marker are served
 * last, because their abort marker can replace that commit marker instead.
 */
function withAborts(
  batches: readonly Uint8Array[],
  lost: readonly Lost[],
): { readonly whole: readonly Uint8Array[]; readonly unended: readonly Lost[] } {
  const overtaken: Lost[] = []
  let left = lost.toSorted((one, other) => Number(one.isCommit) - Number(other.isCommit) || one.before - other.before)
  const whole = batches.flatMap((batch, at) => {
    const due = left.find(({ before }) => before === at)
    left = left.filter(({ before }) => before > at)
    if (due?.isCommit === true) return [buildAbortMarker(due.transaction, baseOffset(batch, 0))]
    if (due !== undefined) overtaken.push(due)
    if (left.length === 0 || !isGap(batch, 0)) return [batch]
    const end = nextOffset(batch, 0)
    const ended = left.splice(0, end - baseOffset(batch, 0))
    const first = end - ended.length
    return [
      ...gaps(baseOffset(batch, 0), first),
      ...ended.map((aborted, n) => buildAbortMarker(aborted.transaction, first + n)),
    ]
  })
  return { whole, unended: [...overtaken, ...left] }
}

/**
 * Builds an abort marker with the timestamp of its transaction's records, so that timestamp lookups give the same
 * result as at the source.
 */
function buildAbortMarker(
  { producerId: id, producerEpoch, lastTimestamp }: OpenTransaction,
  offset: number,
): Uint8Array {
  const producer = { producerId: id, producerEpoch, coordinatorEpoch: NONE }
  return encodeMarker({ type: 'abort', offset, leaderEpoch: 0, timestamp: lastTimestamp, ...producer })
}

/**
 * Whether a mirrored batch only fills offsets that the source had removed. Another source replica may still have
 * records at those offsets.
 */
export function isFiller(batch: Uint8Array): boolean {
  if (recordCount(batch, 0) === 0) return true
  if (!isControl(batch, 0)) return false
  const { type, value } = readControl(batch, 0)
  return type === 'abort' && coordinatorEpoch(value) === NONE
}
