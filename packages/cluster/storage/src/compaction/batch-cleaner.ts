import {
  baseOffset,
  baseTimestamp,
  hasDeleteHorizon,
  InvalidBatch,
  isControl,
  isGap,
  lastOffset,
  maxTimestamp,
  producerId,
  recordCount,
  RecordFilter,
  RecordReader,
  repairCompacted,
} from '@millrace/records'
import type { BatchVisitor, BatchWork } from '../segment/record-reader.ts'
import type { TombstoneClock } from '../types.ts'
import type { OffsetMap } from './offset-map.ts'
import type { CompactedTransactions } from './transactions.ts'
import { filteredBatch, withoutRecords } from './filtered-batch.ts'

/**
 * The latest delete horizon that can be stored. The value must fit into the batch header, and clients that use doubles
 * must be able to compute timestamp deltas from it exactly. Tombstones that would need a later horizon are kept
 * forever.
 */
const LATEST_HORIZON = 2 ** 52

/** Adds the keys in the dirty part of a log to the offset map, until the map is full. */
export class OffsetMapBuilder implements BatchVisitor {
  full = false
  private readonly map: OffsetMap
  private readonly from: number
  private readonly below: number
  private readonly transactions: CompactedTransactions

  constructor(map: OffsetMap, from: number, below: number, transactions: CompactedTransactions) {
    this.map = map
    this.from = from
    this.below = below
    this.transactions = transactions
  }

  header(batch: Uint8Array): boolean {
    if (baseOffset(batch, 0) >= this.below) {
      this.full = true
      return false
    }
    if (isControl(batch, 0)) this.transactions.onMarkerRead(batch)
    if (lastOffset(batch, 0) < this.from) return false
    if (!isControl(batch, 0)) this.transactions.onBatchRead(batch)
    if (!isControl(batch, 0) && recordCount(batch, 0) > 0 && this.transactions.outcomeOf(batch) === 'committed')
      return true
    this.map.advanceTo(lastOffset(batch, 0))
    return false
  }

  records(batch: Uint8Array, section: Uint8Array | null): BatchWork {
    const done = (): true => {
      this.map.advanceTo(lastOffset(batch, 0))
      return true
    }
    if (section === null) return { advance: done }
    let reader: RecordReader | null = null
    return {
      advance: (records) =>
        unlessInvalid(() => {
          reader ??= new RecordReader(batch, 0, section)
          for (let left = records; left > 0; left--) {
            if (!reader.next()) return done()
            if (!this.put(reader)) return true
          }
          return false
        }) ?? done(),
    }
  }

  private put(reader: RecordReader): boolean {
    const { map } = this
    const { key, offset } = reader
    this.full = key !== null && offset >= this.from && !map.put(key, offset)
    if (!this.full) map.advanceTo(offset)
    return !this.full
  }
}

/** The retention criteria of a compaction pass, and the callbacks that receive its batches. */
export interface CleanerOptions {
  readonly map: OffsetMap
  /** The first offset that no earlier pass has compacted. */
  readonly dirtyFrom: number
  readonly nowMs: number
  readonly clock?: TombstoneClock | undefined
  readonly deleteRetentionMs: number
  readonly transactions: CompactedTransactions
  /** Whether the pass has kept an earlier batch without reading its records. */
  readonly hasUnread: boolean
  /** Tombstones and transaction markers from this offset on are retained. */
  purgeLimit(): number
  /**
   * Whether the batch that ends at offset `last` is the producer's latest, in which case its header must be retained.
   */
  keepsProducer(producer: number, last: number): boolean
  /** Called with a retained batch, unchanged or with fewer records. */
  kept(batch: Uint8Array, changed: boolean): void
  /** Called with a batch that is removed as a whole. */
  removed(batch: Uint8Array): void
}

/** Keeps the latest record of each key, and tombstones until `delete.retention.ms` has passed. */
export class BatchCleaner implements BatchVisitor {
  readonly full = false
  /**
   * Whether a batch was kept without reading its records. If so, later tombstones must be retained, because they may
   * delete one of those records.
   */
  hasUnread: boolean
  /** The offset after the last tombstone or transaction marker that was removed; 0 if none was. */
  purgedEnd = 0
  private readonly options: CleanerOptions
  /**
   * Whether `repairCompacted` modified the current batch. If so, the batch counts as changed even if all its records
   * are retained.
   */
  private repaired = false

  constructor(options: CleanerOptions) {
    this.options = options
    this.hasUnread = options.hasUnread
  }

  get transactions(): CompactedTransactions {
    return this.options.transactions
  }

  header(batch: Uint8Array): boolean {
    const { options } = this
    const isPastMap = baseOffset(batch, 0) > options.map.latest
    this.repaired = repairCompacted(batch, 0)
    if (isGap(batch, 0)) options.removed(batch)
    else if (isControl(batch, 0)) this.cleanMarker(batch, isPastMap)
    else if (recordCount(batch, 0) === 0) this.handleEmptyBatch(batch, false)
    else if (isPastMap) this.keep(batch, false)
    else return this.needsRecords(batch)
    return false
  }

  private cleanMarker(batch: Uint8Array, isPastMap: boolean): void {
    const { options } = this
    const offset = baseOffset(batch, 0)
    if (isPastMap || options.transactions.keepsMarker(batch) || offset >= options.purgeLimit())
      return options.kept(batch, false)
    this.purgedEnd = offset + 1
    options.removed(batch)
  }

  private needsRecords(batch: Uint8Array): boolean {
    const outcome = this.options.transactions.outcomeOf(batch)
    if (outcome === 'aborted') this.handleEmptyBatch(batch, true)
    if (outcome === 'unknown') this.keepUnread(batch)
    return outcome === 'committed'
  }

  private keepUnread(batch: Uint8Array): void {
    this.hasUnread = true
    this.keep(batch, false)
  }

  private keep(batch: Uint8Array, changed: boolean): void {
    this.options.transactions.onBatchRetained(batch)
    this.options.kept(batch, changed || this.repaired)
  }

  records(batch: Uint8Array, section: Uint8Array | null): BatchWork {
    const keepWhole = (): true => {
      this.keepUnread(batch)
      return true
    }
    if (section === null) return { advance: keepWhole }
    let work: RecordCleaner | null = null
    return {
      advance: (records) => {
        const ended = unlessInvalid(() => {
          work ??= new RecordCleaner(this.options, batch, section, this.hasUnread)
          return work.advance(records)
        })
        if (ended === null) return keepWhole()
        if (ended) this.finish(batch, work as RecordCleaner)
        return ended
      },
    }
  }

  private finish(batch: Uint8Array, work: RecordCleaner): void {
    const retained = work.retainedBatch()
    this.purgedEnd = Math.max(this.purgedEnd, work.purgedEnd)
    if (retained === null) this.handleEmptyBatch(batch, true)
    else this.keep(retained, retained !== batch)
  }

  /** Handles a batch without remaining records. Its header is retained if it is the last batch of a producer. */
  private handleEmptyBatch(batch: Uint8Array, now: boolean): void {
    const { options } = this
    const producer = producerId(batch, 0)
    if (producer < 0 || !options.keepsProducer(producer, lastOffset(batch, 0))) return options.removed(batch)
    this.keep(now ? withoutRecords(batch) : batch, now)
  }
}

/** Filters the records of one batch. */
export class RecordCleaner {
  /** The offset after the last expired tombstone; 0 if there is none. */
  purgedEnd = 0
  private readonly options: CleanerOptions
  private readonly batch: Uint8Array
  private readonly filter: RecordFilter
  private readonly dropsTombstones: boolean
  /**
   * The delete horizon to set on the batch. It is null if the batch already has a horizon, or if its tombstones must
   * not be scheduled for removal.
   */
  private readonly horizon: number | null
  private tombstones = 0

  constructor(options: CleanerOptions, batch: Uint8Array, section: Uint8Array, hasUnread: boolean) {
    this.options = options
    this.batch = batch
    this.filter = new RecordFilter(batch, section)
    // A horizon in the dirty part was set by another replica. This log may still have the deleted values, so its
    // readers need the whole `delete.retention.ms` from now on.
    const hasHorizon = hasDeleteHorizon(batch, 0) && lastOffset(batch, 0) < options.dirtyFrom
    const isExpired = hasHorizon && this.hasPassed(baseTimestamp(batch, 0))
    this.dropsTombstones = isExpired && !hasUnread && lastOffset(batch, 0) < options.purgeLimit()
    // Set no delete horizon if the offset map ends inside this batch, because older values of the deleted keys may
    // still exist.
    const maySetHorizon = !hasHorizon && !hasUnread && lastOffset(batch, 0) <= options.map.latest
    this.horizon = maySetHorizon ? this.horizonFrom(options.nowMs + options.deleteRetentionMs) : null
  }

  private horizonFrom(timeMs: number): number | null {
    return timeMs <= LATEST_HORIZON && this.options.clock?.isCertain !== false ? timeMs : null
  }

  private hasPassed(horizonMs: number): boolean {
    const { clock, deleteRetentionMs, nowMs } = this.options
    const markedMs = horizonMs - deleteRetentionMs
    const errorMs = (clock?.correctTimestamp(markedMs) ?? markedMs) - markedMs
    // The horizon may date from a shorter `delete.retention.ms`, so the tombstones must also have the current age. A
    // timestamp beyond the horizon comes from a wrong clock, and says nothing about that age.
    const writtenMs = maxTimestamp(this.batch, 0)
    const dueMs = writtenMs < horizonMs ? Math.max(horizonMs, writtenMs + deleteRetentionMs) : horizonMs
    return dueMs + errorMs <= nowMs
  }

  advance(records: number): boolean {
    const { reader } = this.filter
    for (let left = records; left > 0; left--) {
      if (!reader.next()) return true
      if (!this.shouldRetain(reader)) continue
      if (reader.key !== null && reader.value === null) this.tombstones++
      this.filter.keep()
    }
    return false
  }

  private shouldRetain({ offset, key, value }: RecordReader): boolean {
    const { map } = this.options
    if (offset > map.latest) return true
    if (key === null || map.get(key) > offset) return false
    if (value !== null || !this.dropsTombstones) return true
    this.purgedEnd = offset + 1
    return false
  }

  /** Returns a batch with the retained records: the original if all are retained, or null if none are. */
  retainedBatch(): Uint8Array | null {
    const { batch, filter } = this
    if (filter.count === 0) return null
    const horizon = this.tombstones > 0 ? this.horizon : null
    if (horizon === null && filter.count === recordCount(batch, 0)) return batch
    return filteredBatch(batch, filter, horizon)
  }
}

/** Returns the result of `run`, or null if `run` throws `InvalidBatch`. The caller then keeps the batch unchanged. */
function unlessInvalid(run: () => boolean): boolean | null {
  try {
    return run()
  } catch (error) {
    if (error instanceof InvalidBatch) return null
    throw error
  }
}
