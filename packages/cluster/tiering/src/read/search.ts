import { type Compute, firstIndex } from '@millrace/base'
import {
  baseOffset,
  findRecord,
  hasUnknownMaximum,
  batchMaxTimestamp,
  nextOffset,
  recordCount,
  type TimestampHit,
  type RecordPredicate,
} from '@millrace/records'
import { indexedTime } from '../format/segment-object.ts'
import type { ManifestPage, RemoteSegment, RemoteSpan } from '../format/types.ts'
import type { Catalog, Spans } from './catalog.ts'
import { blocksFor, holeSlice, sliceBatches } from './slices.ts'
import { call, type Task } from './tasks.ts'
import type { RemoteLog, RemoteSlice } from './types.ts'

type Span = ManifestPage | RemoteSegment
type Hit = TimestampHit | null

/** A search among the records that are only in the bucket. It downloads single blocks and bypasses the chunk cache. */
export class RemoteSearch {
  private readonly catalog: Catalog
  private readonly compute: Compute
  private readonly log: RemoteLog
  private from = 0
  private below = 0

  constructor(catalog: Catalog, compute: Compute, log: RemoteLog) {
    this.catalog = catalog
    this.compute = compute
    this.log = log
  }

  /** The first record with this timestamp or a later one. */
  firstAt(timestamp: number): Task<Hit> {
    return this.find((spans) => this.findFirst(spans, timestamp))
  }

  /** The first record with the max timestamp, unless that is below `minTimestamp`. */
  newest(minTimestamp: number): Task<Hit> {
    return this.find((spans) => this.findNewest(spans, minTimestamp))
  }

  /** Returns the first offset with a leader epoch above `epoch`, or null if the bucket has no such offset. */
  epochEnd(epoch: number): Task<number | null> {
    return this.catalog.withSpans(this.log, (spans) => this.findEpochEnd(spans, epoch))
  }

  /** Returns the max timestamp of the block that contains `offset`, or -1 if the block has no timestamps. */
  *timeAt(offset: number): Task<number> {
    const { index } = yield* this.catalog.chunkAt(this.log, offset)
    return index.maxTimestampOf(index.blockAt(offset))
  }

  /** The batches from the offset to the end of its block. */
  *blockAt(offset: number): Task<RemoteSlice> {
    const { segment, index: chunk } = yield* this.catalog.chunkAt(this.log, offset)
    if (offset < segment.baseOffset) return holeSlice(offset, segment.baseOffset)
    const index = blocksFor(chunk, { offset, maxBytes: 0 })
    const bytes = yield* this.catalog.download(this.log, { segment, index })
    return sliceBatches(index, bytes, { offset, maxBytes: bytes.length, below: segment.endOffset })
  }

  /** Runs a search, and repeats it if the record that it found was deleted meanwhile. */
  private *find(search: (spans: readonly Span[]) => Task<Hit>): Task<Hit> {
    const { log } = this
    this.below = log.bounds().localStart
    for (;;) {
      const hit = yield* this.catalog.withSpans(log, ({ pages, segments }) => {
        this.from = log.bounds().logStart
        return search([...pages, ...segments])
      })
      if (hit === null || hit.offset >= log.bounds().logStart) return hit
    }
  }

  private mayHave(span: RemoteSpan, timestamp: number): boolean {
    return span.endOffset > this.from && span.baseOffset < this.below && span.maxTimestamp >= indexedTime(timestamp)
  }

  private *findFirst(spans: readonly Span[], timestamp: number): Task<Hit> {
    for (const span of spans) {
      if (!this.mayHave(span, timestamp)) continue
      const hit = yield* 'segments' in span
        ? this.findFirst(yield* this.catalog.page(this.log, span), timestamp)
        : this.firstInSegment(span, timestamp)
      if (hit !== null) return hit
    }
    return null
  }

  private *firstInSegment(segment: RemoteSegment, timestamp: number): Task<Hit> {
    const { catalog, log, from } = this
    const index = yield* catalog.index(log, segment)
    const wanted: RecordPredicate = (time, offset) => time >= timestamp && offset >= from
    for (let block = index.blockAt(from); block < index.blocks; block++) {
      if (index.maxTimestampOf(block) < indexedTime(timestamp)) continue
      for (const batch of yield* catalog.batches(log, { segment, index }, block)) {
        const isLate = batchMaxTimestamp(batch, 0) >= timestamp
        if (!this.hasRecords(batch) || !(isLate || hasUnknownMaximum(batch, 0))) continue
        const hit = yield* this.searchBatch(batch, wanted, { isConfirmed: isLate && baseOffset(batch, 0) >= from })
        if (hit !== null && (isLate || hit.timestamp >= timestamp)) return hit
      }
    }
    return null
  }

  private *findNewest(spans: readonly Span[], minTimestamp: number): Task<Hit> {
    const max = yield* this.findMaxTimestamp(spans, minTimestamp)
    return max < 0 ? null : yield* this.findFirst(spans, Math.max(max, minTimestamp))
  }

  /**
   * Finds the max timestamp in these pages and segments, mostly from their stored maximums. Records must be read only
   * around the log start, where the stored maximum may belong to a deleted record.
   */
  private *findMaxTimestamp(spans: readonly Span[], minTimestamp: number): Task<number> {
    let max = -1
    for (const span of spans.toReversed()) {
      if (!this.mayHave(span, Math.max(minTimestamp, max + 1))) continue
      if ('segments' in span) {
        const isWhole = span.baseOffset > this.from && span.endOffset <= this.below
        max = Math.max(
          max,
          isWhole
            ? span.maxTimestamp
            : yield* this.findMaxTimestamp(yield* this.catalog.page(this.log, span), minTimestamp),
        )
      } else
        max = Math.max(max, span.baseOffset > this.from ? span.maxTimestamp : yield* this.segmentMaxTimestamp(span))
    }
    return max
  }

  private *segmentMaxTimestamp(segment: RemoteSegment): Task<number> {
    const { catalog, log, from } = this
    const index = yield* catalog.index(log, segment)
    const first = index.blockAt(from)
    let max = -1
    for (let block = first + 1; block < index.blocks; block++) max = Math.max(max, index.maxTimestampOf(block))
    if (max >= index.maxTimestampOf(first)) return max
    const visit: RecordPredicate = (time, offset) => {
      if (offset >= from) max = Math.max(max, time)
      return false
    }
    for (const batch of yield* catalog.batches(log, { segment, index }, first)) {
      if (!this.hasRecords(batch)) continue
      const isWhole =
        baseOffset(batch, 0) >= from || (yield* this.searchBatch(batch, visit, { isConfirmed: false })) !== null
      if (isWhole) max = Math.max(max, batchMaxTimestamp(batch, 0))
    }
    return max
  }

  private hasRecords(batch: Uint8Array): boolean {
    return recordCount(batch, 0) > 0 && nextOffset(batch, 0) > this.from
  }

  private searchBatch(
    batch: Uint8Array,
    wanted: RecordPredicate,
    { isConfirmed }: { isConfirmed: boolean },
  ): Task<Hit> {
    return call<Hit>((done) => findRecord(this.compute, { batch, wanted, isConfirmed, logStart: this.from }, done))
  }

  private *findEpochEnd({ pages, segments }: Spans, epoch: number): Task<number | null> {
    const { logStart } = this.log.bounds()
    const isLater = ({ lastEpoch, endOffset }: RemoteSegment): boolean => lastEpoch > epoch && endOffset > logStart
    let segment = segments.find(isLater)
    for (let low = 0, high = pages.length; low < high;) {
      const middle = (low + high) >>> 1
      const found = (yield* this.catalog.page(this.log, pages[middle] as ManifestPage)).find(isLater)
      if (found === undefined) low = middle + 1
      else [segment, high] = [found, middle]
    }
    if (segment === undefined) return null
    const index = yield* this.catalog.index(this.log, segment)
    return index.offsetOf(firstIndex(index.blocks, (block) => index.leaderEpochOf(block) > epoch))
  }
}
