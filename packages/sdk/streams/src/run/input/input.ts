import type { Client, ConsumedRecord } from '@millrace/client'
import type { Start, TaskOffsets } from '../resume/offset-metadata.ts'
import type { Fetched, MergeOrder } from './merge-order.ts'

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
  /** Returns what was fetched for the last batch, if that is more than its records. */
  lastFetched?(): Fetched | undefined
  close(): void
}

/** Reads a partition with a consumer of its own. */
export function openFeed(client: Client, { topic, partition, offset }: InputPosition, maxBytes = Infinity): Feed {
  const consumer = client.consumer({
    assign: [{ topic, partition, from: { offset } }],
    prefetchBytes: Math.ceil(Math.min(maxBytes, PREFETCH_BYTES)),
  })
  const batches: AsyncIterator<readonly ConsumedRecord[], undefined> = consumer.batches()[Symbol.asyncIterator]()
  return {
    next: async () => (await batches.next()).value,
    position: () => consumer.position[0]?.offset,
    close: () => consumer.close(),
  }
}

interface InputDeps {
  readonly changed: () => void
  readonly failed: (error: unknown) => void
  readonly now: () => number
  /** Rejects if a batch must not be processed. */
  readonly check?: (records: readonly ConsumedRecord[]) => Promise<void> | undefined
  /** Set for a partition of a merged input, which is read as far ahead as the merge looks. */
  readonly order?: MergeOrder | undefined
}

/** A partition that a task reads, with its fetched batches and what is known about its end. */
export class Input {
  readonly topic: string
  readonly partition: number
  /** The offset after the last processed record. */
  offset: number
  /** The offset after the last fetched record. */
  fetched: number
  /** The last known end offset, including the records of open transactions and those behind them. */
  end = 0
  private readonly deps: InputDeps
  private readonly feed: Feed
  private readonly batches: { readonly records: readonly ConsumedRecord[]; readonly arrivedAt: number }[] = []
  private at = 0
  private state: 'full' | 'fetching' | 'decoding keys' | 'failed' = 'full'
  /**
   * An end offset, and when it was requested. It is replaced only once it is reached, because a partition with
   * overlapping transactions is never read to its current end.
   */
  private awaited = { end: 0, at: -Infinity }
  /** The `readAsOf` from before `awaited`. */
  private passedAt = -Infinity
  /** An end offset that the task has not processed yet, and when it became known. */
  private backlog = { end: 0, at: 0 }
  private fetchingSince = -Infinity

  constructor(feed: Feed, { topic, partition, offset }: InputPosition, deps: InputDeps) {
    this.deps = deps
    this.topic = topic
    this.partition = partition
    this.offset = this.fetched = offset
    this.feed = feed
    this.read()
  }

  /** The next record, if it is buffered. */
  get head(): ConsumedRecord | undefined {
    return this.batches[0]?.records[this.at]
  }

  get isMerged(): boolean {
    return this.deps.order !== undefined
  }

  /** Whether enough records are buffered, so that no more are fetched. */
  get isFull(): boolean {
    return this.state === 'full'
  }

  /**
   * The earliest time at which `head` is known to have existed. A backlog thus waits once for the other partitions, and
   * not once for each of its batches.
   */
  get writtenBy(): number {
    const { head, backlog, batches } = this
    return Math.min(batches[0]?.arrivedAt ?? Infinity, head && head.offset < backlog.end ? backlog.at : Infinity)
  }

  /** A time before which all records that were written to the partition have been fetched. */
  get readAsOf(): number {
    return this.fetched >= this.awaited.end ? Math.max(this.awaited.at, this.passedAt) : this.passedAt
  }

  /** Whether known records have failed to arrive since a time, which suggests that an open transaction hides them. */
  isHeld(since: number): boolean {
    return !this.isFull && this.fetched < this.awaited.end && Math.max(this.awaited.at, this.fetchingSince) < since
  }

  /** Notes the end offset that was requested `at` a time. The records from `stable` on are not waited for. */
  noteEnd(end: number, at: number, stable = end): void {
    this.end = end
    if ((this.head ?? this).offset >= this.backlog.end) this.backlog = { end, at: this.deps.now() }
    this.passedAt = this.fetched >= stable ? at : this.readAsOf
    if (this.fetched >= Math.min(end, this.awaited.end)) this.awaited = { end, at }
  }

  consume(): void {
    const records = this.batches[0]?.records ?? []
    this.offset = (records[this.at++] as ConsumedRecord).offset + 1
    this.deps.order?.shift(this.partition)
    if (this.at === records.length) {
      this.batches.shift()
      this.at = 0
    }
    if (this.state === 'full') this.read()
  }

  /** Call it only at the start of a timer callback, when no batch is in flight from the consumer. */
  skipMarkers(): void {
    if (this.state === 'fetching') this.fetched = Math.max(this.fetched, this.feed.position() ?? 0)
    if (this.head === undefined) this.offset = this.fetched
  }

  close(): void {
    this.feed.close()
  }

  /** Starts reading the next batch, unless enough are buffered. */
  private read(): void {
    const { order, changed, failed } = this.deps
    this.state = (order?.isFull(this.partition) ?? this.batches.length > 0) ? 'full' : 'fetching'
    if (this.state === 'full') return
    this.receive().then(changed, (error: unknown) => {
      this.state = 'failed'
      failed(error)
    })
  }

  private async receive(): Promise<void> {
    const { check, order, now } = this.deps
    this.fetchingSince = now()
    const records = await this.feed.next()
    if (records === undefined) return
    this.state = 'decoding keys'
    const arrivedAt = now()
    await check?.(records)
    order?.add(records, await order.keysOf(records), this.feed.lastFetched?.())
    this.batches.push({ records, arrivedAt })
    this.fetched = (records.at(-1) as ConsumedRecord).offset + 1
    this.read()
  }
}
