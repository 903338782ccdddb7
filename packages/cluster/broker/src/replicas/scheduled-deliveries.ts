// The scheduler delivers records in transactions, and delivers them again after an abort. No application has asked for
// those transactions, so a `read_uncommitted` consumer must not see their records twice: it waits until such a batch is
// committed, and gets a gap if it was aborted. The transactions of applications are served as in Kafka.
import {
  baseOffset,
  batchBytes,
  encodeGap,
  isScheduledDelivery,
  lastOffset,
  leaderEpoch,
  producerId,
} from '@millrace/records'
import type { ReadReplica } from '../tiering/remote-reads.ts'
import type { ReplicaSlice } from '../types.ts'
import type { ReplicaState } from './replica-state.ts'

/** Hides the scheduler's undecided and aborted batches from `read_uncommitted` reads. */
export class ScheduledDeliveries {
  /** The undecided batch at which a read of each replica has last stopped. */
  private readonly undecided = new WeakMap<ReplicaState, { readonly producer: number; readonly offset: number }>()

  /** Returns the offset up to which `read_uncommitted` reads are known to be possible. */
  readableEnd(replica: ReplicaState): number {
    const { highWatermark } = replica.machine
    const batch = this.undecided.get(replica)
    if (batch === undefined) return highWatermark
    if (replica.producers.isOpen(batch.producer, batch.offset)) return Math.min(batch.offset, highWatermark)
    this.undecided.delete(replica)
    return highWatermark
  }

  /** Returns the part of a slice that may be served. A slice from the remote tier brings its aborted transactions. */
  filter(replica: ReadReplica, from: number, slice: ReplicaSlice): ReplicaSlice {
    const { producers, settings } = replica
    const aborted = slice.aborted ?? producers.abortedWithin(from, slice.nextOffset)
    // A mirror topic has only the batches that its source has served.
    if ((aborted.length === 0 && slice.nextOffset <= producers.firstOpenOffset) || settings.mirror !== null)
      return slice
    const abortedOf = Map.groupBy(aborted, (transaction) => transaction.producerId)
    const parts: Uint8Array[] = []
    for (const part of slice.parts) {
      let start = 0
      for (let at = 0; at < part.length; at += batchBytes(part, at)) {
        if (!isScheduledDelivery(part, at)) continue
        const [producer, first, last] = [producerId(part, at), baseOffset(part, at), lastOffset(part, at)]
        parts.push(part.subarray(start, at))
        // A marker need not be replicated yet, because the coordinator stores its decision first.
        if (producers.isOpen(producer, first)) {
          this.undecided.set(replica, { producer, offset: first })
          replica.touch()
          return joined(parts, Math.max(from, first))
        }
        const own = abortedOf.get(producer)
        const isAborted = own?.some((range) => range.firstOffset <= last && first <= range.lastOffset) === true
        if (isAborted)
          parts.push(encodeGap({ baseOffset: first, lastOffset: last, leaderEpoch: leaderEpoch(part, at) }))
        start = isAborted ? at + batchBytes(part, at) : at
      }
      parts.push(part.subarray(start))
    }
    return joined(parts, slice.nextOffset)
  }
}

function joined(parts: readonly Uint8Array[], nextOffset: number): ReplicaSlice {
  const bytes = parts.reduce((total, { length }) => total + length, 0)
  return { parts: parts.filter(({ length }) => length > 0), bytes, nextOffset }
}
