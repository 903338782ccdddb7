import type { Cursor, OwnedPartition } from '../../consumer/cursor.ts'
import type { Scheduler, Task } from '../../consumer/scheduler.ts'
import type { ClientWorld } from '../../world.ts'

/** The target duration of a batch in a `batches()` loop, well within the default timeout of `close`. */
const LOOP_TARGET_MS = 5_000
/**
 * The target duration of a batch if the consumer reads several topics. It is short, because the other topics' records
 * have to wait until the batch is done.
 */
const SHARED_TARGET_MS = 500
/**
 * The target duration of a batch is raised to at least this multiple of a handler call's fixed overhead. Smaller
 * batches would save little time, because the overhead stays the same.
 */
const CALL_COST_FACTOR = 4
/** The maximum growth factor between batches, because a few fast records say little about the next ones. */
const MAX_GROWTH = 16
/** After this many minimum-size batches, a larger batch is tried in order to measure the fixed cost per call. */
const PROBE_INTERVAL = 8

export interface TimedCall {
  readonly count: number
  readonly ms: number
}

interface Pace {
  size: number
  /** The estimated part of a call's duration that does not depend on its records. */
  callCostMs: number
  /**
   * An earlier handler call. When a later call has at least twice or at most half as many records, the two durations
   * are compared to estimate `callCostMs`.
   */
  reference: TimedCall
  unmergedCalls: number
}

/**
 * Sizes batches so that handling one takes a limited time, which gives other topics their turn.
 *
 * In a `batches()` loop, the limit applies even with a single topic. Such a loop cannot commit part of a batch, so a
 * batch that took longer than the rebalance or close timeout would never be committed.
 */
export class BatchPace {
  private readonly clock: Pick<ClientWorld, 'now'>
  private readonly scheduler: Scheduler
  private readonly maxMs: number
  private readonly paces = new WeakMap<OwnedPartition, Pace>()

  constructor(clock: BatchPace['clock'], scheduler: Scheduler, rebalanceTimeoutMs = Number.POSITIVE_INFINITY) {
    this.clock = clock
    this.scheduler = scheduler
    this.maxMs = rebalanceTimeoutMs / 4
  }

  readonly targetRecords = ({ owner }: Cursor): number => {
    const { hasSeveralTopics, mode } = this.scheduler
    return hasSeveralTopics || mode.order === 'loop' ? (this.paces.get(owner)?.size ?? 1) : Number.POSITIVE_INFINITY
  }

  readonly onHandled = ({ cursor: { owner }, entry: { count }, startedMs, isMerged }: Task): void => {
    const call = { count, ms: Math.max(1, this.clock.now() - startedMs) }
    const pace = this.paces.get(owner) ?? { size: 1, callCostMs: 0, reference: call, unmergedCalls: 0 }
    const isComparable = count >= 2 * pace.reference.count || 2 * count <= pace.reference.count
    pace.callCostMs = Math.min(call.ms, isComparable ? callCostMs(pace.reference, call) : pace.callCostMs)
    if (isComparable || !isMerged) pace.reference = call
    const probeMs = !isMerged && pace.unmergedCalls++ % PROBE_INTERVAL === 0 ? 2 * call.ms : 0
    const targetMs = this.scheduler.hasSeveralTopics ? SHARED_TARGET_MS : LOOP_TARGET_MS
    const limitMs = Math.min(this.maxMs, Math.max(targetMs, CALL_COST_FACTOR * pace.callCostMs, probeMs))
    pace.size = Math.min(count * (limitMs / call.ms), Math.max(MAX_GROWTH * count, pace.size))
    this.paces.set(owner, pace)
  }

  /** Lets the next batch be larger than this one, however long this one took. Call it after `onHandled`. */
  grow({ cursor, entry }: Task): void {
    const pace = this.paces.get(cursor.owner)
    if (pace !== undefined) pace.size = Math.max(pace.size, MAX_GROWTH * entry.count)
  }
}

/** Estimates the fixed cost per call by extrapolating from two calls of different sizes to zero records. */
export function callCostMs(a: TimedCall, b: TimedCall): number {
  return Math.min(a.ms, b.ms, (a.ms * b.count - b.ms * a.count) / (b.count - a.count))
}
