import type { OwnedPartition } from '../../consumer/cursor.ts'

/** The number of records per handler call grows until a call takes this long. */
const TARGET_MS = 1_000
/**
 * Handler calls that take less than `ms` are limited to `records` records. Such a handler already keeps up, and larger
 * calls would only repeat more work after an abort.
 */
const QUICK = { ms: 40, records: 1_000 }
/**
 * The call size keeps growing past `TARGET_MS` while a call takes less than this multiple of a single-batch call. The
 * duration is then mostly fixed latency, which fewer records would not reduce.
 */
const LATENCY_FACTOR = 1.5
/**
 * Latency-bound calls stop growing at this fraction of the transaction timeout, because the next call may take twice as
 * long.
 */
const TIMEOUT_FRACTION = 0.1

/**
 * Limits the records in a call of the handler of `runInTransactions`, so that the call ends long before its transaction
 * times out. The cost of a record is unknown at first, so the limit starts at one and doubles with each quick call.
 */
export class CallSizes {
  private readonly maxLatencyMs: number
  /** The call size per topic, because the cost of a record can differ widely between topics. */
  private readonly topics = new Map<string, { readonly size: number; readonly singleBatchMs: number }>()
  /** The call size per partition, so that small calls for quiet partitions do not slow a partition with a backlog. */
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
    // A small call lowers the limit only if a full-size call at the same speed would risk the transaction timeout.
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
