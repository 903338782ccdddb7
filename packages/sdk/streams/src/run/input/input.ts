import type { Client, ConsumedRecord } from '@millrace/client'
import type { Start, TaskOffsets } from '../resume/offset-metadata.ts'

export interface InputPosition {
  readonly topic: string
  readonly partition: number
  readonly offset: number
  /** Set if the task reads all partitions. */
  readonly merged?: {
    /** Undefined until the task has begun to read them. */
    readonly task: TaskOffsets | undefined
    readonly starts: readonly Start[]
    /** The group's offset in each partition for which this task commits. */
    readonly shown: ReadonlyMap<number, number>
  }
}

/** Returns a position for each partition that the task reads of a topic. */
export function eachPartition(position: InputPosition): InputPosition[] {
  const { topic, merged } = position
  return merged?.task?.offsets.map((offset, partition) => ({ topic, partition, offset })) ?? [position]
}

const PREFETCH_BYTES = 4 << 20

/** The source of a partition's batches. */
export interface Feed {
  /** Resolves with the next batch. After `close`, there is none. */
  next(): Promise<readonly ConsumedRecord[] | undefined>
  /** Returns the offset after the delivered records and the transaction markers that follow them, if it is known. */
  position(): number | undefined
  close(): void
}

interface FeedOptions {
  /** Rejects if a batch must not be delivered. */
  readonly check?: ((records: readonly ConsumedRecord[]) => Promise<void>) | undefined
  readonly prefetchBytes?: number
}

/** Reads a partition with a consumer of its own. */
export function openFeed(
  client: Client,
  { topic, partition, offset }: InputPosition,
  { check, prefetchBytes = PREFETCH_BYTES }: FeedOptions = {},
): Feed {
  const consumer = client.consumer({
    assign: [{ topic, partition, from: { offset } }],
    prefetchBytes: Math.ceil(Math.min(prefetchBytes, PREFETCH_BYTES)),
  })
  const batches: AsyncIterator<readonly ConsumedRecord[], undefined> = consumer.batches()[Symbol.asyncIterator]()
  let isChecking = false
  return {
    async next() {
      const { value } = await batches.next()
      if (check === undefined || value === undefined) return value
      isChecking = true
      await check(value)
      isChecking = false
      return value
    },
    position: () => (isChecking ? undefined : consumer.position[0]?.offset),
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
  private readonly now: () => number
  private readonly feed: Feed
  private readonly changed: () => void
  private records: readonly ConsumedRecord[] = []
  private at = 0
  private failure: { readonly error: unknown } | null = null

  constructor(
    feed: Feed,
    { topic, partition, offset }: InputPosition,
    changed: () => void,
    now: () => number = () => 0,
  ) {
    this.now = now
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
    if (this.at === this.records.length) this.read()
  }

  /**
   * Skips transaction markers, and returns the offset of the next record that can arrive. Call it only at the start of
   * a timer callback, when no batch is in flight from the consumer.
   */
  skipMarkers(): number {
    if (this.head === undefined) this.offset = Math.max(this.offset, this.feed.position() ?? 0)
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

  private receive(batch: readonly ConsumedRecord[]): void {
    this.arrivedAt = this.now()
    this.records = batch
    this.at = 0
    this.batchCount++
  }
}
