import type { Client, ConsumedRecord } from '@millrace/client'
import type { Start, TaskOffsets } from '../resume/offset-metadata.ts'
import type { MergeOrder } from './merge-order.ts'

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
  /** Returns how much was fetched for the last batch, if that is more than its records. */
  lastBytes?(): number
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

interface Batch {
  readonly records: readonly ConsumedRecord[]
  readonly arrivedAt: number
}

interface InputDeps {
  readonly changed: () => void
  readonly now: () => number
  /** Set for a partition of a merged input, which is read as far ahead as the merge looks. */
  readonly order?: MergeOrder | undefined
}

/** A partition that a task reads, with its fetched batches. */
export class Input {
  readonly topic: string
  readonly partition: number
  /** The offset after the last processed record. */
  offset: number
  /** The offset after the last fetched record. */
  fetched: number
  /** How many batches have arrived. */
  batchCount = 0
  private readonly deps: InputDeps
  private readonly feed: Feed
  private readonly batches: Batch[] = []
  private at = 0
  private state: 'full' | 'fetching' | 'decoding keys' = 'full'
  private failure: { readonly error: unknown } | null = null

  constructor(feed: Feed, { topic, partition, offset }: InputPosition, deps: InputDeps) {
    this.deps = deps
    this.topic = topic
    this.partition = partition
    this.offset = this.fetched = offset
    this.feed = feed
    this.read()
  }

  /** The next record, if it is buffered. Throws if the partition cannot be read. */
  get head(): ConsumedRecord | undefined {
    if (this.failure !== null) throw this.failure.error
    return this.batches[0]?.records[this.at]
  }

  /** When the next record arrived. */
  get arrivedAt(): number {
    return this.batches[0]?.arrivedAt ?? 0
  }

  /** Whether enough records are buffered, so that no more are fetched. */
  get isFull(): boolean {
    return this.state === 'full'
  }

  consume(): void {
    const { records } = this.batches[0] as Batch
    this.offset = (records[this.at++] as ConsumedRecord).offset + 1
    this.deps.order?.shift(this.partition)
    if (this.at === records.length) {
      this.batches.shift()
      this.at = 0
    }
    if (this.state === 'full') this.read()
  }

  /**
   * Skips transaction markers, and returns the offset of the next record that can arrive. Call it only at the start of
   * a timer callback, when no batch is in flight from the consumer.
   */
  skipMarkers(): number {
    if (this.state === 'fetching') this.fetched = Math.max(this.fetched, this.feed.position() ?? 0)
    if (this.head === undefined) this.offset = this.fetched
    return this.fetched
  }

  close(): void {
    this.feed.close()
  }

  /** Starts reading the next batch, unless enough are buffered. */
  private read(): void {
    const { order, changed } = this.deps
    this.state = (order?.isFull(this.partition) ?? this.batches.length > 0) ? 'full' : 'fetching'
    if (this.state === 'full') return
    void this.feed
      .next()
      .then((batch) => batch && this.receive(batch))
      .then(changed, (error: unknown) => {
        this.failure = { error }
        changed()
      })
  }

  private async receive(records: readonly ConsumedRecord[]): Promise<void> {
    const { order, now } = this.deps
    this.state = 'decoding keys'
    const arrivedAt = now()
    order?.add(records, await order.keysOf(records), this.feed.lastBytes?.())
    this.batches.push({ records, arrivedAt })
    this.fetched = (records.at(-1) as ConsumedRecord).offset + 1
    this.batchCount++
    this.read()
  }
}
