import type { Client, TopicPartition } from '@millrace/client'
import { until } from '../../harness/cluster/cluster-view.ts'
import { Load } from '../../harness/trial/load.ts'
import type { Stage } from '../../harness/trial/stage.ts'

const RECORD_BYTES = 10_000
const RATE = 40

const valueOf = (number: number): string => ''.padEnd(RECORD_BYTES, `${number} `)

/** Writes numbered records to one partition, and tracks what the partition must contain. */
export class Ledger {
  readonly topicPartition: TopicPartition
  /** Every fault is shorter than the delivery timeout, so every write must succeed. */
  readonly load: Load
  /** The number of the record at each offset. */
  private readonly acknowledged = new Map<number, number>()
  private readonly stage: Stage
  private readonly client: Client
  private readonly retentionBytes: number
  private end = 0
  /** The highest requested and confirmed DeleteRecords offsets. */
  private readonly deleted = { requested: 0, confirmed: 0 }

  constructor(stage: Stage, topicPartition: TopicPartition, retentionBytes: number) {
    this.stage = stage
    this.client = stage.connect()
    this.topicPartition = topicPartition
    this.retentionBytes = retentionBytes
    const producer = this.client.producer()
    this.load = new Load(stage, { rate: RATE }, async (number) => {
      const { offset } = await producer.send({ ...topicPartition, value: valueOf(number) })
      this.expect(offset >= this.end, `offset ${offset} was acknowledged after ${this.end - 1}`)
      this.acknowledged.set(offset, number)
      this.end = offset + 1
    })
  }

  /** Stops writing once there are this many bytes. */
  async stop(minBytes: number): Promise<void> {
    await until('enough records', 60_000, () => this.load.sent.length * RECORD_BYTES >= minBytes)
    await this.load.stop()
    this.stage.report({ 'write-failed': this.load.failures })
  }

  async deleteOldestQuarter(): Promise<void> {
    const before = (this.deleted.requested = Math.floor(this.end / 4))
    await this.client.admin.deleteRecords(this.topicPartition.topic, this.topicPartition.partition, before).then(
      () => (this.deleted.confirmed = Math.max(this.deleted.confirmed, before)),
      // A failed deletion may still have taken effect.
      () => undefined,
    )
  }

  /**
   * Reads the whole partition and compares it with the acknowledged records. In the result, `remote` is the number of
   * records that came from the bucket, because they are below the leader's local log start offset.
   */
  async check(): Promise<{ readonly read: number; readonly remote: number }> {
    const { admin } = this.client
    const { earliest } = await admin.offsets(this.topicPartition.topic, this.topicPartition.partition)
    const [localStart] = await admin.partitionOffsets([this.topicPartition], 'earliest-local')
    this.checkStart(earliest)
    const expected = [...this.acknowledged].filter(([offset]) => offset >= earliest)
    const records = await this.stage.read([this.topicPartition])
    const wrong = records.find(
      ({ offset, value }, at) => offset !== expected[at]?.[0] || value !== valueOf(expected[at][1]),
    )
    this.expect(wrong === undefined, `offset ${wrong?.offset} is not the next acknowledged record`)
    this.expect(records.length >= expected.length, `${expected.length - records.length} records are lost`)
    const remote = records.filter(({ offset }) => offset < (localStart ?? 0)).length
    this.expect(remote > 0, 'no record was read from the bucket')
    return { read: records.length, remote }
  }

  private expect(isMet: boolean, otherwise: string): void {
    this.stage.expect(isMet, 'wrong-log', `${this.topicPartition.topic}-${this.topicPartition.partition}: ${otherwise}`)
  }

  /**
   * Checks that the log start offset is explained by retention or requested deletions. Without this check, a broker
   * could hide data loss by raising the log start offset.
   */
  private checkStart(start: number): void {
    const { requested, confirmed } = this.deleted
    // Allow for batch and record headers, which count toward the retention size.
    const limit = Math.max(requested, this.end - Math.floor(this.retentionBytes / (RECORD_BYTES + 100)))
    this.expect(start <= limit, `the log starts at ${start}, but only records below ${limit} may be deleted`)
    this.expect(start >= confirmed, `the log starts at ${start}, but the records below ${confirmed} were deleted`)
  }
}
