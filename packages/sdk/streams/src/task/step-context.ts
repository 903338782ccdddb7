import type { ConsumedRecord } from '@millrace/client'
import { Row, type StreamRecord } from '../row.ts'
import type { Changes } from './changes.ts'
import type { Job } from './jobs.ts'
import type { KeyScan } from './key-scan.ts'
import type { Store } from './store.ts'
import type { TimerClock, OnTimer, Timers } from './timers.ts'

/** Calls `emit` with each of the items that a row has produced. The step must emit nothing else for that row. */
export type EmitEach = <T>(row: Row, items: Iterable<T>, emit: (row: Row, item: T) => void) => void

/** The services that a task provides to a step's operator. All of them are synchronous. */
export interface StepContext {
  /** The partition number that the task reads in each of its topics. */
  readonly partition: number
  /** Returns a store that the step lists in `stores` or `reads`. */
  store<K, V>(name: string): Store<K, V>
  scan<K>(store: string): KeyScan<K>
  /** Runs a job that emits nothing, before the task starts. */
  load(job: Job): void
  /** Completes a job before the next record or timer. The watermark of the step waits for it. */
  defer(job: Job): void
  /**
   * Runs a job interleaved with record processing. The job restarts if table rows change other than through records.
   */
  inBackground(start: () => Job): void
  /** Whether the turn is over, so that a step must defer the rest of a long job. */
  readonly mustPause: () => boolean
  /** The function that emits a row to the steps downstream of an output. */
  output(name?: string): (row: Row) => void
  readonly emitEach: EmitEach
  /** The function that passes a row to one later node of the task. */
  receiver(node: string): (row: Row, input: number) => void
  /**
   * The stores of emitted rows that are still incomplete, because an earlier release emitted rows without recording
   * them. A step removes its store from this set once it has recorded (adopted) those rows.
   */
  readonly adopting: Set<string>
  /**
   * Flags that this step's lookups set when a table's user function throws, or reads headers (which are not stored).
   */
  readonly lookups: { hasFailed: boolean; needsHeaders: boolean }
  /** Returns the timers for a clock, by default event time. `store` must name one of the step's `timerStore` stores. */
  timers(store: string, onTimer: OnTimer, clock?: TimerClock): Timers
  /**
   * Returns the step's watermark, less its grace period. Windows that end at or before it are closed. It never moves
   * back.
   */
  watermark(): number
  /**
   * The watermark up to which state can be deleted. With `atLeastOnce` it is that of the last commit, because later
   * records may be processed again.
   */
  safeWatermark(): number
  /**
   * Returns a lower bound for the step's next event-time timer. It can be behind the watermark when a row arrives,
   * because results of asynchronous steps do not wait for timers.
   */
  nextTimer(): number
  /** Whether an event time is plausible (not far in the future), by the same rule that watermarks use. */
  isPlausible(time: number): boolean
  /** Returns the input record being processed, to be stored with a buffered row. Returns null while timers fire. */
  input(): ConsumedRecord | null
  /**
   * Passes a buffered row to `receive`. Errors are attributed to `input`, the row's original record, which is null for
   * a timer that fires ahead of a record.
   */
  resume(row: Row, input: ConsumedRecord | null, receive: (row: Row) => void): void
  /**
   * Every grace period (`late`), in milliseconds, that the step has had since its state was created. It is `[0]` for a
   * step without a grace period.
   */
  readonly gracePeriods: readonly number[]
  /** Returns the wall-clock time in milliseconds since 1970. */
  wallClock(): number
  readonly changes: Changes
  /** Expires a key's overdue values in the tables joined with this one. Call it before the key changes. */
  expireJoined(key: unknown, time: number): void
  /**
   * Registers this table for `expireJoined`. `time` is capped by the table's own inputs, because a lagging input may
   * still renew the key.
   */
  onJoinedChange(expire: (key: unknown, time: number) => void): void
  /** The canonical form of a key. Needed where the bytes of keys are compared. */
  equalKey<K>(key: K): K
  /** Returns a string ID for a key. Two keys have the same ID only if they are equal. */
  keyId(key: unknown): string
  /**
   * Reports an error without aborting the other effects of the current row or timer. Throws if the task has to stop.
   */
  failed(error: unknown, record: StreamRecord, step?: string): void
  /** Logs an application mistake that does not stop the worker. See `TaskHost.warn`. */
  readonly warn?: ((message: string) => void) | undefined
  /** Increments a counter of the step, such as `late`. */
  count(counter: string): void
  readonly pending: PendingWork
}

/**
 * Rows whose results are pending. While there are any, the task does not commit, and the watermark stays where it was
 * when the oldest of them arrived, so that no result is late.
 */
export interface PendingWork {
  /** Whether the task has stopped, so that outstanding results are no longer needed. */
  hasEnded(): boolean
  /** Returns the function to call when the row's results have been emitted. */
  begin(row: Row): () => void
  /**
   * Runs `resume`, which emits results, as part of the task. An error is attributed to the step and to this row, which
   * was passed to `begin`.
   */
  resume(row: Row, resume: () => void): void
  /** Calls `emit` after all earlier results have been emitted. If the current turn is over, it runs in a later one. */
  deliver(emit: () => void): void
  /** Calls `run` once after this many milliseconds of wall-clock time. Returns the function that cancels it. */
  after(ms: number, run: () => void): () => void
  /**
   * Watches a call that has no timeout, and calls `giveUp` if commits wait too long for it. Returns a function to
   * invoke on completion.
   */
  watch(giveUp: (waitedMs: number) => void): () => void
  /** Registers `run` to flush a partial batch whenever the task starts waiting for all pending rows. */
  onDrain(run: () => void): void
  /** Returns the current time on the clock that `after` uses. */
  now(): number
  /**
   * Registers a function that returns the start time of the step's straggler (a slow call that leaves other slots
   * idle), or Infinity.
   */
  reportStraggler(since: () => number): void
  /** Backpressure: while `isFull` holds, the task accepts no records, and its timers wait. */
  limit(isFull: () => boolean): void
}

/**
 * Whether a row lacks a key or a value, so that a keyed step must drop it. Such rows are counted, as in Kafka Streams.
 */
export function isIncomplete({ key, value }: Row, context: StepContext): boolean {
  if (key !== null && value !== null) return false
  context.count(key === null ? 'withoutKey' : 'withoutValue')
  return true
}

/** Counts a late record and sends it to the `late` output, whether or not the application reads that output. */
export function forwardLate(context: StepContext, late: (row: Row) => void, row: Row): void {
  context.count('late')
  late(row)
}
