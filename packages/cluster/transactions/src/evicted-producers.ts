import { ErrorCode } from '@millrace/base'
import type { ProducerCheckResult } from './batch.ts'
import { MIN_IDLE_MS, NOT_TIMESTAMPED } from './producer-expiry.ts'
import { ID, type ProducerRows, TXN_START_OFFSET } from './producer-rows.ts'

const SAMPLES = 256
/** The share of a partition's producers that are candidates for one eviction. */
const EVICTED_SHARE = 0.25
/** This factor is above every offset in practice, so that the number of batches dominates a rank. */
const BATCH_WEIGHT = 2 ** 50

/**
 * Summarizes, in constant memory, the producers that were evicted while they could still retry. A retry has the
 * producer ID and the timestamp of the original batch. A batch outside the evicted ranges is therefore new, and one
 * inside them is refused, since it may be a duplicate.
 */
export class EvictedProducers {
  /** The row at which the next eviction continues. */
  cursor = 0
  minId: number = Infinity
  maxId = -1
  maxTimestamp = -1
  private lastEvictionMs = NOT_TIMESTAMPED

  add(rows: ProducerRows, row: number): void {
    for (let age = 0; age < rows.count(row); age++)
      this.include(rows.double(row, ID), rows.timestampAt(row, rows.slot(row, age)))
  }

  include(producerId: number, timestamp: number): void {
    this.minId = Math.min(this.minId, producerId)
    this.maxId = Math.max(this.maxId, producerId)
    this.maxTimestamp = Math.max(this.maxTimestamp, timestamp)
    this.lastEvictionMs = NOT_TIMESTAMPED
  }

  /** Returns the refusal for an unknown batch, or null if it cannot be the retry of an evicted producer. */
  check(producerId: number, timestamp: number): ProducerCheckResult | null {
    if (producerId < this.minId || producerId > this.maxId || timestamp > this.maxTimestamp) return null
    const message = `the broker may have evicted producer ${producerId} for lack of memory, and cannot tell whether this batch is already written: check the topic before you send it with a new producer`
    // Clients take REQUEST_TIMED_OUT to mean that the outcome is unknown.
    return { outcome: 'refused', error: ErrorCode.REQUEST_TIMED_OUT, message }
  }

  /** Whether the evicted producers would have expired by now. Call it in each expiry pass. */
  haveExpired(nowMs: number): boolean {
    this.lastEvictionMs = Math.min(this.lastEvictionMs, nowMs)
    return nowMs - this.lastEvictionMs >= MIN_IDLE_MS
  }
}

/** Producers with a low rank are evicted first: those with the fewest batches, and among them the oldest. */
export function evictionRank(rows: ProducerRows, row: number): number {
  return rows.double(row, TXN_START_OFFSET) >= 0 ? Infinity : rows.count(row) * BATCH_WEIGHT + rows.lastOffset(row)
}

/** Estimates the highest rank to evict from a sample. The table must not be empty. */
export function evictionCutoff(rows: ProducerRows): number {
  const length = Math.min(SAMPLES, rows.size)
  const ranks = Float64Array.from({ length }, (_, at) => evictionRank(rows, Math.floor((at * rows.size) / length)))
  return ranks.sort()[Math.floor(length * EVICTED_SHARE)] as number
}
