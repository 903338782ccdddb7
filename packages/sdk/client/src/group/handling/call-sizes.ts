import type { OwnedPartition } from '../../consumer/cursor.ts'

/** Calls grow until they have this many records or take this long. */
const MERGED = { records: 1_000, ms: 1_000 }
/** A longer call grows too while it takes less than this multiple of a single batch: its time is then latency, which fewer records would not save. */
const LATENCY_FACTOR = 1.5
/** That ends at this fraction of the transaction timeout, because the next call may take twice as long. */
const TIMEOUT_FRACTION = 0.1

interface Call {
  readonly records: number
  readonly durationMs: number
  /** Whether it had several batches. */
  readonly isMerged: boolean
}

/**
 * How many records a call of the handler of `runInTransactions` gets. A handler that awaits its sends needs a round trip per call, however few records
 * it gets. So calls grow while they cannot keep up.
 */
export class CallSizes {
  private readonly maxLatencyMs: number
  /** By topic, because the records of another one may take far longer. */
  private readonly topics = new Map<string, { readonly size: number; readonly singleBatchMs: number }>()
  /** The small calls of quiet partitions must not hold back one with a backlog. */
  private partitions = new WeakMap<OwnedPartition, number>()

  constructor(transactionTimeoutMs: number) {
    this.maxLatencyMs = TIMEOUT_FRACTION * transactionTimeoutMs
  }

  next(owner: OwnedPartition): number {
    return Math.max(this.topics.get(owner.topic)?.size ?? 1, this.partitions.get(owner) ?? 1)
  }

  /** Called after a call that has used up the time of its transaction. */
  adjust(owner: OwnedPartition, { records, durationMs, isMerged }: Call): void {
    const earlierMs = isMerged ? this.topics.get(owner.topic)?.singleBatchMs : undefined
    const singleBatchMs = Math.min(durationMs, earlierMs ?? durationMs)
    const limitMs = Math.max(MERGED.ms, Math.min(LATENCY_FACTOR * singleBatchMs, this.maxLatencyMs))
    const size = Math.min(records * (durationMs < limitMs ? 2 : 0.5), MERGED.records)
    this.topics.set(owner.topic, { size, singleBatchMs })
    this.partitions.set(owner, size)
  }

  reset(): void {
    this.topics.clear()
    this.partitions = new WeakMap()
  }
}
