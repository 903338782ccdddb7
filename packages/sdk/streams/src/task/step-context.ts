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
  hasStore(name: string): boolean
  scan<K>(store: string): KeyScan<K>
  /** Runs a job that emits nothing, before the task starts. */
  load(job: Job): void
  /**
   * Schedules a job that completes before the next record or timer is handled. The step's watermark is held back until
   * the job is done.
   */
  defer(job: Job): void
  /**
   * Runs a job in the background, interleaved with record processing. The job is restarted if table rows are changed
   * without an input record, as after a change of reader schema.
   */
  inBackground(start: () => Job): void
  /** Whether the task must yield to its host. If so, the step must defer the rest of a long job. */
  readonly mustPause: () => boolean
  /** The function that emits a row to the steps downstream of an output. */
  output(name?: string): (row: Row) => void
  readonly emitEach: EmitEach
  /** Counts a late record, and emits it to the output `late`. If nothing reads that, the host keeps the record. */
  late(row: Row): void
  /** The function that passes a row to one later node of the task. */
  receiver(node: string): (row: Row, input: number) => void
  /**
   * The names of the `EmittedRows` stores that still need backfilling. Earlier library releases emitted rows without
   * recording them, so these stores are incomplete after an upgrade. A step removes its store from this set once it has
   * recorded ("adopted") those rows.
   */
  readonly adopting: Set<string>
  /**
   * Set during this step's table lookups. `failure` has what a user function threw. `needsHeaders` means that a user
   * function read headers that were not stored.
   */
  readonly lookups: { failure: { readonly cause: unknown } | null; needsHeaders: boolean }
  /** Returns the timers for a clock, by default event time. `store` must name one of the step's `timerStore` stores. */
  timers(store: string, onTimer: OnTimer, clock?: TimerClock): Timers
  /**
   * Returns the step's watermark, with the grace period already subtracted. Windows that end at or before this time are
   * closed. The value never decreases.
   */
  watermark(): number
  /**
   * Returns the watermark up to which state can safely be deleted. With `atLeastOnce`, this is the watermark of the
   * last commit, because the records after that commit may be reprocessed and would need the state again.
   */
  safeWatermark(): number
  /**
   * Returns a lower bound for the time of the step's next event-time timer. That timer may already be overdue, that is,
   * earlier than the watermark: an asynchronous step can deliver a row before the due timers have fired.
   */
  nextTimer(): number
  /** Whether an event time is plausible (not far in the future), by the same rule that watermarks use. */
  isPlausible(time: number): boolean
  /** Returns the timestamp of a result that combines a record with stored data. See `resultTime`. */
  resultTime(own: number, stored: number): number
  /** Returns the input record being processed, to be stored with a buffered row. Returns null while timers fire. */
  input(): ConsumedRecord | null
  /**
   * Passes a buffered row to `receive`. Errors are attributed to `input`, the record that the row came from. Pass null
   * for a row that has no such record, as when a key is expired ahead of its timer.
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
  /**
   * Removes `key` from each table that is joined with this one, if the key's TTL there has elapsed by `time`. Call it
   * before changing the key, so that the join does not use an expired value.
   */
  expireJoined(key: unknown, time: number): void
  /**
   * Registers the callback that runs when a joined table calls `expireJoined`. The callback's `time` is capped at the
   * event time that this table's own inputs are about to reach. Without the cap, a key could expire even though a
   * lagging input still holds an update that extends its TTL.
   */
  onJoinedChange(expire: (key: unknown, time: number) => void): void
  /**
   * Registers what an erasure does before it deletes an entry of a store, such as telling later steps. The listener
   * gets a row without a value, whose key is that of the entry.
   */
  onErase(store: string, listener: (deletion: Row) => void): void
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
 * Tracks the rows that are waiting for asynchronous results. The task does not commit while any row is pending. The
 * step's output watermark is held at the value that it had when the oldest pending row arrived, so that no result is
 * late.
 */
export interface PendingWork {
  /** Whether the task has stopped, so that outstanding results are no longer needed. */
  hasEnded(): boolean
  /** Returns the function to call when the row's results have been emitted. */
  begin(row: Row): () => void
  /**
   * Runs a callback that emits the results of a pending row. `row` must have been passed to `begin`. An error in the
   * callback is attributed to this step and that row.
   */
  resume(row: Row, resume: () => void): void
  /**
   * Calls `emit` after all earlier results have been emitted. The call is deferred if the task has used up its time
   * slice.
   */
  deliver(emit: () => void): void
  /** Calls `run` once after `ms` milliseconds of wall-clock time. Returns a function that cancels the timer. */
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
   * Registers a function with which the task checks for a straggler: an unusually slow call that keeps the step waiting
   * while its other call slots are free. The function returns that call's start time, or Infinity if there is no
   * straggler.
   */
  reportStraggler(since: () => number): void
  /** Backpressure: while `isFull` holds, the task accepts no records, and its timers wait. */
  limit(isFull: () => boolean): void
}

/** Throws if a row has no key, for a step that needs one. */
export function requireKey({ key }: Row): void {
  if (key === null) throw new TypeError('the record has no key. Give it one with keyBy, or remove it with filter.')
}

/** Whether a row has no value, so that a keyed step has nothing to add. Throws if it has a value but no key. */
export function isEmpty(row: Row, context: StepContext): boolean {
  if (row.value === null) context.count('withoutValue')
  else requireKey(row)
  return row.value === null
}
