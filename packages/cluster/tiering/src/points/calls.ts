import type { Uuid } from '@millrace/base'
import type { TierHead } from '@millrace/metadata'
import type { OffsetRange } from '../upload/task.ts'
import type { Extent, LogBounds } from './format.ts'

/** What a leader notes about a partition at a cut. */
export interface LogSummary extends LogBounds {
  readonly leaderEpoch: number
  /** The last leader epochs of the log, oldest first. */
  readonly epochs: readonly { readonly epoch: number; readonly startOffset: number }[]
  /** Below this offset the log may lack tombstones and transaction markers. */
  readonly purgedEnd: number
  readonly localBytes: number
  readonly isCompacted: boolean
  /** Brokers of Millrace 0.1 leave it out. */
  readonly isTiered?: boolean
}

/** Offsets of a partition that the bucket lacks. */
export interface LogRange extends OffsetRange {
  readonly topicId: Uuid
  readonly partition: number
}

/** What the taker of restore points asks of each broker, in this order. A call that rejects drops the cut. */
export interface CutCalls {
  /** Returns a fingerprint of the offsets of the covered partitions that the broker leads. */
  prepare(request: { coversAll: boolean }): Promise<string>
  /** Stops their high watermarks and notes them. Returns the number of notes. */
  hold(request: { cut: Uuid; coversAll: boolean }): Promise<number>
  /** Rejects if the hold has expired. */
  release(request: { cut: Uuid }): Promise<void>
  notes(request: { cut: Uuid; from: number; below: number }): Promise<readonly LogSummary[]>
  /** Reads ranges into a pack in memory until it is full. Returns one extent for each range that it has begun. */
  fill(request: { cut: Uuid; pack: string; ranges: readonly LogRange[] }): Promise<readonly Extent[]>
  store(request: { cut: Uuid; pack: string; key: string }): Promise<void>
  /** Ends the hold if necessary, and unpins the logs. */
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

/** The oldest heads of a partition that restore points refer to. Their objects, and those of all later heads, must stay. */
export interface KeptHeads {
  readonly topicId: Uuid
  readonly partition: number
  readonly heads: readonly TierHead[]
}
