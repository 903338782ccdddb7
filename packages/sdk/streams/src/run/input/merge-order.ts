// Merges the partitions of a topic so that each partition keeps its order, and a key's records in different partitions
// follow their timestamps. Comparing the next records is not enough, because producers leave partitions unsorted: with
// [x at 5, k at 0] and [k at 2], the lowest next record is the newer one of k.
import { Fifo, getOrInsert } from '@millrace/base'
import type { ConsumedRecord } from '@millrace/client'
import type { SourceNode } from '../../graph/node.ts'
import type { Topology } from '../../graph/topology.ts'
import { MAX_AHEAD_MS } from '../../task/event-time.ts'
import { latin1 } from '../../task/keys.ts'
import { isForeign } from '../../task/merged-watermark.ts'
import { canonicalEncoding, encodeKeys } from '../partitions/key-encoder.ts'

/** How far the merge looks ahead in one partition, and in all of them together. */
const LOOKAHEAD_BYTES = { partition: 1 << 20, topic: 32 << 20 }
/** The approximate memory of a batch, or of a record without its key, value and headers. */
const RECORD_BYTES = 100

interface Entry {
  readonly record: ConsumedRecord
  readonly key: Uint8Array | null
  /** How much of the partition was added before this record. */
  readonly position: number
  /** Set once the entry is indexed: the records of its key, in one list for each partition that has any. */
  ofKey: Fifo<ConsumedRecord>[] | null
}

class Queue {
  readonly entries = new Fifo<Entry>()
  /** How many of the entries are in the index of keys. */
  indexed = 0
  /** How much of the partition was added. */
  position = 0
  /** The timestamp of the task's last record, and the position from which its records are sorted by timestamp. */
  readonly sorted = { timestamp: -Infinity, from: 0 }
  /** The fetched batches that contain the entries, with the records of all tasks. */
  readonly fetched: (readonly ConsumedRecord[])[] = []
  /** The median timestamp in the lookahead, and the offset at which it is computed again. */
  median = { timestamp: Infinity, until: 0 }
}

/** A batch as it was fetched, with its approximate memory. */
export interface Fetched {
  readonly records: readonly ConsumedRecord[]
  readonly bytes: number
}

export function withSize(records: readonly ConsumedRecord[]): Fetched {
  let bytes = RECORD_BYTES
  for (const { key, value, headers } of records) {
    bytes += RECORD_BYTES + (key?.length ?? 0) + (value?.length ?? 0)
    for (const header of headers) bytes += header.value?.length ?? 0
  }
  return { records, bytes }
}

/** The fetched records of all partitions of a topic. */
export class MergeOrder {
  private readonly source: SourceNode
  private readonly queues: readonly Queue[]
  private readonly lookaheadBytes: number
  private readonly keys = new Map<string, Fifo<ConsumedRecord>[]>()
  private ownCount = 0

  constructor({ nodes }: Pick<Topology, 'nodes'>, topic: string, partitions: number) {
    this.source = nodes.find((node) => node.kind === 'source' && node.topic === topic) as SourceNode
    this.queues = Array.from({ length: partitions }, () => new Queue())
    this.lookaheadBytes = Math.min(LOOKAHEAD_BYTES.partition, LOOKAHEAD_BYTES.topic / partitions)
  }

  /** Resolves with the bytes in which equal keys are equal, for `add`. */
  keysOf(records: readonly ConsumedRecord[]): Promise<(Uint8Array | null)[]> {
    return encodeKeys(this.source, canonicalEncoding(this.source.key), records)
  }

  /** Appends the task's records of a batch of one partition. */
  add(records: readonly ConsumedRecord[], keys: readonly (Uint8Array | null)[], batch = withSize(records)): void {
    const queue = this.queues[(records[0] as ConsumedRecord).partition] as Queue
    queue.fetched.push(batch.records)
    for (let at = 0; at < records.length; at++) {
      const record = records[at] as ConsumedRecord
      const { position, sorted } = queue
      queue.entries.push({ record, key: keys[at] ?? null, position, ofKey: null })
      queue.position += batch.bytes / records.length
      if (isForeign(record)) continue
      this.ownCount++
      if (record.timestamp < sorted.timestamp) sorted.from = position
      sorted.timestamp = record.timestamp
    }
  }

  /** Whether any record is the task's own. The others are `ForeignRecord`s. */
  get hasOwn(): boolean {
    return this.ownCount > 0
  }

  /** Whether enough of a partition is fetched to choose a record without seeing the rest of it. */
  isFull(partition: number): boolean {
    const { entries, position } = this.queues[partition] as Queue
    return position - (entries.first?.position ?? position) >= this.lookaheadBytes
  }

  /**
   * Returns the oldest of the partitions' next records, preferring those whose key has no older record elsewhere. If
   * none is such, the two orders contradict each other, and that of the partitions wins.
   */
  first(now: number): ConsumedRecord | undefined {
    let best: ConsumedRecord | undefined
    let bestTime = Infinity
    let isBestFree = false
    // While all partitions are sorted, no record is older than the oldest next one, so the keys do not matter.
    if (this.queues.some(({ entries, sorted }) => (entries.first?.position ?? Infinity) < sorted.from)) this.index()
    for (const { entries } of this.queues) {
      const entry = entries.first
      if (entry === undefined) continue
      const { record } = entry
      const timestamp = isForeign(record) ? -Infinity : this.timestampOf(record)
      // A timestamp far in the future would block the rest of its partition.
      const time = timestamp > now + MAX_AHEAD_MS ? -Infinity : timestamp
      if (time !== timestamp) this.index()
      const precedes = (own: ConsumedRecord) => (own.timestamp - timestamp || own.partition - record.partition) < 0
      const isFree = !entry.ofKey?.some(({ first }) => precedes(first as ConsumedRecord))
      if (isFree === isBestFree ? time >= bestTime : isBestFree) continue
      best = record
      bestTime = time
      isBestFree = isFree
    }
    return best
  }

  /** Removes the next record of a partition. */
  shift(partition: number): void {
    const queue = this.queues[partition] as Queue
    const { record, key, ofKey } = queue.entries.shift() as Entry
    if (!isForeign(record)) this.ownCount--
    if (record.offset === queue.fetched[0]?.at(-1)?.offset) queue.fetched.shift()
    if (queue.indexed > 0) queue.indexed--
    const own = ofKey?.find(({ first }) => first === record)
    own?.shift()
    if (own?.length === 0) ofKey?.splice(ofKey.indexOf(own), 1)
    if (ofKey?.length === 0) this.keys.delete(latin1(key as Uint8Array))
  }

  /** Adds the entries that are not indexed yet to `keys`. */
  private index(): void {
    for (const [partition, queue] of this.queues.entries())
      while (queue.indexed < queue.entries.length) {
        const entry = queue.entries.at(queue.indexed++) as Entry
        const lists = (entry.ofKey = entry.key && getOrInsert(this.keys, latin1(entry.key), () => []))
        let own = lists?.find(({ first }) => first?.partition === partition)
        if (own === undefined) lists?.push((own = new Fifo()))
        own?.push(entry.record)
      }
  }

  /**
   * A partition's next record was written before those behind it. If most of them are older, its clock was fast, and
   * waiting for its timestamp would let other partitions overtake the keys beyond the lookahead. It thus counts as no
   * newer than their median. Their minimum would let one slow clock pull the records before it ahead.
   */
  private timestampOf({ partition, offset, timestamp }: ConsumedRecord): number {
    if (!this.isFull(partition)) return timestamp
    const queue = this.queues[partition] as Queue
    if (offset >= queue.median.until) queue.median = medianBehind(queue, offset)
    return Math.min(timestamp, queue.median.timestamp)
  }
}

/** Returns the median timestamp after `offset`. Skips the sort if no record in the next quarter is above the median. */
function medianBehind({ fetched }: Queue, offset: number): Queue['median'] {
  const records = ([] as ConsumedRecord[]).concat(...fetched)
  const from = records.findIndex((other) => other.offset >= offset)
  const behind = records.slice(from + 1)
  const quarter = behind.length >> 2
  let [newest, older] = [-Infinity, 0]
  for (let at = from; at <= from + quarter; at++) newest = Math.max(newest, (records[at] as ConsumedRecord).timestamp)
  for (const { timestamp } of behind) if (timestamp < newest) older++
  const sorted = older > behind.length >> 1 ? Float64Array.from(behind, ({ timestamp }) => timestamp).sort() : []
  return { timestamp: sorted[behind.length >> 1] ?? Infinity, until: behind[quarter]?.offset ?? 0 }
}
