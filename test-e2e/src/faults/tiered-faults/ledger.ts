import { setTimeout as sleep } from 'node:timers/promises'
import { type Client, text, type TopicPartition } from '@millrace/client'

const RECORD_BYTES = 10_000
const RECORDS_PER_CALL = 5
const PAUSE_MS = 100
const READ_TIMEOUT_MS = 180_000

const valueOf = (number: number): string => ''.padEnd(RECORD_BYTES, `${number} `)

/** Writes numbered records to one partition, and tracks what the partition must contain. */
export class Ledger {
  readonly topicPartition: TopicPartition
  /** The number of the record at each offset. */
  readonly acknowledged = new Map<number, number>()
  readonly problems: string[] = []
  private readonly client: Client
  private readonly retentionBytes: number
  private end = 0
  /** The highest requested and confirmed DeleteRecords offsets. */
  private readonly deleted = { requested: 0, confirmed: 0 }

  constructor(client: Client, topicPartition: TopicPartition, retentionBytes: number) {
    this.client = client
    this.topicPartition = topicPartition
    this.retentionBytes = retentionBytes
  }

  /**
   * Writes until `stop` is aborted and at least `minBytes` have been written. Every fault is shorter than the delivery
   * timeout, so every write must succeed.
   */
  async write(stop: AbortSignal, minBytes: number): Promise<void> {
    await using producer = this.client.producer()
    for (let first = 0; !stop.aborted || first * RECORD_BYTES < minBytes; first += RECORDS_PER_CALL) {
      const records = Array.from({ length: RECORDS_PER_CALL }, (_, at) => ({
        ...this.topicPartition,
        value: valueOf(first + at),
      }))
      for (const [at, { offset }] of (await producer.sendAll(records)).entries()) {
        if (offset < this.end) this.report(`offset ${offset} was acknowledged after ${this.end - 1}`)
        this.acknowledged.set(offset, first + at)
        this.end = offset + 1
      }
      if (!stop.aborted) await sleep(PAUSE_MS)
    }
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
    const unread = new Map([...this.acknowledged].filter(([offset]) => offset >= earliest))
    const counts = { read: 0, remote: 0 }
    const signal = AbortSignal.timeout(READ_TIMEOUT_MS)
    for await (const { offset, value } of this.client.consumer({
      assign: [this.topicPartition],
      until: 'end',
      value: text,
      signal,
    })) {
      const number = unread.get(offset)
      if (number === undefined) this.report(`offset ${offset} is a duplicate, or was never acknowledged`)
      else if (value !== valueOf(number)) this.report(`offset ${offset} does not have record ${number}`)
      unread.delete(offset)
      counts.read++
      if (offset < (localStart ?? 0)) counts.remote++
    }
    if (unread.size > 0) this.report(`${unread.size} records are lost, the first at offset ${[...unread.keys()][0]}`)
    if (counts.remote === 0) this.report('no record was read from the bucket')
    return counts
  }

  report(problem: string): void {
    this.problems.push(`${this.topicPartition.topic}-${this.topicPartition.partition}: ${problem}`)
  }

  /**
   * Checks that the log start offset is explained by retention or requested deletions. Without this check, a broker
   * could hide data loss by raising the log start offset.
   */
  private checkStart(start: number): void {
    const { requested, confirmed } = this.deleted
    // Allow for batch and record headers, which count toward the retention size.
    const limit = Math.max(requested, this.end - Math.floor(this.retentionBytes / (RECORD_BYTES + 100)))
    if (start > limit) this.report(`the log starts at ${start}, but only records below ${limit} may be deleted`)
    if (start < confirmed) this.report(`the log starts at ${start}, but the records below ${confirmed} were deleted`)
  }
}
