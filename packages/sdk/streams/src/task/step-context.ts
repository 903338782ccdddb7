import type { ConsumedRecord } from '@millrace/client'
import { Row, type StreamRecord } from '../row.ts'
import type { Changes } from './changes.ts'
import type { Job } from './jobs.ts'
import type { KeyScan } from './key-scan.ts'
import type { Store } from './store.ts'
import type { TimerClock, OnTimer, Timers } from './timers.ts'

/** Calls `emit` with each of the items that a row has produced. The step must emit nothing else for that row. */
export type EmitEach = <T>(row: Row, items: Iterable<T>, emit: (row: Row, item: T) => void) => void

/** What the operator of a step gets from its task. Everything in it is synchronous. */
export interface StepContext {
  /** The partition that the task reads of all its topics. */
  readonly partition: number
  /** One of the step's `stores` or `reads`. */
  store<K, V>(name: string): Store<K, V>
  scan<K>(store: string): KeyScan<K>
  /** Runs a job that emits nothing, before the task starts. */
  load(job: Job): void
  /** Completes a job before the next record or timer. The watermark of the step waits for it. */
  defer(job: Job): void
  /** Runs a job in turns with the records, and again if the rows of a table change without records. */
  inBackground(start: () => Job): void
  /** Whether the turn is over, so that a step must defer the rest of a long job. */
  readonly mustPause: () => boolean
  /** The function that emits a row to the steps downstream of an output. */
  output(name?: string): (row: Row) => void
  readonly emitEach: EmitEach
  /** The function that passes a row to one later node of the task. */
  receiver(node: string): (row: Row, input: number) => void
  /**
   * The stores with `owner` that lack rows, because an earlier release has emitted these without recording them. A
   * step removes its store when it has caught up on that.
   */
  readonly adopting: Set<string>
  /** The lookups of this step set these flags when a function of a table throws, or reads headers, which are not stored. */
  readonly lookups: { hasFailed: boolean; needsHeaders: boolean }
  /** Timers in event time, or by another `clock`. The step must have a store from `timerStore` with this name. */
  timers(store: string, onTimer: OnTimer, clock?: TimerClock): Timers
  /** The watermark of the step, which includes its grace period: what ends at or before it is closed. It never moves back. */
  watermark(): number
  /** The watermark up to which state can be deleted. With `atLeastOnce` it is that of the last commit, because later records may be processed again. */
  safeWatermark(): number
  /**
   * No event-time timer of the step is left before this time. It can be behind the watermark when a row arrives,
   * because the results of asynchronous steps do not wait for timers.
   */
  nextTimer(): number
  /** Whether an event time counts as progress of time. The verdict is the one that the watermarks get. */
  isPlausible(time: number): boolean
  /** The record that is being processed, for a row that has to wait. Null while timers fire. */
  input(): ConsumedRecord | null
  /** Passes a buffered row to `receive`. An error is attributed to the record that it came from: null for a timer that fires ahead of a record. */
  resume(row: Row, input: ConsumedRecord | null, receive: (row: Row) => void): void
  /** All values in milliseconds that the step's `late` setting has had in this state, by index. It is `[0]` for a step without one. */
  readonly gracePeriods: readonly number[]
  /** Milliseconds since 1970. */
  wallClock(): number
  readonly changes: Changes
  /** Before a key of this table changes: expires its overdue values in the tables that it is joined with. */
  expireJoined(key: unknown, time: number): void
  /** Registers this table for `expireJoined`. `time` is limited by its own inputs: if they lag, they may still renew the key. */
  onJoinedChange(expire: (key: unknown, time: number) => void): void
  /** The canonical form of a key. Needed where the bytes of keys are compared. */
  equalKey<K>(key: K): K
  /** A string that only equal keys share. */
  keyId(key: unknown): string
  /** Reports an error in one of several effects of a row or timer, so that the others still happen. Throws if the task has to stop. */
  failed(error: unknown, record: StreamRecord, step?: string): void
  /** As in `TaskHost`. */
  readonly warn?: ((message: string) => void) | undefined
  /** Increments a counter of the step, such as `late`. */
  count(counter: string): void
  /** For asynchronous steps. */
  readonly pending: PendingWork
}

/**
 * Rows whose results are pending. While there are any, the task does not commit, and the watermark stays where it was when the oldest of them
 * arrived, so that no result is late.
 */
export interface PendingWork {
  /** Whether the task has stopped before all results arrived. They are no longer needed. */
  hasEnded(): boolean
  /** Returns the function to call when the row's results have been emitted. */
  begin(row: Row): () => void
  /** Runs `resume`, which emits results, as part of the task. An error is attributed to the step and to this row, which was passed to `begin`. */
  resume(row: Row, resume: () => void): void
  /** Calls `emit` after those of earlier results: at once, or in a later turn if this one is over. */
  deliver(emit: () => void): void
  /** Calls `run` once after this many milliseconds of wall-clock time. Returns the function that cancels it. */
  after(ms: number, run: () => void): () => void
  /** For a call without a timeout: calls `giveUp` when commits have waited too long for it. Returns the function to call when it has completed. */
  watch(giveUp: (waitedMs: number) => void): () => void
  /** Calls `run` whenever the task waits until nothing is pending: a partial batch must be flushed then. */
  onDrain(run: () => void): void
  /** The time on the clock of `after`. */
  now(): number
  /** Registers a function that returns when a call began for which the other slots of the step are idle, or Infinity. */
  reportStraggler(since: () => number): void
  /** Backpressure: while `isFull` holds, the task accepts no records, and its timers wait. */
  limit(isFull: () => boolean): void
}

/** Whether a row lacks a key or a value, so that a keyed step must drop it. Such rows are counted, as in Kafka Streams. */
export function isIncomplete({ key, value }: Row, context: StepContext): boolean {
  if (key !== null && value !== null) return false
  context.count(key === null ? 'withoutKey' : 'withoutValue')
  return true
}

/** A late record is counted, whether or not the application uses the output. */
export function forwardLate(context: StepContext, late: (row: Row) => void, row: Row): void {
  context.count('late')
  late(row)
}
