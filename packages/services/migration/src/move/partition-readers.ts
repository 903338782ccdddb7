import { setTimeout } from 'node:timers/promises'
import { ErrorCode } from '@millrace/base'
import { type BatchReader, type Client, KafkaError, type TopicPartition } from '@millrace/client'
import {
  baseOffset,
  type BatchRecord,
  isControl,
  isLogAppendTime,
  isTransactional,
  nextOffset,
  producerId,
  recordCount,
} from '@millrace/records'
import { areEqual, decodeRecords, wholeBatches } from '../copy/same-records.ts'
import { type MovedPartition, targetPartition, sourcePartition } from './ends.ts'
import type { MovedTopic } from './moved-topics.ts'

export type Sleep = (ms: number) => Promise<unknown>

/** A record with the attributes of its batch. */
export interface StoredRecord extends BatchRecord {
  readonly kind: 'plain' | 'in a transaction' | 'marker'
  readonly hasBrokerTime: boolean
  readonly producerId: number
}

/** How long the commands watch a topic to detect a producer that is still writing. */
export const QUIET_MS = 3_000
/** After this many empty responses, the last batches are assumed to have been compacted away. */
const EMPTY_READS = 5
/**
 * How many empty responses to accept for an uncompacted topic before failing. Each takes half a second. Without
 * compaction, an empty response can only mean a delay, for example by remote storage.
 */
const LATE_READS = 60
/** Enough retries to outlast a leader election after a broker failure. */
const FAILED_READS = 60
const PAUSE_MS = 250

/** Reads raw batches from mirror partitions and their sources. */
export class PartitionReaders implements Disposable {
  private readonly theirs: BatchReader
  private readonly ours: BatchReader
  readonly sleep: Sleep

  constructor(source: Client, target: Client, sleep: Sleep = setTimeout) {
    this.theirs = source.batchReader()
    this.ours = target.batchReader()
    this.sleep = sleep
  }

  source(moved: MovedPartition): PartitionReader {
    const { sourceId: topicId, isCompacted } = moved.topic
    return new PartitionReader(this.theirs, { ...sourcePartition(moved), topicId, isCompacted }, this.sleep)
  }

  own(moved: MovedPartition): PartitionReader {
    const { topicId, isCompacted } = moved.topic
    return new PartitionReader(this.ours, { ...targetPartition(moved), topicId, isCompacted }, this.sleep)
  }

  /**
   * Whether the two clusters have the same record just before `end`. Also true if either cluster has deleted that
   * record. Comparing one record is enough, because logs that have diverged never match again.
   */
  async agreeBefore(moved: MovedPartition, end: number): Promise<boolean> {
    if (end === 0) return true
    const [theirs, ours] = await Promise.all([this.source(moved).recordAt(end - 1), this.own(moved).recordAt(end - 1)])
    if (theirs === 'deleted' || ours === 'deleted') return true
    if (theirs === null || ours === null) return theirs === ours || moved.topic.isCompacted
    return isSameRecord(theirs, ours, moved.topic)
  }

  /** Whether the mirror has a record at this offset that the source no longer has. */
  async isGoneAtSource(moved: MovedPartition, offset: number): Promise<boolean> {
    if (offset < 0) return false
    const [theirs, ours] = await Promise.all([this.source(moved).recordAt(offset), this.own(moved).recordAt(offset)])
    return ours !== null && ours !== 'deleted' && (theirs === null || theirs === 'deleted')
  }

  [Symbol.dispose](): void {
    this.theirs.close()
    this.ours.close()
  }
}

/** Reads one partition, at the source or in this cluster. */
export class PartitionReader {
  private readonly reader: BatchReader
  private readonly topicPartition: TopicPartition & Pick<MovedTopic, 'topicId' | 'isCompacted'>
  private readonly sleep: Sleep

  constructor(reader: BatchReader, topicPartition: PartitionReader['topicPartition'], sleep: Sleep) {
    this.reader = reader
    this.topicPartition = topicPartition
    this.sleep = sleep
  }

  /** Yields the non-empty batches that overlap the offsets [start, end). Throws if they cannot be fetched. */
  async *batches(start: number, end: number): AsyncGenerator<Uint8Array, void, undefined> {
    const { topic, partition, isCompacted } = this.topicPartition
    let next = start
    for (let empty = 0; next < end;) {
      if (isCompacted && empty === EMPTY_READS) return
      if (empty === LATE_READS)
        throw new Error(`${topic}-${partition} has records from offset ${next} on, but its broker does not send them`)
      const { bytes, wasFirst } = await this.read(next)
      const batches = wholeBatches(bytes)
      for (const batch of batches) {
        if (baseOffset(batch, 0) >= end) return
        next = Math.max(next, nextOffset(batch, 0))
        if (recordCount(batch, 0) > 0) yield batch
      }
      if (batches.length > 0) empty = 0
      else if (wasFirst) empty++
    }
  }

  /** Returns the record at an offset, null if there is none, or `deleted` if the offset is before the log start. */
  async recordAt(offset: number): Promise<StoredRecord | 'deleted' | null> {
    try {
      for await (const batch of this.batches(offset, offset + 1)) {
        const found = storedRecords(batch).find((record) => record.offset === offset)
        if (found !== undefined) return found
      }
      return null
    } catch (error) {
      if (error instanceof KafkaError && error.code === ErrorCode.OFFSET_OUT_OF_RANGE) return 'deleted'
      throw error
    }
  }

  private async read(offset: number): ReturnType<BatchReader['read']> {
    for (let tries = 0; ; tries++)
      try {
        return await this.reader.read({ ...this.topicPartition, offset })
      } catch (error) {
        // Do not retry a quota error, because the reader has already waited for minutes.
        const isTemporary =
          !(error instanceof KafkaError) || (error.retriable && error.code !== ErrorCode.THROTTLING_QUOTA_EXCEEDED)
        if (!isTemporary || tries >= FAILED_READS) throw error
        await this.sleep(PAUSE_MS)
      }
  }
}

export function storedRecords(batch: Uint8Array): readonly StoredRecord[] {
  const kind = isControl(batch, 0) ? 'marker' : isTransactional(batch, 0) ? 'in a transaction' : 'plain'
  const ofBatch = { kind, hasBrokerTime: isLogAppendTime(batch, 0), producerId: producerId(batch, 0) } as const
  return decodeRecords(batch).map((record) => ({ ...record, ...ofBatch }))
}

export function isSameRecord(theirs: StoredRecord, ours: StoredRecord, { isPromoted }: MovedTopic): boolean {
  // Ignore timestamps if the source uses log append time, because the source then assigns new timestamps to records
  // that are copied back.
  const hasOwnTime = isPromoted && theirs.hasBrokerTime
  return (
    theirs.offset === ours.offset &&
    theirs.kind === ours.kind &&
    (hasOwnTime || theirs.timestamp === ours.timestamp) &&
    areEqual(theirs.key, ours.key) &&
    areEqual(theirs.value, ours.value) &&
    theirs.headers.length === ours.headers.length &&
    theirs.headers.every(({ key, value }, at) => {
      const own = ours.headers[at]
      return key === own?.key && areEqual(value, own.value)
    })
  )
}
