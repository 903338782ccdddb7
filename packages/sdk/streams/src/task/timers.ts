import { Heap } from '@millrace/base'
import { text, type Format } from '@millrace/client'
import { keyText } from './keys.ts'
import { type Item, Lists, listStore } from './lists.ts'
import type { Store, StoreSpec } from './store.ts'

/** Timers of one second are stored in one list. */
const BUCKET_MS = 1000

/**
 * Keys of the lists. A step can have timers of all clocks in one store.
 *
 * - `event`: the step's watermark, or the clock while its inputs are idle. For emitting results.
 * - `records`: the watermark alone. For deleting state.
 * - `wall`: the wall clock.
 */
export type TimerClock = 'event' | 'records' | 'wall'

/** Called when event time or the wall clock has reached `time`. */
export type OnTimer = (time: number, key: unknown, mark: number) => void

/**
 * Timers are state: they are stored with the data and survive a restart. A timer may fire twice after a restart, or after it was cancelled, so its
 * step checks its own state to see whether anything is due.
 */
export interface Timers {
  /** `mark` is for the step: an integer below 256, by default 0. */
  set(time: number, key: unknown, mark?: number): void
  /** The timer is not needed any more. It may fire nevertheless. */
  forget(time: number, key: unknown): void
}

/** The store for the timers of a step whose keys have this format. */
export function timerStore(name: string, key: Format<unknown>): StoreSpec {
  return { ...listStore(name, text, key), hasTimers: true, writeOrder: 'first' }
}

interface LoadedTimer extends Item<unknown> {
  /** Timers of the same time fire in the order in which they were set. */
  readonly order: number
}

export interface TimerQueueDeps {
  readonly store: Store<never, never>
  readonly onTimer: OnTimer
  /** The starts of the stored lists. */
  readonly buckets: Iterable<number>
  /** Whether the other timers have to wait for the next call of `fire`. */
  readonly mustPause?: () => boolean
  readonly keyId?: (key: unknown) => string
}

/**
 * The timers of one step and one clock. They are state, in lists of a second each. Only the start of each list is in memory; the list itself is read
 * when its time has come. So a step can have many more timers than fit into memory.
 */
export class TimerQueue implements Timers {
  private readonly clock: TimerClock
  private readonly lists: Lists<string, unknown>
  private readonly onTimer: OnTimer
  private readonly mustPause: () => boolean
  private readonly keyId: (key: unknown) => string
  /** Starts of lists that were not read yet. */
  private readonly far = new Heap<number>((a, b) => a - b)
  private readonly inFar = new Set<number>()
  private readonly near = new Heap<LoadedTimer>((a, b) => a.time - b.time || a.order - b.order)
  private nextOrder = 0
  /** Lists whose timers are in `near`. */
  private readonly loaded = new Set<number>()
  /** The time whose timers fire now, and their keys with their marks. */
  private firing = -Infinity
  private readonly fired = new Set<string>()

  constructor(
    clock: TimerClock,
    { store, onTimer, buckets, mustPause = () => false, keyId = keyText }: TimerQueueDeps,
  ) {
    this.clock = clock
    this.lists = new Lists(store)
    this.onTimer = onTimer
    this.mustPause = mustPause
    this.keyId = keyId
    for (const bucket of buckets) this.addFar(bucket)
  }

  /** When the next timer may be due, or Infinity. */
  get next(): number {
    return Math.min(this.nextFar, this.nextNear)
  }

  set(time: number, key: unknown, mark = 0): void {
    const bucket = Math.floor(time / BUCKET_MS) * BUCKET_MS
    const item = { time, value: key, mark }
    this.lists.add(this.clock, bucket, item)
    if (this.loaded.has(bucket)) this.addNear(item)
    else if (!this.inFar.has(bucket)) this.addFar(bucket)
  }

  forget(time: number, key: unknown): void {
    const bucket = Math.floor(time / BUCKET_MS) * BUCKET_MS
    if (this.loaded.has(bucket)) return
    const id = this.keyId(key)
    this.lists.remove(this.clock, bucket, (item) => item.time === time && this.keyId(item.value) === id)
  }

  /** Calls `onTimer` for all timers up to `now`, in timestamp order, and once for each time, key and mark. */
  fire(now: number): void {
    // A timer that was set since the last call is a new one, even if its time is the same.
    this.firing = -Infinity
    while (this.next <= now)
      if (this.nextFar <= this.nextNear) this.load(this.far.pop() as number)
      else {
        const timer = this.near.pop() as LoadedTimer
        if (!this.isFirst(timer)) continue
        this.onTimer(timer.time, timer.value, timer.mark)
        if (this.mustPause()) break
      }
    for (const bucket of this.loaded)
      if (bucket + BUCKET_MS <= this.nextNear) {
        this.loaded.delete(bucket)
        this.lists.clear(this.clock, bucket, bucket)
      }
  }

  private isFirst({ time, value: key, mark }: Item<unknown>): boolean {
    if (time !== this.firing) this.fired.clear()
    this.firing = time
    const id = typeof key === 'string' ? `${mark} "${key}` : `${mark} ${this.keyId(key)}`
    if (this.fired.has(id)) return false
    this.fired.add(id)
    return true
  }

  private get nextFar(): number {
    return this.far.peek() ?? Infinity
  }

  private get nextNear(): number {
    return this.near.peek()?.time ?? Infinity
  }

  private addNear({ time, value, mark }: Item<unknown>): void {
    this.near.push({ time, value, mark, order: this.nextOrder++ })
  }

  private addFar(bucket: number): void {
    this.far.push(bucket)
    this.inFar.add(bucket)
  }

  private load(bucket: number): void {
    this.inFar.delete(bucket)
    this.loaded.add(bucket)
    this.lists.visit(this.clock, bucket, (item) => this.addNear(item))
  }
}
