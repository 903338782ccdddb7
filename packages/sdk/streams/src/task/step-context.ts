import type { ConsumedRecord } from '@millrace/client'
import type { Row, StreamRecord } from '../row.ts'
import type { Changes } from './changes.ts'
import type { Store } from './store.ts'
import type { TimerClock } from './timers.ts'

/** Called when event time or the wall clock has reached `time`. */
export type OnTimer = (time: number, key: unknown, mark: number) => void

/**
 * Timers are state: they are stored with the data and survive a restart. A timer may fire twice after a restart, or after it was forgotten, so its
 * step looks into its own state to see whether there is something to do.
 */
export interface Timers {
  /** `mark` is for the step: a whole number below 256, 0 if it is missing. */
  set(time: number, key: unknown, mark?: number): void
  /** The timer is not needed any more. It may fire nevertheless. */
  forget(time: number, key: unknown): void
}

/** What the operator of a step gets from its task. Everything in it is synchronous. */
export interface StepContext {
  /** The one of all topics that the task reads. */
  readonly partition: number
  /** One of the step's `stores` or `reads`. */
  store<K, V>(name: string): Store<K, V>
  /** The keys that a store with `hasTimers` had when the task began. */
  storedKeys<K>(store: string): K[]
  /** The function that hands a row to the steps behind an output. */
  output(name?: string): (row: Row) => void
  /** Timers in event time, or by another `clock`. The step must have a store from `timerStore` with this name. */
  timers(store: string, onTimer: OnTimer, clock?: TimerClock): Timers
  /**
   * Event time as the records say it: the watermark. Those with an earlier timestamp may still come; how late they may be is up to each step. While there are no
   * records, timers fire that are later than this.
   */
  eventTime(): number
  /**
   * Event time up to which state can be deleted. With `atLeastOnce` it is that of the last commit: after a crash, later records are processed again, and need their state.
   */
  settledTime(): number
  /** What `eventTime` will be after this row, which the step gets now. The timers until then have not fired yet. */
  comingTime(row: Row): number
  /** The record that is processed now, for a row that has to wait. Null while timers fire. */
  input(): ConsumedRecord | null
  /** Hands a row that has waited to `receive`. An error is that of the record which it came from: null for a timer that fires ahead of a record. */
  resume(row: Row, input: ConsumedRecord | null, receive: (row: Row) => void): void
  /** All values in milliseconds that the setting `late` of the step has had in this state, by their number. Empty if it has never changed. */
  readonly lates: readonly number[]
  /** Milliseconds since 1970. */
  wallClock(): number
  readonly changes: Changes
  /** The form that a key has in common with those that are equal to it. Needed where the bytes of keys are compared. */
  equalKey<K>(key: K): K
  /** A text that equal keys have in common, and no others. */
  keyId(key: unknown): string
  /** An error of one of several things that a row or timer does, so that the others still happen. Throws if the task has to stop. */
  failed(error: unknown, record: StreamRecord): void
  /** Adds one to a counter of the step, such as `late`. */
  count(counter: string): void
  /** For steps that call something asynchronous. */
  readonly pending: PendingWork
}

/**
 * Rows whose results are still to come. While there are some, the task is not committed, and event time stays where it was when the oldest of them
 * arrived, so that no result is late.
 */
export interface PendingWork {
  /** Whether the task has ended before all results came. Nobody needs them any more. */
  hasEnded(): boolean
  /** Returns the function to call when the row's results have been handed on. */
  begin(row: Row): () => void
  /** Runs `resume`, which hands on results, as part of the task. An error is that of the step, for this row, which was given to `begin`. */
  resume(row: Row, resume: () => void): void
  /** Calls `run` once after so many milliseconds of the wall clock. */
  after(ms: number, run: () => void): void
  /** For a call without a timeout: calls `giveUp` when commits have waited for it for so long. Returns the function to call when it has ended. */
  watch(giveUp: (waitedMs: number) => void): () => void
  /** Calls `run` whenever the task waits until nothing is pending: a batch that is not full must begin then. */
  onDrain(run: () => void): void
  /** While `isFull` holds, the task takes no records, and its timers wait. */
  limit(isFull: () => boolean): void
}
