import { Heap } from '@millrace/base'
import { text, type Format } from '@millrace/client'
import type { Jobs } from './jobs.ts'
import type { KeyScan } from './key-scan.ts'
import { keyText, type PartKey } from './keys.ts'
import { type Chunk, type Item, Lists, listStore } from './lists.ts'
import type { Store, StoreSpec } from './store.ts'
import { BUCKET_MS, TimerBuckets } from './timer-buckets.ts'

/**
 * The kind of time that fires a timer. Timer lists are stored under this name, so one store can hold all kinds.
 *
 * - `event`: the step's watermark, or an estimate from real time while the inputs are idle. Used to emit results.
 * - `records`: the watermark alone. Used to delete state.
 * - `wall`: the wall clock.
 */
export type TimerClock = 'event' | 'records' | 'wall'

/** Called when event time or the wall clock has reached `time`. */
export type OnTimer = (time: number, key: unknown, mark: number) => void

/**
 * A step's timers. They are stored with the step's state, and survive a restart. A timer may fire a second time after a
 * restart, and a cancelled timer may still fire. The step must therefore check its state to see whether anything is
 * really due.
 */
export interface Timers {
  /** Sets a timer. `mark` is an integer below 256 (default 0) that is passed back to the step when the timer fires. */
  set(time: number, key: unknown, mark?: number): void
  /** Sets a timer that can be cancelled, and returns the part of its list in which it is stored. */
  setCancellable(time: number, key: unknown): number
  /** Cancels a timer. It may still fire if it is due within a second. */
  forget(time: number, key: unknown, part: number): void
}

/** The store for the timers of a step whose keys have this format. */
export function timerStore(name: string, key: Format<unknown>): StoreSpec {
  return { ...listStore(name, text, key), timerKey: (own) => own, writeOrder: 'around' }
}

export type TimerStore = Store<PartKey<string>, Chunk<unknown>>

/**
 * The read position in one part of a due timer list (lists are stored in parts of 64 timers). The cursor extends
 * `PartKey`, so it can also be used as that part's store key.
 */
interface Cursor extends PartKey<string> {
  /** A lower bound for the time of the part's remaining timers. */
  time: number
  /** Bit masks of the items that have fired: `low` for the first 32, and `high` for the last 32. */
  low: number
  high: number
  /** The index in the heap, or -1. */
  index: number
}

interface OpenBucket {
  readonly cursors: (Cursor | undefined)[]
  /** The number of this bucket's cursors that are in the heap. */
  active: number
}

export interface TimerQueueDeps {
  readonly store: TimerStore
  readonly scan: KeyScan<PartKey<string>>
  readonly jobs: Pick<Jobs, 'load'>
  readonly onTimer: OnTimer
  /** Returns whether to stop firing, and leave the remaining timers for the next call of `fire`. */
  readonly mustPause?: () => boolean
  readonly keyId?: (key: unknown) => string
}

/**
 * A step's timers for one `TimerClock`. Timers that are due in the same second are stored in one list, which is split
 * into parts of 64 timers. While a list is firing, only one cursor per part is kept in memory. A part is deleted once
 * all its timers have fired.
 */
export class TimerQueue implements Timers {
  private readonly clock: TimerClock
  private readonly store: TimerStore
  private readonly lists: Lists<string, unknown>
  private readonly onTimer: OnTimer
  private readonly mustPause: () => boolean
  private readonly keyId: (key: unknown) => string
  private readonly buckets: TimerBuckets
  private readonly open = new Map<number, OpenBucket>()
  /** The cursors, ordered by time and then by part, so that timers with equal times fire in the order they were set. */
  private readonly cursors = new Heap<Cursor>(
    (a, b) => a.time - b.time || a.part - b.part,
    (cursor, index) => void (cursor.index = index),
  )
  /**
   * `firing` is the time of the timers now firing. `fired` holds the keys and marks already fired at that time, to skip
   * duplicates.
   */
  private firing = -Infinity
  private readonly fired = new Set<string | number>()

  constructor(clock: TimerClock, deps: TimerQueueDeps) {
    const { store, scan, jobs, onTimer, mustPause = () => false, keyId = keyText } = deps
    this.clock = clock
    this.store = store
    this.lists = new Lists(store)
    this.onTimer = onTimer
    this.mustPause = mustPause
    this.keyId = keyId
    this.buckets = new TimerBuckets(clock, scan, jobs)
  }

  /** When the next timer may be due, or Infinity. */
  get next(): number {
    return Math.min(this.buckets.next, this.cursors.peek()?.time ?? Infinity)
  }

  set(time: number, key: unknown, mark = 0): void {
    const start = Math.floor(time / BUCKET_MS) * BUCKET_MS
    this.lists.add(this.clock, start, { time, value: key, mark })
    if (this.open.has(start)) this.schedule(start, this.lastPart(start), time)
    else this.buckets.add(start)
  }

  setCancellable(time: number, key: unknown): number {
    this.set(time, key)
    return this.lastPart(Math.floor(time / BUCKET_MS) * BUCKET_MS)
  }

  forget(time: number, key: unknown, part: number): void {
    const start = Math.floor(time / BUCKET_MS) * BUCKET_MS
    if (this.open.has(start)) return
    const id = this.keyId(key)
    const isKey = (other: unknown): boolean => (typeof key === 'string' ? other === key : this.keyId(other) === id)
    this.lists.remove({ key: this.clock, start, part }, (item) => item.time === time && isKey(item.value))
  }

  /** Removes the timers of some keys from one part of a list. */
  erase(at: PartKey<string>, isErased: (key: unknown) => boolean): void {
    const isGone = ({ value }: Item<unknown>): boolean => value !== null && isErased(value)
    if (!this.open.has(at.start)) return this.lists.remove(at, isGone)
    // A cursor knows the timers that have fired by their indexes, so these timers only lose their keys.
    const { value: chunk, timestamp } = this.store.entry(at)
    if (chunk?.items.some(isGone) !== true) return
    const items = chunk.items.map((item) => (isGone(item) ? { ...item, value: null } : item))
    this.store.set(at, { ...chunk, items }, timestamp)
  }

  /** Calls `onTimer` for all timers up to `now`, in timestamp order, and once for each time, key and mark. */
  fire(now: number): void {
    // Reset duplicate detection. A timer that was set after the previous call must fire, even if a timer with the same
    // key and time has already fired.
    this.firing = -Infinity
    while (this.next <= now) {
      const cursor = this.cursors.peek()
      if (cursor !== undefined && cursor.time < this.buckets.next) {
        const timer = this.take(cursor)
        if (timer !== undefined && timer.value !== null && this.isFirst(timer))
          this.onTimer(timer.time, timer.value, timer.mark)
        else if (cursor.part === 0) continue
        if (this.mustPause()) return
      } else if (!this.openNext()) return
    }
  }

  private openNext(): boolean {
    const start = this.buckets.take()
    if (start === undefined) return false
    if (this.open.has(start)) return true
    this.open.set(start, { cursors: [], active: 0 })
    for (let part = 0, last = this.lastPart(start); part <= last; part++) this.schedule(start, part, start)
    return true
  }

  private lastPart(start: number): number {
    return this.store.get({ key: this.clock, start, part: 0 })?.last ?? 0
  }

  /**
   * Queues the cursor for one part of a timer list, so that the part is checked for due timers no later than `time`.
   */
  private schedule(start: number, part: number, time: number): void {
    const bucket = this.open.get(start) as OpenBucket
    const cursor = (bucket.cursors[part] ??= { key: this.clock, start, part, time, low: 0, high: 0, index: -1 })
    cursor.time = Math.min(cursor.time, time)
    if (cursor.index >= 0) return this.cursors.update(cursor.index)
    bucket.active++
    this.cursors.push(cursor)
  }

  /** Takes the timer at the first cursor, if there is one, and moves the cursor to the next. */
  private take(cursor: Cursor): Item<unknown> | undefined {
    const items = this.store.get(cursor)?.items ?? []
    let timer: Item<unknown> | undefined
    let next = Infinity
    for (let at = 0; at < items.length && next > cursor.time; at++) {
      const bit = 1 << (at & 31)
      if (((at < 32 ? cursor.low : cursor.high) & bit) !== 0) continue
      const item = items[at] as Item<unknown>
      if (timer !== undefined || item.time > cursor.time) next = Math.min(next, item.time)
      else {
        timer = item
        if (at < 32) cursor.low |= bit
        else cursor.high |= bit
      }
    }
    cursor.time = next
    if (next < Infinity) this.cursors.update(0)
    else this.finish(cursor)
    return timer
  }

  /**
   * Removes a cursor that has fired all its timers, and deletes its part of the list. Part 0 is kept until all other
   * parts are done, because it stores the number of parts.
   */
  private finish(cursor: Cursor): void {
    const { key, start, part } = cursor
    const bucket = this.open.get(start) as OpenBucket
    this.cursors.pop()
    cursor.index = -1
    if (part > 0) {
      this.store.delete(cursor, start)
      bucket.cursors[part] = undefined
    }
    if (--bucket.active > 0) return
    this.open.delete(start)
    this.store.delete({ key, start, part: 0 }, start)
  }

  private isFirst({ time, value: key, mark }: Item<unknown>): boolean {
    if (time !== this.firing) this.fired.clear()
    this.firing = time
    const { size } = this.fired
    return this.fired.add(this.idOf(key, mark)).size > size
  }

  /** Most keys are their own IDs, which saves building and hashing a string. The other IDs start with a NUL. */
  private idOf(key: unknown, mark: number): string | number {
    if (mark === 0 && (typeof key === 'string' ? key.charCodeAt(0) !== 0 : Number.isFinite(key)))
      return key as string | number
    return `\0${mark} ${this.keyId(key)}`
  }
}
