import type { Client, ConsumedRecord, ConsumerPosition } from '@millrace/client'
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

/** The next records of a partition. There are none if only transaction markers or aborted records have followed. */
export interface Batch {
  readonly records: readonly ConsumedRecord[]
  /** The offset after the records and the transaction markers that follow them. */
  readonly end: number
  /** What was fetched, if the records are only those of one task. */
  readonly fetched?: Fetched
}

/** The source of a partition's batches. After `close`, there is no next one. */
export interface Feed {
  next(): Promise<Batch | undefined>
  close(): void
}

/** Reads a partition with a consumer of its own. */
export function openFeed(client: Client, { topic, partition, offset }: InputPosition, maxBytes = Infinity): Feed {
  const prefetchBytes = Math.ceil(Math.min(maxBytes, PREFETCH_BYTES))
  // Small batches rarely survive a minor GC. They do not help a shared reader, whose batches stay in the lookahead.
  const maxBatchRecords = maxBytes === Infinity ? 500 : undefined
  const consumer = client.consumer({ assign: [{ topic, partition, from: { offset } }], prefetchBytes, maxBatchRecords })
  const batches = consumer.batches({ includeEmpty: true })[Symbol.asyncIterator]()
  return {
    next: async () => {
      const { done, value } = await batches.next()
      return done ? undefined : { records: value, end: (consumer.position[0] as ConsumerPosition).offset }
    },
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
  readonly isMerged: boolean
  /** The offset after the last processed record, or `fetched` if none is left. */
  offset: number
  /** The `end` of the last batch. */
  fetched: number
  /** The last known end offset, including the records of open transactions and those behind them. */
  end = 0
  /** Whether enough records are buffered, so that no more are fetched. */
  isFull = false
  private readonly deps: InputDeps
  private readonly feed: Feed
  private readonly batches: { readonly records: readonly ConsumedRecord[]; readonly arrivedAt: number }[] = []
  private at = 0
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
    this.isMerged = deps.order !== undefined
    this.offset = this.fetched = offset
    this.feed = feed
    this.read()
  }

  /** The next record, if it is buffered. */
  get head(): ConsumedRecord | undefined {
    return this.batches[0]?.records[this.at]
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

  /** Since when known records have failed to arrive. A long time suggests that an open transaction hides them. */
  get awaitedSince(): number | null {
    return !this.isFull && this.fetched < this.awaited.end ? Math.max(this.awaited.at, this.fetchingSince) : null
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
    if (!this.isMerged && this.at < records.length) return
    this.deps.order?.shift(this.partition)
    if (this.at === records.length) {
      this.batches.shift()
      this.at = 0
    }
    if (this.batches.length === 0) this.offset = this.fetched
    if (this.isFull) this.read()
  }

  close(): void {
    this.feed.close()
  }

  /** Starts reading the next batch, unless enough are buffered. */
  private read(): void {
    const { order, changed, failed } = this.deps
    this.isFull = order?.isFull(this.partition) ?? this.batches.length > 0
    if (!this.isFull) this.receive().then(changed, failed)
  }

  private async receive(): Promise<void> {
    const { check, order, now } = this.deps
    this.fetchingSince = now()
    const batch = await this.feed.next()
    if (batch === undefined) return
    const { records, end, fetched } = batch
    if (records.length > 0) {
      const arrivedAt = now()
      await check?.(records)
      order?.add(records, await order.keysOf(records), fetched)
      this.batches.push({ records, arrivedAt })
    } else if (this.batches.length === 0) this.offset = end
    this.fetched = end
    this.read()
  }
}
