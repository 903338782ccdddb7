import { FetchApi } from '@millrace/protocol'
import { baseOffset, nextOffset, splitBatches } from '@millrace/records'
import type { Log, Logs } from './logs.ts'
import type { WatchedProcess } from './watched-process.ts'

/** A batch in a Fetch response. */
interface Delivery {
  readonly log: Log
  readonly from: number
  readonly to: number
  readonly bytes: number
  /** Indexes in the sequence of deliveries: its own, and that of the newest one when a record of it was last handed out. */
  readonly arrived: number
  used: number
}

/**
 * Measures from outside what a consumer keeps in memory. A batch was kept from its last arrival until a record of it is handed out. What the consumer drops
 * and fetches again does not count, so the result is never too high.
 */
export class RetainedBytes {
  private readonly deliveries: Delivery[] = []

  constructor(process: WatchedProcess, logs: Logs) {
    process.watch(FetchApi, () => (response) => {
      for (const { topicId, partitions } of response?.responses ?? [])
        for (const { partitionIndex, records } of partitions) {
          const log = logs.find(topicId, partitionIndex)
          if (log !== undefined && records !== null) for (const batch of splitBatches(records)) this.arrived(log, batch)
        }
    })
  }

  /** Returns the bytes that were certainly in memory when the batch of this record arrived. */
  handedOut(log: Log, offset: number): number {
    const own = this.deliveries.findLast((one) => one.log === log && one.from <= offset && offset < one.to)
    if (own === undefined) return 0
    own.used = this.deliveries.length - 1
    const kept = this.deliveries.filter(({ arrived, used }) => arrived <= own.arrived && used >= own.arrived)
    return kept.reduce((sum, { bytes }) => sum + bytes, 0)
  }

  private arrived(log: Log, batch: Uint8Array): void {
    const [from, to] = [baseOffset(batch, 0), nextOffset(batch, 0)]
    this.deliveries.push({ log, from, to, bytes: batch.length, arrived: this.deliveries.length, used: -1 })
  }
}
