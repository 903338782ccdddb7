import type { OwnedPartition } from '../../consumer/cursor.ts'
import { callCostMs, type TimedCall } from './batch-pace.ts'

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
/** Two calls reveal the fixed latency only if one has at most this fraction of the other's records. */
const COMPARABLE = 0.75
/** A quick call lowers the latency only by this factor, because it may just have avoided the one slow broker. */
const DECAY = 0.9
/** Until a topic's records have been timed, each is assumed to take this long. */
const ASSUMED_RECORD_MS = 250
/** After a call has outlasted its transaction, the next ones have at most this fraction of its records. */
const AFTER_TIMEOUT = 0.25

interface Pace {
  readonly size: number
  /** The part of a call's duration that fewer records would not save, such as a round trip to a broker. */
  readonly latencyMs: number
}

/**
 * Limits how many records `runInTransactions` passes to its handler at once, so that each call ends long before the
 * transaction times out. The cost of a record is unknown at first, so the limit starts at one and doubles after each
 * quick call.
 */
export class CallSizes {
  private readonly maxLatencyMs: number
  /** The call size per topic, because the cost of a record can differ widely between topics. */
  private readonly topics = new Map<string, Pace>()
  /**
   * The number of records per handler call, by partition. With only a size per topic, low-traffic partitions would
   * lower the limit for a partition that has a backlog.
   */
  private partitions = new WeakMap<OwnedPartition, Pace>()
  /** Each partition's last call that took too long. */
  private readonly slowCalls = new WeakMap<OwnedPartition, TimedCall>()
  /** The longest call that leaves its transaction a safe margin. */
  private readonly maxCallMs: number
  /** The results of `limit`, by topic. They outlast `reset`, because they must prevent the next timeout. */
  private readonly limits = new Map<string, number>()

  constructor(transactionTimeoutMs: number) {
    this.maxCallMs = transactionTimeoutMs / 2
    this.maxLatencyMs = TIMEOUT_FRACTION * transactionTimeoutMs
  }

  next(owner: OwnedPartition): number {
    return Math.max(this.topics.get(owner.topic)?.size ?? 1, this.partitions.get(owner)?.size ?? 1)
  }

  /** The most records that fit into a transaction. Unlike `next`, this limit splits a record batch of the log. */
  limit(topic: string): number {
    return Math.max(1, Math.floor(this.limits.get(topic) ?? this.maxCallMs / ASSUMED_RECORD_MS))
  }

  /** Learns from a call of a transaction that has timed out. A short call was not the cause. */
  timedOut(topic: string, { count, ms }: TimedCall): void {
    if (ms >= this.maxCallMs) this.limits.set(topic, AFTER_TIMEOUT * count)
  }

  /** Learns from a call. `isMerged` says that it had several record batches, so that it could have been smaller. */
  adjust(owner: OwnedPartition, call: TimedCall & { readonly isMerged: boolean }): void {
    const { count: records, ms: durationMs } = call
    this.limits.set(owner.topic, Math.max(this.limit(owner.topic), (records * this.maxCallMs) / durationMs))
    const earlier = this.topics.get(owner.topic) ?? { size: 1, latencyMs: durationMs }
    // The latency can rise at any time. It has risen if a smaller call takes as long as the last slow one.
    const slow = this.slowCalls.get(owner)
    const measuredMs = slow !== undefined && records <= COMPARABLE * slow.count ? callCostMs(slow, call) : 0
    const knownMs = Math.max(earlier.latencyMs, this.partitions.get(owner)?.latencyMs ?? 0)
    const latencyMs = Math.max(DECAY * knownMs, measuredMs, call.isMerged ? Math.min(knownMs, durationMs) : durationMs)
    const limitMs = Math.max(TARGET_MS, Math.min(LATENCY_FACTOR * latencyMs, this.maxLatencyMs))
    if (durationMs >= limitMs) this.slowCalls.set(owner, call)
    // This call may have had fewer records than the limit allows. Keep the earlier limit, unless that many records
    // would come too close to the transaction timeout at the speed just measured.
    const safeSize = Math.min(earlier.size, (records * this.maxLatencyMs) / durationMs)
    const doubled = durationMs < QUICK.ms ? Math.min(2 * records, QUICK.records) : 2 * records
    const size = durationMs < limitMs ? Math.max(doubled, safeSize) : records / 2
    this.topics.set(owner.topic, { size, latencyMs })
    this.partitions.set(owner, { size, latencyMs })
  }

  reset(): void {
    this.topics.clear()
    this.partitions = new WeakMap()
  }
}
