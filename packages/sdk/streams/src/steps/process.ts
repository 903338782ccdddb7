import type { RecordHeader } from '@millrace/client'
import {
  isTime,
  LAST_TIME,
  NO_HEADERS,
  refusePromise,
  Row,
  type RowSource,
  type StreamRecord,
  timerRow,
} from '../row.ts'
import { requireKey, type StepContext } from '../task/step-context.ts'
import { PARTLY_EMITTED } from '../task/step-error.ts'
import type { Store } from '../task/store.ts'
import type { Timers } from '../task/timers.ts'
import { type Expiry, type ExpiringStore, expiringStore } from './expiry.ts'
import { HeldRows } from './held-rows.ts'

/** The clocks for user-defined timers. */
export type ProgramClock = 'event' | 'wall'

/** State of the current key. */
export interface KeyState<T> {
  /** The value that is stored for the current key, or undefined if there is none. */
  get(): T | undefined
  /** Stores a value for the current key. It is committed together with the record's offset. */
  set(value: T): void
  /** Removes the value of the current key. */
  delete(): void
}

/** Timers of the current key. A key has one timer of each name; setting it again reschedules it. */
export interface KeyTimers {
  /**
   * Schedules a call of `onTimer` at the time `at`, in milliseconds since 1970. Fractions are rounded up. The timer
   * uses event time, unless the `clock` option is `'wall'`.
   */
  set(name: string, at: number, options?: { readonly clock?: ProgramClock }): void
  /** Cancels the timer with this name, if the key has one. */
  clear(name: string): void
}

/** The context of `onRecord` and `onTimer`. It is valid until they return. */
export interface ProcessContext<K = unknown, S = unknown, O = unknown> {
  readonly key: K
  /** Event time of the record, or the time of the timer. */
  readonly timestamp: number
  readonly headers: readonly RecordHeader[]
  /** The watermark: the event time that all inputs have reached. Initially -Infinity. */
  readonly watermark: number
  readonly state: { readonly [Name in keyof S]: KeyState<S[Name]> }
  readonly timers: KeyTimers
  /** Emits a value to one of the side outputs. */
  readonly outputs: { readonly [Name in keyof O]: (value: O[Name]) => void }
}

export interface ProcessStep {
  readonly state: Readonly<Record<string, { readonly store: string; readonly expiry: Expiry | null }>>
  /** The names of two stores: one with each key's timer times, and one for the `TimerQueue`. */
  readonly timerTimes: string
  readonly timers: string
  /** The store of rows that wait for a timer. */
  readonly held: string
  readonly outputs: readonly string[]
  readonly onRecord: (value: unknown, context: ProcessContext) => Iterable<unknown> | void
  readonly onTimer: (name: string, context: ProcessContext) => Iterable<unknown> | void
}

interface Timer {
  readonly at: number
  readonly clock: ProgramClock
  /** The part of the queue's list that has this timer. Default: 0. */
  readonly part?: number
}

/** The timers of a key by name. */
export type TimerTimes = Readonly<Record<string, Timer>>

/**
 * Limits how many timers of one key may fire at the same timestamp. Timers that keep setting each other would block the
 * task forever.
 */
const MAX_AT_ONE_TIME = 10_000

/** Runs user functions with per-key state and timers. */
export class ProcessOperator implements ProcessContext {
  key: unknown = null
  timestamp = 0
  headers: readonly RecordHeader[] = NO_HEADERS
  /** The current record's value and raw bytes, kept in case a user function forwards the value. */
  value: unknown = undefined
  bytes: Uint8Array | null = null
  readonly state: Record<string, KeyState<unknown>> = {}
  readonly timers: KeyTimers
  readonly outputs: Record<string, (value: unknown) => void> = {}
  private readonly context: StepContext
  private readonly step: ProcessStep
  /**
   * The time of the event-time timer that is currently firing. It can be ahead of the watermark, because timers also
   * fire while the inputs are idle.
   */
  private fired = -Infinity
  /** Reverts the changes of the current call, in reverse order. Null once the call has emitted a result. */
  private undos: (() => void)[] | null = null
  /** The states whose entries expire. */
  private readonly stores: ExpiringStore<unknown, unknown>[] = []
  /** The stores behind all user-defined state. */
  private readonly all: Store<unknown, unknown>[] = []
  private readonly times: Store<unknown, TimerTimes>
  private readonly emit: (row: Row) => void
  private readonly held: HeldRows
  /**
   * The timer queue of each clock. The event-time queue also releases buffered rows, so that timers and rows are
   * handled in timestamp order.
   */
  private readonly queues: Readonly<Record<ProgramClock, Timers>>

  constructor(context: StepContext, step: ProcessStep) {
    this.context = context
    this.step = step
    this.emit = context.output()
    this.times = context.store(step.timerTimes)
    this.queues = {
      event: context.timers(step.timers, (time, key) => this.fire('event', time, key)),
      wall: context.timers(step.timers, (time, key) => this.fire('wall', time, key), 'wall'),
    }
    this.held = new HeldRows(context, step.held, (row) => this.handle(row))
    this.held.restore(this.queues.event)
    for (const [name, { store, expiry }] of Object.entries(step.state)) {
      const entries = expiringStore<unknown, unknown>(context, store, expiry)
      this.state[name] = this.keyState(entries, context.store(store))
      this.all.push(context.store(store))
      if (expiry !== null) this.stores.push(entries)
    }
    for (const name of step.outputs) {
      const output = context.output(name)
      this.outputs[name] = (value) => this.send(output, new Row(this.key, value, this))
    }
    this.timers = {
      set: (name, given, { clock = 'event' } = {}) => {
        // Applications use `Number.MAX_SAFE_INTEGER` to mean "never".
        const time = given === Number.MAX_SAFE_INTEGER ? LAST_TIME : given
        if (!isTime(time))
          throw new TypeError(`a timer needs a timestamp in milliseconds since 1970, not ${String(time)}`)
        const at = Math.ceil(time)
        const { [name]: before, ...others } = this.times.get(this.key) ?? {}
        if (before?.at === at && before.clock === clock) return
        this.noteTimer(name, before)
        const timer = findSimultaneous(others, { at, clock }) ?? this.enqueue(at, clock)
        this.times.set(this.key, { ...others, [name]: timer }, this.timestamp)
        if (before !== undefined) this.dequeue(before, others)
      },
      clear: (name) => this.forget(name),
    }
  }

  get watermark(): number {
    return Math.max(this.fired, this.context.watermark())
  }

  readonly receive = (row: Row): void => {
    requireKey(row)
    if (this.held.isBehind(row) || this.hasTimerBefore(row)) this.queues.event.set(this.held.add(row), row.key)
    else this.handle(row)
  }

  private handle(row: Row): void {
    this.fired = -Infinity
    this.enter(row.key, row)
    for (const store of this.stores) store.expire(row.key, row.timestamp)
    this.undos = []
    try {
      this.emitAll(this.step.onRecord(row.value, this))
    } catch (error) {
      this.revert(row)
      throw error
    } finally {
      this.undos = null
      this.checkState(row)
    }
  }

  /**
   * Reverts what a failed record has done to its key's state and timers, so that it counts once when it is sent back.
   * Results cannot be withdrawn, so the changes that belong to them stay.
   */
  private revert(row: Row): void {
    const { undos } = this
    this.undos = null
    if (undos === null) PARTLY_EMITTED.add(row)
    else for (const undo of undos.toReversed()) undo()
  }

  private noteTimer(name: string, before: Timer | undefined): void {
    this.undos?.push(() => (before === undefined ? this.forget(name) : this.timers.set(name, before.at, before)))
  }

  private send(emit: (row: Row) => void, result: Row): void {
    this.undos = null
    emit(result)
  }

  /**
   * Checks again that the key's state can be stored, because the user's function may have mutated a value after setting
   * it. If the problem were found only at commit time, it could not be attributed to a record.
   */
  private checkState(row: StreamRecord): void {
    for (const store of this.all)
      try {
        store.checkAgain?.(row.key)
      } catch (error) {
        PARTLY_EMITTED.add(row)
        this.context.failed(error, row)
      }
  }

  /**
   * Whether the row's key has an event-time timer at or before the row's timestamp. Such a row must wait until that
   * timer has fired. When the task reads a backlog, the row could otherwise reschedule a timer that would already have
   * fired in live processing.
   */
  private hasTimerBefore(row: Row): boolean {
    const times = this.times.get(row.key)
    if (times === undefined || !this.context.isPlausible(row.timestamp)) return false
    return Object.values(times).some(({ at, clock }) => clock === 'event' && at <= row.timestamp)
  }

  private enter(key: unknown, { timestamp, headers, value, bytes = null }: RowSource): void {
    this.key = key
    this.timestamp = timestamp
    this.headers = headers
    this.value = value
    this.bytes = bytes
  }

  private emitAll(values: Iterable<unknown> | void): void {
    if (values === undefined) return
    refusePromise(values, 'the result')
    const { key, timestamp, headers, value: own, bytes } = this
    for (const value of values) this.send(this.emit, new Row(key, value, { timestamp, headers, value: own, bytes }))
  }

  /**
   * Fires the key's timers for this time, then processes the rows that were waiting for those timers. Those rows may
   * set new timers for the same time, so the timers are checked once more.
   */
  private fire(clock: ProgramClock, time: number, key: unknown): void {
    this.fireTimers(clock, time, key)
    if (clock === 'event' && this.held.release(time, key)) this.fireTimers(clock, time, key)
  }

  /**
   * Fires the key's timers that are due at `time`. It looks them up in the key's state, because the timer queue can
   * still contain timers that were rescheduled or cleared.
   */
  private fireTimers(clock: ProgramClock, time: number, key: unknown): void {
    const isDue = ([, timer]: [string, Timer]): boolean => timer.clock === clock && timer.at === time
    // Loop, because a timer's callback can set another timer for the same time.
    for (let count = 1; ; count++) {
      const due = Object.entries(this.times.get(key) ?? {}).find(isDue)
      if (due === undefined) return
      const [name] = due
      this.enter(key, { timestamp: time, headers: NO_HEADERS })
      this.fired = clock === 'event' ? time : -Infinity
      this.forget(name)
      if (clock === 'event') for (const store of this.stores) store.expire(key, time)
      try {
        if (count > MAX_AT_ONE_TIME)
          throw new RangeError(`the timer ${name} is set repeatedly for the time at which it fires`)
        this.emitAll(this.step.onTimer(name, this))
      } catch (error) {
        this.context.failed(error, timerRow(key, time))
      }
      this.checkState(timerRow(key, time))
    }
  }

  private enqueue(at: number, clock: ProgramClock): Timer {
    const part = this.queues[clock].setCancellable(at, this.key)
    return part === 0 ? { at, clock } : { at, clock, part }
  }

  /** Removes a timer from its queue, unless another timer or a buffered row of the key needs the same entry. */
  private dequeue(timer: Timer, others: TimerTimes): void {
    if (findSimultaneous(others, timer) === undefined && !this.held.has(this.key, timer.at))
      this.queues[timer.clock].forget(timer.at, this.key, timer.part ?? 0)
  }

  private forget(name: string): void {
    const times = this.times.get(this.key) ?? {}
    const { [name]: timer, ...others } = times
    if (timer === undefined) return
    this.noteTimer(name, timer)
    this.dequeue(timer, others)
    if (Object.keys(others).length === 0) this.times.delete(this.key, this.timestamp)
    else this.times.set(this.key, others, this.timestamp)
  }

  /** `raw` is the store without its TTL, which can take back an earlier timestamp. */
  private keyState(store: Store<unknown, unknown>, raw: Store<unknown, unknown>): KeyState<unknown> {
    const noteChange = (): void => {
      const { key, undos } = this
      if (undos === null) return
      const { value, timestamp } = raw.entry(key)
      undos.push(() => (value === undefined ? raw.delete(key, this.timestamp) : raw.set(key, value, timestamp)))
    }
    return {
      get: () => store.get(this.key),
      set: (value) => {
        refusePromise(value, 'the state')
        noteChange()
        store.set(this.key, value, this.timestamp)
      },
      delete: () => {
        noteChange()
        store.delete(this.key, this.timestamp)
      },
    }
  }
}

function findSimultaneous(timers: TimerTimes, { at, clock }: Timer): Timer | undefined {
  return Object.values(timers).find((other) => other.at === at && other.clock === clock)
}
