import { setTimeout as sleep } from 'node:timers/promises'
import { sum } from '@millrace/base'
import { type Client, createClient, type Producer } from '@millrace/client'
import { nowUs, type Sent } from './load.ts'

export const BULK_TOPIC = 'bulk'
const VALUE = Buffer.alloc(1_000, 'x')
/** The number of records that are sent, and timed, as one write. */
const WRITE_RECORDS = 100
/** The number of writes in flight while the full rate is measured. */
const SATURATING_WRITES = 48
const MEASURE_MS = 10_000

/** A producer of 1 KB records, which uses a share of the cluster's capacity. Latency counts from a write's due time. */
export class Bulk {
  readonly writes = new Map<string, Sent>()
  private readonly client: Client
  private readonly producer: Producer
  /** The number of acknowledged records of each partition. */
  private readonly acknowledged: number[]
  private readonly pending = new Set<Promise<void>>()
  private count = 0
  private timer: NodeJS.Timeout | undefined

  constructor(bootstrap: readonly string[], partitions: number) {
    this.client = createClient({ bootstrap: [...bootstrap] })
    this.producer = this.client.producer({ compression: 'none' })
    this.acknowledged = Array.from({ length: partitions }, () => 0)
  }

  /** Returns the records per second that the cluster takes once it is warm. */
  async measureFullRate(): Promise<number> {
    const endMs = performance.now() + 2 * MEASURE_MS
    const writers = Array.from({ length: SATURATING_WRITES }, async () => {
      while (performance.now() < endMs) await this.write(nowUs())
    })
    await sleep(MEASURE_MS)
    const [before, sinceUs] = [sum(this.acknowledged), nowUs()]
    await Promise.all(writers)
    this.writes.clear()
    return Math.round((1_000_000 * (sum(this.acknowledged) - before)) / (nowUs() - sinceUs))
  }

  start(recordsPerSecond: number): void {
    let dueUs = nowUs()
    this.timer = setInterval(() => {
      for (; dueUs <= nowUs(); dueUs += (1_000_000 * WRITE_RECORDS) / recordsPerSecond) {
        const write = this.write(dueUs).finally(() => this.pending.delete(write))
        this.pending.add(write)
      }
    }, 5)
  }

  stop(): void {
    clearInterval(this.timer)
  }

  /** Waits for all writes, and counts the missing records. Retention has deleted the oldest, so it compares offsets. */
  async countLost(): Promise<number> {
    await Promise.all(this.pending)
    const partitions = this.acknowledged.map((_, partition) => ({ topic: BULK_TOPIC, partition }))
    const ends = await this.client.admin.partitionOffsets(partitions, 'latest')
    return sum(this.acknowledged.map((records, at) => Math.max(0, records - (ends[at] ?? 0))))
  }

  async close(): Promise<void> {
    this.stop()
    await this.client.close({ timeoutMs: 0 })
  }

  private async write(invokedUs: number): Promise<void> {
    const [key, partition] = [String(this.count), this.count++ % this.acknowledged.length]
    const records = Array.from({ length: WRITE_RECORDS }, () => ({ topic: BULK_TOPIC, partition, value: VALUE }))
    this.writes.set(key, { partition, invokedUs, endedUs: Infinity, outcome: 'info' })
    const outcome = await this.producer.sendAll(records).then(
      () => 'ok' as const,
      () => 'fail' as const,
    )
    this.writes.set(key, { partition, invokedUs, endedUs: nowUs(), outcome })
    if (outcome === 'ok') this.acknowledged[partition] = (this.acknowledged[partition] ?? 0) + WRITE_RECORDS
  }
}
