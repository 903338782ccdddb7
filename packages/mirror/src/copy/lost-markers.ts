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
import { gaps } from './take-batches.ts'

/** A transaction without a marker in a copy. */
export interface OpenTransaction {
  readonly producerId: number
  readonly producerEpoch: number
  /** The offset of its first record. */
  readonly txnStartOffset: number
  /** Of its last batch. */
  readonly lastTimestamp: number
}

/**
 * Ends the open transactions of a copy whose markers may have been in the gaps of the next batches. Otherwise `read_committed` consumers would stand still, or
 * the next marker of the producer would decide about them.
 *
 * A source removes a marker only after all records of its transaction: they were aborted, replaced or deleted. So if `hasRecords` finds none there, an abort
 * shows consumers what the source shows. That is also true if the transaction goes on after the gap: its later records get their own marker.
 */
export async function withLostMarkers(
  batches: readonly Uint8Array[],
  open: readonly OpenTransaction[],
  hasRecords: (transaction: OpenTransaction) => Promise<boolean>,
): Promise<readonly Uint8Array[]> {
  if (open.length === 0) return batches
  const firstGap = batches.findIndex((batch) => isGap(batch, 0))
  if (firstGap < 0) return batches
  const lost: Lost[] = []
  for (const transaction of open) {
    const found = batches.findIndex((batch) => producerId(batch, 0) === transaction.producerId)
    const before = found < 0 ? batches.length : found
    const next = batches[before]
    const marker = next !== undefined && isControl(next, 0) ? readControl(next, 0).type : null
    if (before < firstGap || marker === 'abort' || (await hasRecords(transaction))) continue
    lost.push({ transaction, before, isCommit: marker === 'commit' })
  }
  return withAborts(batches, lost)
}

interface Lost {
  readonly transaction: OpenTransaction
  /** The index of the producer's next batch. */
  readonly before: number
  /** That batch is a commit marker. It commits nothing that the source still has, so the abort can take its place. */
  readonly isCommit: boolean
}

/** A gap may be too short for all. Those that have no other place come first, and of them the one that cannot wait for the next gap. */
function withAborts(batches: readonly Uint8Array[], lost: readonly Lost[]): readonly Uint8Array[] {
  let left = lost.toSorted((one, other) => Number(one.isCommit) - Number(other.isCommit) || one.before - other.before)
  return batches.flatMap((batch, at) => {
    const due = left.find(({ before }) => before === at)
    left = left.filter(({ before }) => before > at)
    if (due?.isCommit === true) return [abortOf(due.transaction, baseOffset(batch, 0))]
    if (left.length === 0 || !isGap(batch, 0)) return [batch]
    const end = nextOffset(batch, 0)
    const ended = left.splice(0, end - baseOffset(batch, 0))
    const first = end - ended.length
    return [...gaps(baseOffset(batch, 0), first), ...ended.map((one, n) => abortOf(one.transaction, first + n))]
  })
}

/** It has the time of its records, so that searches by time find the same as at the source. */
function abortOf({ producerId: id, producerEpoch, lastTimestamp }: OpenTransaction, offset: number): Uint8Array {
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
