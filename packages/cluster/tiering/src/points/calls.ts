import type { Uuid } from '@millrace/base'
import type { TierHead } from '@millrace/metadata'
import type { OffsetRange } from '../upload/task.ts'
import type { Extent, LogBounds } from './format.ts'

/**
 * The state of a partition at the instant that a restore point captures (the "cut"), as recorded by the partition's
 * leader.
 */
export interface LogSummary extends LogBounds {
  readonly leaderEpoch: number
  /** The last leader epochs of the log, oldest first. */
  readonly epochs: readonly { readonly epoch: number; readonly startOffset: number }[]
  /** Below this offset the log may lack tombstones and transaction markers. */
  readonly purgedEnd: number
  readonly localBytes: number
  readonly isCompacted: boolean
  /** Whether the partition is tiered. */
  readonly isTiered?: boolean
  /**
   * Present if the log is damaged or suspect, so that the bucket may have records that it cannot read. Lists the ranges
   * that could not be repaired, in order. The restore point goes without those that the bucket lacks too.
   */
  readonly damage?: readonly OffsetRange[]
}

/** Offsets of a partition that the bucket lacks. */
export interface LogRange extends OffsetRange {
  readonly topicId: Uuid
  readonly partition: number
}

/**
 * The calls that one broker makes to every broker, in this order, to take a restore point. If any call fails, the
 * attempt is abandoned.
 */
export interface CutCalls {
  /** Returns a fingerprint of the offsets of all backed-up partitions that the broker leads. */
  prepare(request: { coversAll: boolean }): Promise<string>
  /**
   * Freezes and records the high watermarks of the backed-up partitions that the broker leads. Returns the number of
   * partitions.
   */
  hold(request: { cut: Uuid; coversAll: boolean }): Promise<number>
  /** Lets the high watermarks advance again. Rejects if the hold has already expired. */
  release(request: { cut: Uuid }): Promise<void>
  notes(request: { cut: Uuid; from: number; below: number }): Promise<readonly LogSummary[]>
  /**
   * Copies ranges into an in-memory pack (an object with batches from many logs) until the pack is full. Returns the
   * location in the pack of each range that was fully or partly copied.
   */
  fill(request: { cut: Uuid; pack: string; ranges: readonly LogRange[] }): Promise<readonly Extent[]>
  store(request: { cut: Uuid; pack: string; key: string }): Promise<void>
  /** Unfreezes the high watermarks if they are still frozen, and unpins the logs. */
  end(request: { cut: Uuid }): Promise<void>
}

/** Calls a method on a broker. */
export type BrokerCall<Calls extends Record<keyof Calls, (request: never) => Promise<unknown>>> = <
  Method extends keyof Calls,
>(
  brokerId: number,
  method: Method,
  request: Parameters<Calls[Method]>[0],
) => ReturnType<Calls[Method]>

/**
 * The oldest versions of a partition's remote log (tier heads) that restore points still need. Garbage collection must
 * keep all objects of these versions and of newer ones.
 */
export interface KeptHeads {
  readonly topicId: Uuid
  readonly partition: number
  readonly heads: readonly TierHead[]
}
