import type { Client, ConsumedRecord, Consumer } from '@millrace/client'
import type { World } from '../world.ts'
import { type Feed, type InputPosition, PREFETCH_BYTES } from './input.ts'

/** How much may be queued for all partitions together. Each partition can exceed its share by one batch. */
const QUEUED_BYTES = 4 * PREFETCH_BYTES
/** The approximate memory of a record without its key, value and headers. */
const RECORD_BYTES = 100
/** A partition that resumes has to wait for the pending fetch, so fetches must not wait long. */
const MAX_WAIT_MS = 100

type Batch = readonly ConsumedRecord[]

interface Queue {
  readonly topicPartition: { readonly topic: string; readonly partition: number }
  readonly batches: Batch[]
  bytes: number
  /** The offset after the last queued record, while the consumer is elsewhere. */
  resumeAt: number | null
  waiting: PromiseWithResolvers<Batch | undefined> | null
}

/**
 * Reads all partitions of a topic with one consumer, although the task takes their batches in an order of its own. If a
 * partition's queue is full, the consumer skips to the end of that partition, and returns when the queue is empty.
 */
export class SharedConsumer {
  private readonly world: World
  private readonly consumer: Consumer
  private readonly batches: AsyncIterator<Batch>
  private readonly queues: readonly Queue[]
  private readonly maxBytes: number
  private positions: Map<number, number> | null = null
  private isReading = false
  private failure: { readonly error: unknown } | null = null

  /** `positions` is ordered by partition. */
  constructor(
    { world, client }: { readonly world: World; readonly client: Client },
    positions: readonly InputPosition[],
    queuedBytes = QUEUED_BYTES,
  ) {
    const assign = positions.map(({ topic, partition, offset }) => ({ topic, partition, from: { offset } }))
    this.world = world
    this.consumer = client.consumer({ assign, prefetchBytes: PREFETCH_BYTES, maxWaitMs: MAX_WAIT_MS })
    this.batches = this.consumer.batches()[Symbol.asyncIterator]()
    this.maxBytes = queuedBytes / positions.length
    this.queues = positions.map(({ topic, partition }) => ({
      topicPartition: { topic, partition },
      batches: [],
      bytes: 0,
      resumeAt: null,
      waiting: null,
    }))
  }

  feed(partition: number): Feed {
    const queue = this.queues[partition] as Queue
    return {
      next: () => this.take(queue),
      position: () => (queue.waiting === null || queue.resumeAt !== null ? undefined : this.positionOf(partition)),
      close: () => this.consumer.close(),
    }
  }

  /** The task asks for all partitions in a row, and the consumer lists them all for each call, so the list is kept. */
  private positionOf(wanted: number): number | undefined {
    if (this.positions === null) void Promise.resolve().then(() => (this.positions = null))
    this.positions ??= new Map(this.consumer.position.map(({ partition, offset }) => [partition, offset]))
    return this.positions.get(wanted)
  }

  private async take(queue: Queue): Promise<Batch | undefined> {
    if (this.failure !== null) throw this.failure.error
    const batch = queue.batches.shift()
    if (batch === undefined) {
      queue.waiting = Promise.withResolvers()
      if (!this.isReading) this.read().catch(this.fail)
      return queue.waiting.promise
    }
    queue.bytes -= sizeOf(batch)
    const { resumeAt: offset } = queue
    // At the start of a timer callback, no batch from the end of the partition is in flight from the consumer.
    if (offset !== null && queue.batches.length === 0)
      this.world.after(0, () => {
        queue.resumeAt = null
        this.positions = null
        this.consumer.seek(queue.topicPartition, { offset }).catch(this.fail)
      })
    return batch
  }

  private async read(): Promise<void> {
    this.isReading = true
    while (this.queues.some(({ waiting }) => waiting !== null)) {
      const { value, done } = await this.batches.next()
      if (done === true) return
      this.receive(value)
    }
    this.isReading = false
  }

  private receive(batch: Batch): void {
    const { partition, offset } = batch.at(-1) as ConsumedRecord
    const queue = this.queues[partition] as Queue
    const { waiting } = queue
    if (queue.resumeAt !== null) return
    queue.waiting = null
    if (waiting !== null) return waiting.resolve(batch)
    queue.batches.push(batch)
    queue.bytes += sizeOf(batch)
    if (queue.bytes < this.maxBytes) return
    queue.resumeAt = offset + 1
    this.consumer.seek(queue.topicPartition, 'latest').catch(this.fail)
  }

  private readonly fail = (error: unknown): void => {
    this.failure ??= { error }
    for (const { waiting } of this.queues) waiting?.reject(error)
  }
}

function sizeOf(batch: Batch): number {
  let bytes = 0
  for (const { key, value, headers } of batch) {
    bytes += RECORD_BYTES + (key?.length ?? 0) + (value?.length ?? 0)
    for (const header of headers) bytes += header.value?.length ?? 0
  }
  return bytes
}
