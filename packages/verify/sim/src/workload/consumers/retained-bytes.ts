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
  /**
   * When the batch arrived (`arrived`), and when the application last received one of its records (`used`). Both are
   * logical times: the number of batches fetched so far.
   */
  readonly arrived: number
  used: number
}

/**
 * Computes a lower bound on a consumer's memory use from its Fetch responses and the records that it delivers. A batch
 * must have been in memory from its arrival until the last of its records was delivered. If a batch was fetched more
 * than once, only the latest arrival counts, because the consumer may have dropped the earlier copies.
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

  /** Returns a lower bound on the bytes in memory at the time when this record's batch arrived. */
  handedOut(log: Log, offset: number): number {
    const own = this.deliveries.findLast((batch) => batch.log === log && batch.from <= offset && offset < batch.to)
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
