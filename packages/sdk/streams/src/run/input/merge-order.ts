// Merges the partitions of a topic so that each partition keeps its order, and a key's records in different partitions
// follow their timestamps. Comparing the next records is not enough, because producers leave partitions unsorted: with
// [x at 5, k at 0] and [k at 2], the lowest next record is the newer one of k.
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
  /** How much of the partition was added before this record. */
  readonly position: number
  /** For each partition that has the key, its next record there. All entries of a key share the list. */
  rivals: Entry[]
  readonly key: string | null
  next: Entry | null
  nextOfKey: Entry | null
  /** The last record of the key in the partition. It is valid while this entry is in `rivals`. */
  lastOfKey: Entry | null
}

interface Queue {
  first: Entry | null
  last: Entry | null
  /** How much of the partition was added. */
  position: number
  /** The fetched batches from that of `first` on, with the records of all tasks. */
  readonly fetched: (readonly ConsumedRecord[])[]
  /** The median timestamp in the lookahead, and the offset at which it is computed again. */
  median?: { readonly timestamp: number; readonly until: number }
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
  private readonly keys = new Map<string, Entry[]>()
  private ownCount = 0

  constructor({ nodes }: Pick<Topology, 'nodes'>, topic: string, partitions: number) {
    this.source = nodes.find((node) => node.kind === 'source' && node.topic === topic) as SourceNode
    this.queues = Array.from({ length: partitions }, () => ({ first: null, last: null, position: 0, fetched: [] }))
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
      const [record, bytes] = [records[at] as ConsumedRecord, keys[at]]
      const key = bytes ? latin1(bytes) : null
      const known = key === null ? undefined : this.keys.get(key)
      const own = known?.find((rival) => rival.record.partition === record.partition)
      const { position } = queue
      const entry: Entry = { record, position, rivals: known ?? [], key, next: null, nextOfKey: null, lastOfKey: null }
      if (known === undefined) {
        entry.rivals = [entry]
        if (key !== null) this.keys.set(key, entry.rivals)
      } else if (own === undefined) known.push(entry)
      else {
        const last = own.lastOfKey ?? own
        last.nextOfKey = entry
        own.lastOfKey = entry
      }
      if (queue.last === null) queue.first = entry
      else queue.last.next = entry
      queue.last = entry
      if (!isForeign(record)) this.ownCount++
      queue.position += batch.bytes / records.length
    }
  }

  /** Whether any record is the task's own. The others are `ForeignRecord`s. */
  get hasOwn(): boolean {
    return this.ownCount > 0
  }

  /** Whether enough of a partition is fetched to choose a record without seeing the rest of it. */
  isFull(partition: number): boolean {
    const { first, position } = this.queues[partition] as Queue
    return first !== null && position - first.position >= this.lookaheadBytes
  }

  /**
   * Returns the oldest of the partitions' next records, preferring those whose key has no older record elsewhere. If
   * none is such, the two orders contradict each other, and that of the partitions wins.
   */
  first(now: number): ConsumedRecord | undefined {
    let best: ConsumedRecord | undefined
    let bestTime = Infinity
    let isBestFree = false
    for (const { first: entry } of this.queues) {
      if (entry === null) continue
      const { record, rivals } = entry
      const timestamp = isForeign(record) ? -Infinity : this.timestampOf(record)
      // A timestamp far in the future would block the rest of its partition.
      const time = timestamp > now + MAX_AHEAD_MS ? -Infinity : timestamp
      const isFree = rivals.length === 1 || !rivals.some((rival) => precedes(rival.record, timestamp, record.partition))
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
    const entry = queue.first as Entry
    const { rivals, key, next, nextOfKey } = entry
    if (!isForeign(entry.record)) this.ownCount--
    if (entry.record.offset === queue.fetched[0]?.at(-1)?.offset) queue.fetched.shift()
    queue.first = next
    if (next === null) queue.last = null
    if (nextOfKey !== null) {
      nextOfKey.lastOfKey = entry.lastOfKey
      rivals[rivals.indexOf(entry)] = nextOfKey
    } else if (rivals.length > 1) rivals.splice(rivals.indexOf(entry), 1)
    else if (key !== null) this.keys.delete(key)
  }

  /**
   * A partition's next record was written before those behind it. If most of them are older, its clock was fast, and
   * waiting for its timestamp would let other partitions overtake the keys beyond the lookahead. It thus counts as no
   * newer than their median. Their minimum would let one slow clock pull the records before it ahead.
   */
  private timestampOf({ partition, offset, timestamp }: ConsumedRecord): number {
    if (!this.isFull(partition)) return timestamp
    const queue = this.queues[partition] as Queue
    if (queue.median === undefined || offset >= queue.median.until) {
      const behind = ([] as ConsumedRecord[]).concat(...queue.fetched).filter((other) => other.offset > offset)
      const sorted = new Float64Array(behind.map((other) => other.timestamp)).toSorted()
      queue.median = {
        timestamp: sorted[behind.length >> 1] ?? Infinity,
        until: behind[behind.length >> 2]?.offset ?? 0,
      }
    }
    return Math.min(timestamp, queue.median.timestamp)
  }
}

function precedes(record: ConsumedRecord, timestamp: number, partition: number): boolean {
  return record.timestamp < timestamp || (record.timestamp === timestamp && record.partition < partition)
}
