import type { OwnedPartition } from '../../consumer/cursor.ts'

/** The number of records per handler call grows until a call takes this long. */
const TARGET_MS = 1_000
/**
 * If handler calls take less than `ms`, the number of records per call does not grow beyond `records`. Such a handler
 * already keeps up, and larger calls would only repeat more work after an abort.
 */
const QUICK = { ms: 40, records: 1_000 }
/**
 * Raises the target duration for handlers with a high fixed latency, which fewer records would not speed up. For
 * example, if a call with a single record batch takes 2 s, the target is 3 s instead of `TARGET_MS`.
 */
const LATENCY_FACTOR = 1.5
/**
 * `LATENCY_FACTOR` can raise the target duration to at most this fraction of the transaction timeout. The margin is
 * needed because the next, larger call may take twice as long.
 */
const TIMEOUT_FRACTION = 0.1

/**
 * Limits how many records `runInTransactions` passes to its handler at once, so that each call ends long before the
 * transaction times out. The cost of a record is unknown at first, so the limit starts at one and doubles after each
 * quick call.
 */
export class CallSizes {
  private readonly maxLatencyMs: number
  /** The call size per topic, because the cost of a record can differ widely between topics. */
  private readonly topics = new Map<string, { readonly size: number; readonly singleBatchMs: number }>()
  /**
   * The number of records per handler call, by partition. With only a size per topic, low-traffic partitions would
   * lower the limit for a partition that has a backlog.
   */
  private partitions = new WeakMap<OwnedPartition, number>()

  constructor(transactionTimeoutMs: number) {
    this.maxLatencyMs = TIMEOUT_FRACTION * transactionTimeoutMs
  }

  next(owner: OwnedPartition): number {
    return Math.max(this.topics.get(owner.topic)?.size ?? 1, this.partitions.get(owner) ?? 1)
  }

  adjust(owner: OwnedPartition, records: number, durationMs: number): void {
    const earlier = this.topics.get(owner.topic) ?? { size: 1, singleBatchMs: durationMs }
    const singleBatchMs = this.next(owner) > 1 ? Math.min(durationMs, earlier.singleBatchMs) : durationMs
    const limitMs = Math.max(TARGET_MS, Math.min(LATENCY_FACTOR * singleBatchMs, this.maxLatencyMs))
    // This call may have had fewer records than the limit allows. Keep the earlier limit, unless that many records
    // would come too close to the transaction timeout at the speed just measured.
    const safeSize = Math.min(earlier.size, (records * this.maxLatencyMs) / durationMs)
    const doubled = durationMs < QUICK.ms ? Math.min(2 * records, QUICK.records) : 2 * records
    const size = durationMs < limitMs ? Math.max(doubled, safeSize) : records / 2
    this.topics.set(owner.topic, { size, singleBatchMs })
    this.partitions.set(owner, size)
  }

  reset(): void {
    this.topics.clear()
    this.partitions = new WeakMap()
  }
}
