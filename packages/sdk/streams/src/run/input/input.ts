import type { Client, ConsumedRecord } from '@millrace/client'
import type { Fork } from '../resume/offset-metadata.ts'

export interface InputPosition {
  readonly topic: string
  readonly partition: number
  readonly offset: number
  /**
   * Set if the task reads all partitions. `tasks` is the number of tasks that do so. The lists are by partition, and
   * `offsets` is empty while the task waits for the forks of the others.
   */
  readonly scattered?: { readonly tasks: number; readonly offsets: readonly number[]; readonly forks: readonly Fork[] }
}

/** Returns a position for each partition that the task reads of a topic. */
export function eachPartition(position: InputPosition): InputPosition[] {
  const { topic, scattered } = position
  return scattered?.offsets.map((offset, partition) => ({ topic, partition, offset })) ?? [position]
}

/** Returns the records of a batch that belong to the task. */
export type Select = (records: readonly ConsumedRecord[]) => Promise<readonly ConsumedRecord[]>

export interface InputOptions {
  readonly select?: Select | undefined
  readonly now?: () => number
}

export const PREFETCH_BYTES = 4 << 20

/** The source of a partition's batches. */
export interface Feed {
  /** Resolves with the next batch. After `close`, there is none. */
  next(): Promise<readonly ConsumedRecord[] | undefined>
  /** Returns the offset after the delivered records and the transaction markers that follow them, if it is known. */
  position(): number | undefined
  close(): void
}

/** Reads a partition with a consumer of its own. */
export function openFeed(client: Client, { topic, partition, offset }: InputPosition): Feed {
  const consumer = client.consumer({ assign: [{ topic, partition, from: { offset } }], prefetchBytes: PREFETCH_BYTES })
  const batches: AsyncIterator<readonly ConsumedRecord[], undefined> = consumer.batches()[Symbol.asyncIterator]()
  return {
    next: async () => (await batches.next()).value,
    position: () => consumer.position[0]?.offset,
    close: () => consumer.close(),
  }
}

/** A partition that a task reads, with the current batch and the next one being prefetched. */
export class Input {
  readonly topic: string
  readonly partition: number
  /** The offset after the last processed record. */
  offset: number
  /** How many batches have arrived. */
  batchCount = 0
  /** When the current batch arrived. */
  arrivedAt = 0
  private readonly options: InputOptions
  private readonly feed: Feed
  private readonly changed: () => void
  private records: readonly ConsumedRecord[] = []
  private at = 0
  /** The offset after the current batch, including the records of other tasks. */
  private batchEnd = 0
  private isSelecting = false
  private failure: { readonly error: unknown } | null = null

  constructor(
    feed: Feed,
    { topic, partition, offset }: InputPosition,
    changed: () => void,
    options: InputOptions = {},
  ) {
    this.options = options
    this.topic = topic
    this.partition = partition
    this.offset = offset
    this.changed = changed
    this.feed = feed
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
    if (this.at < this.records.length) return
    this.offset = this.batchEnd
    this.read()
  }

  /**
   * Skips transaction markers, and returns the offset of the next record that can arrive. Call it only at the start of
   * a timer callback, when no batch is in flight from the consumer.
   */
  skipMarkers(): number {
    if (this.head === undefined && !this.isSelecting) this.offset = Math.max(this.offset, this.feed.position() ?? 0)
    return this.offset
  }

  close(): void {
    this.feed.close()
  }

  /** Starts reading the next batch. It is called only when no record is buffered, so at most one read is pending. */
  private read(): void {
    void this.feed
      .next()
      .then((batch) => batch && this.receive(batch))
      .then(this.changed, (error: unknown) => {
        this.failure = { error }
        this.changed()
      })
  }

  private async receive(batch: readonly ConsumedRecord[]): Promise<void> {
    const { select, now } = this.options
    this.arrivedAt = now?.() ?? 0
    this.isSelecting = true
    const records = select === undefined ? batch : await select(batch)
    this.isSelecting = false
    ;[this.records, this.at] = [records, 0]
    this.batchEnd = (batch.at(-1)?.offset ?? this.offset - 1) + 1
    this.batchCount++
    if (records.length > 0) return
    this.offset = this.batchEnd
    this.read()
  }
}
