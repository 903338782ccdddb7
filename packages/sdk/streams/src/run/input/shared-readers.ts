// A worker reads each partition of a merged input once, and divides its batches among the tasks. A task that lags too
// far behind the others gets a reader of its own, so it neither delays them nor makes the worker keep their batches.
import { getOrInsert } from '@millrace/base'
import type { Client, ConsumedRecord, TopicPartition } from '@millrace/client'
import { isPlausible } from '../../task/event-time.ts'
import type { ForeignRecord } from '../../task/merged-watermark.ts'
import { coalesce } from '../coalesce.ts'
import type { BoundedRun } from '../reprocessing/bounded-run.ts'
import type { World } from '../world.ts'
import { type Batch, type Feed, type InputPosition, openFeed } from './input.ts'
import { type Fetched, withSize } from './merge-order.ts'

/** How much the readers of all partitions of a topic keep for slower tasks. Each keeps at least one batch. */
const WINDOW_BYTES = 32 << 20
/**
 * How long a new reader also keeps the batches that all its tasks have taken, for the tasks that are still starting.
 */
const START_MS = 2_000

export interface SharedReadersDeps {
  readonly world: World
  readonly client: Client
  /** Returns the task of each record. */
  readonly tasksOf: (topic: string, records: readonly ConsumedRecord[]) => Promise<readonly number[]>
  readonly windowBytes?: number
  readonly bound?: Pick<BoundedRun, 'endOffsets'> | undefined
}

interface SharedBatch extends Batch, Fetched {
  readonly byTask: ReadonlyMap<number, readonly ConsumedRecord[]>
  /** Stands for the records of other tasks, so that each task's offset and watermark reach the end of the batch. */
  readonly foreign: ForeignRecord
}

interface Cursor {
  offset: number
}

/** The readers of the merged inputs of a worker. */
export class SharedReaders {
  private readonly deps: SharedReadersDeps
  /** The readers of each partition, oldest first. */
  private readonly readers = new Map<string, Set<Reader>>()
  private readonly endChecks = new Map<string, () => Promise<readonly (number | null)[]>>()

  constructor(deps: SharedReadersDeps) {
    this.deps = deps
  }

  /** Returns the records of one task in one of the `size` partitions of the topic with this ID. */
  feed(position: InputPosition, { task, topicId, size }: { task: number; topicId: string; size: number }): Feed {
    const readers = getOrInsert(this.readers, `${topicId} ${position.partition}`, () => new Set())
    const cursor = { offset: position.offset }
    let [reader, isClosed]: [Reader | undefined, boolean] = [undefined, false]
    const leave = (): unknown => reader?.leave(cursor) === 0 && readers.delete(reader)
    return {
      next: async () => {
        if (isClosed) return undefined
        const { offset } = cursor
        const covering = readers.values().find((other) => other.covers(offset))
        if (covering !== reader) leave()
        reader = covering ?? new Reader(this.deps, { ...position, offset }, size)
        readers.add(reader)
        const batch = await reader.batchAt(cursor)
        if (batch === undefined) return undefined
        cursor.offset = batch.end
        const own = batch.byTask.get(task) ?? []
        const all = own.at(-1) === batch.records.at(-1) ? own : [...own, batch.foreign]
        const records = (all[0]?.offset ?? offset) < offset ? all.filter((record) => record.offset >= offset) : all
        return { records, end: batch.end, fetched: batch }
      },
      close: () => {
        isClosed = true
        leave()
      },
    }
  }

  /** Fetches the end offsets of partitions. The tasks ask at about the same time, and share the request. */
  endOffsets(partitions: readonly TopicPartition[]): Promise<readonly (number | null)[]> {
    const id = partitions.map(({ topic, partition }) => `${topic} ${partition}`).join()
    const { client, bound } = this.deps
    const fetch = () => bound?.endOffsets(partitions) ?? client.admin.partitionOffsets(partitions, 'latest')
    return getOrInsert(this.endChecks, id, () => coalesce(fetch))()
  }
}

/** A consumer of one partition, with the latest batches that it has delivered. */
class Reader {
  private readonly deps: SharedReadersDeps
  private readonly topic: string
  private readonly feed: Feed
  private readonly maxBytes: number
  private readonly openedAt: number
  private readonly cursors = new Set<Cursor>()
  private readonly batches: SharedBatch[] = []
  /** The offsets from which and up to which `batches` has all records. */
  private from: number
  private end: number
  private bytes = 0
  private reading: Promise<SharedBatch | undefined> | null = null
  private hasFailed = false

  constructor(deps: SharedReadersDeps, position: InputPosition, partitions: number) {
    this.deps = deps
    this.topic = position.topic
    this.maxBytes = (deps.windowBytes ?? WINDOW_BYTES) / partitions
    this.feed = openFeed(deps.client, position, this.maxBytes)
    this.openedAt = deps.world.now()
    this.from = this.end = position.offset
  }

  /** Returns the number of tasks that are left. The last one closes the reader. */
  leave(cursor: Cursor): number {
    this.cursors.delete(cursor)
    if (this.cursors.size === 0) this.feed.close()
    return this.cursors.size
  }

  covers(offset: number): boolean {
    return !this.hasFailed && this.from <= offset && offset <= this.end
  }

  /** Resolves with the batch that has a task's next record, which the reader must cover. */
  async batchAt(cursor: Cursor): Promise<SharedBatch | undefined> {
    this.cursors.add(cursor)
    return this.batches.find(({ end }) => end > cursor.offset) ?? (this.reading ??= this.read())
  }

  private async read(): Promise<SharedBatch | undefined> {
    try {
      const next = await this.feed.next()
      if (next === undefined) return undefined
      const batch = divide(next, await this.deps.tasksOf(this.topic, next.records), this.deps.world.wallMs())
      this.append(batch)
      this.reading = null
      return batch
    } catch (error) {
      this.hasFailed = true
      throw error
    }
  }

  private append(batch: SharedBatch): void {
    const { batches } = this
    const isStarting = this.deps.world.now() - this.openedAt < START_MS
    const passed = isStarting ? -1 : Math.min(...this.cursors.values().map(({ offset }) => offset))
    this.bytes += batch.bytes
    for (let first = batches[0]; first && (first.end <= passed || this.bytes > this.maxBytes); first = batches[0]) {
      this.bytes -= first.bytes
      this.from = first.end
      batches.shift()
    }
    batches.push(batch)
    this.end = batch.end
  }
}

function divide({ records, end }: Batch, tasks: readonly number[], now: number): SharedBatch {
  let latest: ConsumedRecord | undefined
  for (const record of records) {
    const { value, timestamp } = record
    if (value !== null && timestamp >= (latest?.timestamp ?? -1) && isPlausible(timestamp, now)) latest = record
  }
  const { topic = '', partition = 0, offset = -1 } = records.at(-1) ?? {}
  const { value = null, timestamp = -1, headers = [] } = latest ?? {}
  const foreign = { topic, partition, offset, key: null, value, timestamp, headers, isForeign: true } as const
  return { ...withSize(records), end, byTask: Map.groupBy(records, (_, at) => tasks[at] as number), foreign }
}
