import type { Client, ConsumedRecord, Consumer } from '@millrace/client'

export interface InputPosition {
  readonly topic: string
  readonly partition: number
  readonly offset: number
}

/** A partition that a task reads, with the current batch and the next one being prefetched. */
export class Input {
  readonly topic: string
  readonly partition: number
  /** The offset after the last processed record. */
  offset: number
  /** How many batches have arrived. */
  batchCount = 0
  private readonly consumer: Consumer
  private readonly batches: AsyncIterator<readonly ConsumedRecord[]>
  private readonly changed: () => void
  private records: readonly ConsumedRecord[] = []
  private at = 0
  private failure: { readonly error: unknown } | null = null

  constructor(client: Client, { topic, partition, offset }: InputPosition, changed: () => void) {
    this.topic = topic
    this.partition = partition
    this.offset = offset
    this.changed = changed
    this.consumer = client.consumer({ assign: [{ topic, partition, from: { offset } }], prefetchBytes: 4 << 20 })
    this.batches = this.consumer.batches()[Symbol.asyncIterator]()
    this.read()
  }

  /** The next record, if it is buffered. Throws if the partition cannot be read. */
  get head(): ConsumedRecord | undefined {
    const record = this.records[this.at]
    if (record === undefined && this.failure !== null) throw this.failure.error
    return record
  }

  consume(): void {
    this.offset = (this.records[this.at++] as ConsumedRecord).offset + 1
    if (this.at === this.records.length) this.read()
  }

  /**
   * Skips transaction markers, and returns the offset of the next record that can arrive. Call it only at the start of
   * a timer callback, when no batch is in flight from the consumer.
   */
  skipMarkers(): number {
    const [position] = this.consumer.position
    if (this.head === undefined && position !== undefined) this.offset = Math.max(this.offset, position.offset)
    return this.offset
  }

  close(): void {
    this.consumer.close()
  }

  /** Starts reading the next batch. It is called only when no record is buffered, so at most one read is pending. */
  private read(): void {
    void this.batches
      .next()
      .then(
        ({ value, done }) => {
          if (done !== true) [this.records, this.at] = [value, 0]
          this.batchCount++
        },
        (error: unknown) => void (this.failure = { error }),
      )
      .then(this.changed)
  }
}
