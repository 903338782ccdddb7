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

/**
 * The most bytes that one lag scan reads, so that it does not keep the disks busy. The next scan continues the work.
 */
const MAX_BYTES = 8 * 1024 * 1024

interface ReadRequest {
  readonly replica: BrokerReplica
  readonly offset: number
  readonly maxBytes: number
  readonly arrived: (slice: LogSlice) => void
}

/** Performs a lag scan's reads from the local logs, one at a time. */
export class LogReads {
  private readonly log: Logger
  private queue: ReadRequest[] = []
  private readsLeft = 0
  private bytes = 0
  private busy = false

  constructor(log: Logger) {
    this.log = log
  }

  /** Starts a new scan that may perform up to `reads` reads. */
  begin(reads: number): void {
    this.queue = []
    this.readsLeft = reads
    this.bytes = 0
  }

  /** Calls `arrived` with committed batches, unless the limits are reached or the read fails. */
  enqueue(request: ReadRequest): void {
    if (this.readsLeft === 0) return
    this.readsLeft--
    this.queue.push(request)
    this.next()
  }

  end(): void {
    this.begin(0)
  }

  private next(): void {
    while (!this.busy && this.bytes < MAX_BYTES) {
      const request = this.queue.shift()
      if (request === undefined) return
      this.busy = true
      const { replica, offset, maxBytes } = request
      const slice = replica.log.read(offset, maxBytes, replica.machine.highWatermark, (error, late) => {
        if (error !== null)
          this.log.debug({ topic: replica.topic, partition: replica.partition, error }, 'cannot read a log for its lag')
        this.finish(request, error === null ? late : null)
        this.next()
      })
      if (slice !== null) this.finish(request, slice)
    }
  }

  private finish({ arrived }: ReadRequest, slice: LogSlice | null): void {
    this.bytes += slice?.bytes ?? 0
    if (slice !== null) arrived(slice)
    this.busy = false
  }
}

/**
 * Estimates a record's timestamp without decompressing its batch, by interpolating between the batch's first and last
 * timestamps. Returns a negative value if it is unknown.
 */
export function interpolateTimestamp({ parts: [batch] }: LogSlice, offset: number): number {
  if (batch === undefined || batch.length < BATCH_HEADER_BYTES) return -1
  const first = baseTimestamp(batch, 0)
  const last = maxTimestamp(batch, 0)
  const delta = lastOffsetDelta(batch, 0)
  if (isLogAppendTime(batch, 0) || first < 0 || delta <= 0 || last <= first) return last
  return first + ((last - first) * Math.min(offset - baseOffset(batch, 0), delta)) / delta
}
