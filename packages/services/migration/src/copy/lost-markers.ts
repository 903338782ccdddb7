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

/** What the source reports about the open transactions of a copy. */
interface Source {
  readonly logStart: number
  hasRecords(transaction: OpenTransaction): Promise<boolean>
  /** It is too early for compaction to have removed the marker. */
  keepsMarker(transaction: OpenTransaction): boolean
}

/**
 * Aborts the open transactions of a copy whose markers may have been in the gaps of the next batches. Otherwise `read_committed` consumers would stall, or
 * the producer's next marker would decide their outcome.
 *
 * A source removes a marker only after all records of its transaction: they were aborted, replaced or deleted. So if `hasRecords` finds none there, an abort
 * shows consumers what the source shows. That is also true if the transaction continues after the gap: its later records get their own marker.
 */
export class LostMarkers {
  private readonly local: Log
  /** Below this offset another leader, or an earlier release, may have passed the offset of a marker. */
  private readonly inheritedEnd: number
  /** The first offsets of the transactions for which the gaps were too short so far. */
  private waiting: readonly number[] = []

  constructor(local: Log) {
    this.local = local
    this.inheritedEnd = local.endOffset
  }

  /** Throws `CopyStopped` if a producer writes again before its transaction is aborted. */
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
    // Records that the source has deleted are deleted here, too, so no marker decides about them. And a transaction whose own marker is still to come needs no abort.
    const kept = unended.filter(
      ({ transaction }) => lastOffsetOf(transaction) >= source.logStart && !source.keepsMarker(transaction),
    )
    const overtaken = kept.find(({ before }) => before < batches.length)
    if (overtaken !== undefined) throw new CopyStopped(noGapText(overtaken.transaction))
    const earlier = open.map(({ txnStartOffset }) => txnStartOffset).filter((first) => this.waiting.includes(first))
    // The earlier ones stay while they are open, because writing these batches may fail.
    this.waiting = [...new Set([...earlier, ...kept.map(({ transaction }) => transaction.txnStartOffset)])]
    return whole
  }

  /** Whether the inherited log has offsets after the last batch of a transaction that the source had removed. */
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
  /** That batch is a commit marker. It commits nothing that the source still has, so the abort can take its place. */
  readonly isCommit: boolean
}

/** A gap may be too short for all. Those that fit nowhere else come first, and of them the one that cannot wait for the next gap. */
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
      ...ended.map((one, n) => buildAbortMarker(one.transaction, first + n)),
    ]
  })
  return { whole, unended: [...overtaken, ...left] }
}

/** It has the time of its records, so that searches by time find the same as at the source. */
function buildAbortMarker(
  { producerId: id, producerEpoch, lastTimestamp }: OpenTransaction,
  offset: number,
): Uint8Array {
  const producer = { producerId: id, producerEpoch, coordinatorEpoch: NONE }
  return encodeMarker({ type: 'abort', offset, leaderEpoch: 0, timestamp: lastTimestamp, ...producer })
}

/** Whether a batch of a copy stands for offsets that the source had removed. Another replica there may still have records at them. */
export function isFiller(batch: Uint8Array): boolean {
  if (recordCount(batch, 0) === 0) return true
  if (!isControl(batch, 0)) return false
  const { type, value } = readControl(batch, 0)
  return type === 'abort' && coordinatorEpoch(value) === NONE
}
