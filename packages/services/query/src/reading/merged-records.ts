import type { Client, ConsumedRecord } from '@millrace/client'
import { type OffsetRange, countOffsets, readRanges, type Side } from './ranges.ts'
import { type SizedRecord, PartitionRecords, type Budget } from './partition-records.ts'
import { recordBytes, copyRecord, withoutData } from './sizes.ts'

interface MergeOptions {
  readonly side: Side
  readonly count: number
  /** No more records are added once the result has reached this many bytes. Default: no limit. */
  readonly maxBytes?: number | undefined
  readonly signal?: AbortSignal | undefined
  /**
   * Returns the form in which a record stays in memory until reading ends: either the whole record, or only its
   * position and timestamp. The function may throw to abort the read.
   */
  readonly keep?: ((record: ConsumedRecord) => ConsumedRecord) | undefined
}

/** Records merged by timestamp. Within a partition, they stay in offset order. */
export interface MergedRecords {
  readonly records: readonly ConsumedRecord[]
  /** The parts of the ranges that the result does not cover. */
  readonly rest: readonly OffsetRange[]
  /** Whether `maxBytes` has left records out. */
  readonly isFull: boolean
}

/**
 * The memory limit for candidate records, as a multiple of the result's size limit. Beyond this limit only the records'
 * positions are kept, and the selected records are fetched again at the end.
 */
const KEPT_RESULTS = 3
/**
 * The limit on bytes fetched from partitions that have already supplied enough records. Once it is reached, reading
 * continues without those partitions.
 */
const MAX_WASTED_BYTES = 4e6

/**
 * Reads the newest or oldest records across partitions. It fetches few records beyond those that it returns, even if
 * compaction and transactions have left gaps in the offsets.
 */
export async function readMerged(
  client: Client,
  ranges: readonly OffsetRange[],
  { side, count, maxBytes = Number.POSITIVE_INFINITY, signal, keep = (record) => record }: MergeOptions,
): Promise<MergedRecords> {
  const size = Math.ceil(count / Math.max(1, ranges.filter(({ start, end }) => end > start).length))
  const partitions = ranges.map((range) => new PartitionRecords(range, side, size))
  let keptBytes = 0
  const kept = (record: ConsumedRecord): ConsumedRecord => {
    if (maxBytes === Number.POSITIVE_INFINITY) return keep(record)
    keptBytes += recordBytes(record)
    return keep(keptBytes > KEPT_RESULTS * maxBytes ? withoutData(record) : copyRecord(record))
  }
  let open = count === 0 ? [] : partitions.filter(({ isAtEnd }) => !isAtEnd)
  let taken: readonly SizedRecord[] = []
  while (open.length > 0) {
    await readWindows(client, open, { budget: { count, bytes: maxBytes / open.length }, signal, keep: kept })
    const all = mergeOrder(
      partitions.map((reader) => reader.records),
      side,
    )
    taken = withinBytes(all.slice(0, count), maxBytes)
    const counts = Map.groupBy(taken, ({ record }) => record.partition)
    for (const reader of partitions) reader.taken = counts.get(reader.range.partition)?.length ?? 0
    // If all records read from a partition so far made it into the result, its next records might too, so keep reading
    // that partition.
    open = partitions.filter((reader) => !reader.isAtEnd && reader.taken === reader.records.length)
    if (taken.reduce((sum, { bytes }) => sum + bytes, 0) >= maxBytes)
      open = open.filter((reader) => reader.records.at(-1) !== taken.at(-1))
  }
  const rest = partitions.map((reader) => reader.rest)
  const chosen = (side === 'newest' ? taken.toReversed() : taken).map(({ record }) => record)
  const records = keptBytes > KEPT_RESULTS * maxBytes ? await readAgain(client, chosen, signal) : chosen
  return { records, rest, isFull: taken.length < count && countOffsets(rest) > 0 }
}

function withinBytes(records: readonly SizedRecord[], maxBytes: number): readonly SizedRecord[] {
  let sum = 0
  const last = records.findIndex(({ bytes }) => (sum += bytes) >= maxBytes)
  return last === -1 ? records : records.slice(0, last + 1)
}

interface Round extends Pick<MergeOptions, 'signal'> {
  readonly budget: Budget
  readonly keep: (record: ConsumedRecord) => ConsumedRecord
}

/**
 * Reads the next range of offsets (a window) from each partition. Reading a partition stops early once it has supplied
 * enough records.
 */
async function readWindows(
  client: Client,
  partitions: readonly PartitionRecords[],
  { budget, signal, keep }: Round,
): Promise<void> {
  const byNumber = new Map(partitions.map((reader) => [reader.range.partition, reader]))
  const reading = new Set(partitions)
  await Promise.all(partitions.map((reader) => reader.beginWindow(client, budget)))
  while (reading.size > 0) {
    const windows = Array.from(reading, (reader) => reader.unread)
    let wastedBytes = 0
    for await (const records of readRanges(client, windows, { signal, maxRecords: budget.count + 1 })) {
      const own = byNumber.get((records[0] as ConsumedRecord).partition) as PartitionRecords
      for (const record of records)
        if (!own.add(record, keep)) {
          reading.delete(own)
          wastedBytes += 1 + recordBytes(record)
        }
      if (reading.size === 0 || wastedBytes > MAX_WASTED_BYTES) break
    }
    signal?.throwIfAborted()
    if (wastedBytes <= MAX_WASTED_BYTES) break
  }
  for (const reader of partitions) reader.endWindow()
}

/** Refetches the records whose data was dropped. Records that have since been deleted are omitted. */
async function readAgain(
  client: Client,
  records: readonly ConsumedRecord[],
  signal: AbortSignal | undefined,
): Promise<readonly ConsumedRecord[]> {
  const ranges = Array.from(Map.groupBy(records, ({ partition }) => partition).values(), (own) => {
    const { topic, partition, offset } = own[0] as ConsumedRecord
    return { topic, partition, start: offset, end: (own.at(-1) as ConsumedRecord).offset + 1 }
  })
  const found = new Map<string, ConsumedRecord>()
  for await (const records of readRanges(client, ranges, { signal }))
    for (const record of records) found.set(`${record.partition} ${record.offset}`, copyRecord(record))
  signal?.throwIfAborted()
  return records.flatMap(({ partition, offset }) => found.get(`${partition} ${offset}`) ?? [])
}

interface Timed {
  readonly timestamp: number
}

/**
 * Merges the records of several partitions by timestamp. `side` selects newest first or oldest first, and each input
 * list must already run in that direction. The records of one partition keep their order, even if their timestamps are
 * out of order.
 */
export function mergeOrder<T extends Timed>(partitions: readonly (readonly T[])[], side: Side): readonly T[] {
  const sign = side === 'newest' ? -1 : 1
  const all = partitions.flatMap((records) => {
    let time = Number.NEGATIVE_INFINITY
    return records.map((record) => ({ record, time: (time = Math.max(time, sign * record.timestamp)) }))
  })
  return all.sort((a, b) => a.time - b.time).map(({ record }) => record)
}
