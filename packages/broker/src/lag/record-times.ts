import type { Logger } from '@millrace/base'
import {
  baseOffset,
  baseTimestamp,
  BATCH_HEADER_BYTES,
  isLogAppendTime,
  lastOffsetDelta,
  maxTimestamp,
} from '@millrace/records'
import type { LogSlice } from '@millrace/storage'
import type { BrokerReplica } from '../replicas/replica.ts'

/** The limits of one survey, so that it doesn't keep the disks busy. The next survey reads more. */
const MOST_READS = 100
const MOST_BYTES = 8 * 1024 * 1024

interface Wanted {
  readonly replica: BrokerReplica
  readonly offset: number
  readonly found: (atMs: number) => void
}

/** Reads the times of records from the logs of this broker, one after another. */
export class RecordTimes {
  private readonly log: Logger
  private queue: Wanted[] = []
  private reads = 0
  private bytes = 0
  private busy = false

  constructor(log: Logger) {
    this.log = log
  }

  /** A new survey begins. */
  begin(): void {
    this.queue = []
    this.reads = 0
    this.bytes = 0
  }

  /** Calls `found` with the time of the record, in milliseconds since 1970, unless the limits are reached or the read fails. */
  want(wanted: Wanted): void {
    if (this.reads + this.queue.length >= MOST_READS) return
    this.queue.push(wanted)
    this.next()
  }

  end(): void {
    this.queue = []
  }

  private next(): void {
    if (this.busy || this.bytes >= MOST_BYTES) return
    const wanted = this.queue.shift()
    if (wanted === undefined) return
    this.busy = true
    this.reads++
    const { replica, offset } = wanted
    const slice = replica.log.read(offset, 1, replica.machine.highWatermark, (error, late) => {
      if (error === null) this.arrived(wanted, late)
      else
        this.log.debug(
          { topic: replica.topic, partition: replica.partition, error },
          'cannot read the time of a record',
        )
      this.goOn()
    })
    if (slice === null) return
    this.arrived(wanted, slice)
    this.goOn()
  }

  private goOn(): void {
    this.busy = false
    this.next()
  }

  private arrived({ offset, found }: Wanted, { parts, bytes }: LogSlice): void {
    this.bytes += bytes
    const [batch] = parts
    if (batch === undefined || batch.length < BATCH_HEADER_BYTES) return
    const atMs = timeWithin(batch, offset)
    if (atMs >= 0) found(atMs)
  }
}

/** Estimates the time of a record from its batch, without decompressing it: records are assumed to be spread evenly between the first and the last one. */
function timeWithin(batch: Uint8Array, offset: number): number {
  const first = baseTimestamp(batch, 0)
  const last = maxTimestamp(batch, 0)
  const delta = lastOffsetDelta(batch, 0)
  if (isLogAppendTime(batch, 0) || first < 0 || delta <= 0 || last <= first) return last
  return first + ((last - first) * Math.min(offset - baseOffset(batch, 0), delta)) / delta
}
