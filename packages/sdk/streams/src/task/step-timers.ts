import type { StepNode } from '../graph/node.ts'
import { timerRow } from '../row.ts'
import { restoredTime, type StepWatermark } from './event-time.ts'
import type { Job, Jobs } from './jobs.ts'
import type { PartKey } from './keys.ts'
import type { StepContext } from './step-context.ts'
import type { TaskOptions } from './task-options.ts'
import { BUCKET_LIMIT } from './timer-buckets.ts'
import { type TimerClock, TimerQueue, type OnTimer, type Timers, type TimerStore } from './timers.ts'

/**
 * The key under which a step's watermark is saved in its first timer store. Earlier library releases ignore this entry.
 */
const WATERMARK: PartKey<string> = { key: 'watermark', start: 0, part: 0 }

export interface StepTimersDeps {
  readonly watermark: StepWatermark
  readonly jobs: Jobs
  readonly context: Pick<StepContext, 'store' | 'scan' | 'mustPause' | 'keyId' | 'failed' | 'gracePeriods'>
  readonly options: Pick<TaskOptions, 'host' | 'now' | 'mayRepeat'>
}

/** Fires the timers of a step as its watermark advances, and stores the watermark with them. */
export class StepTimers {
  readonly watermark: StepWatermark
  readonly node: StepNode
  private readonly deps: StepTimersDeps
  private readonly queues: Readonly<Record<TimerClock, TimerQueue[]>> = { event: [], records: [], wall: [] }
  /**
   * The milliseconds that are added to a timer's time when it is stored, and subtracted when it is read. This is the
   * longest grace period that the step has ever had, so it never decreases. If it did, timers that are already stored
   * would fire too late.
   */
  private readonly shiftMs: number
  /** Each queue by the name of its store and its clock. */
  private readonly byName = new Map<string, TimerQueue>()
  private store: TimerStore | null = null
  /** The watermarks of the most recently started commit and the most recently completed one. */
  private committing = -Infinity
  private committed = -Infinity

  constructor(node: StepNode, deps: StepTimersDeps) {
    this.node = node
    this.deps = deps
    this.watermark = deps.watermark
    this.shiftMs = Math.max(...deps.context.gracePeriods)
  }

  get isUsed(): boolean {
    return this.store !== null
  }

  /** The watermark up to which state can be deleted. See `StepContext.safeWatermark`. */
  get safeWatermark(): number {
    return this.deps.options.mayRepeat === true ? this.committed : this.watermark.closed
  }

  /** Whether an event-time timer is overdue, because it was set in the past or firing was paused. */
  get isDue(): boolean {
    const { event, records } = this.queues
    return this.nextOf(event) <= this.watermark.due || this.nextOf(records) <= this.safeWatermark
  }

  create(name: string, onTimer: OnTimer, clock: TimerClock = 'event'): Timers {
    const { shiftMs } = this
    const { context, jobs } = this.deps
    if (this.store === null) jobs.load(this.restore(name))
    const queue = new TimerQueue(clock, {
      store: context.store(name),
      scan: context.scan(name),
      jobs,
      mustPause: () => jobs.isBlocking || context.mustPause(),
      keyId: context.keyId,
      onTimer: (time, key, mark) => {
        try {
          onTimer(time - shiftMs, key, mark)
        } catch (error) {
          context.failed(error, timerRow(key, time))
        }
      },
    })
    this.queues[clock].push(queue)
    this.byName.set(`${name} ${clock}`, queue)
    return {
      set: (time, key, mark) => queue.set(time + shiftMs, key, mark),
      setCancellable: (time, key) => queue.setCancellable(time + shiftMs, key),
      forget: (time, key, part) => queue.forget(time + shiftMs, key, part),
    }
  }

  /** Removes the timers of some keys from one entry of a store. */
  erase(store: string, at: PartKey<string>, isErased: (key: unknown) => boolean): void {
    this.byName.get(`${store} ${at.key}`)?.erase(at, isErased)
  }

  /** When the next timer may be due, or Infinity. */
  next(clock: TimerClock): number {
    const { event, records, wall } = this.queues
    return this.nextOf(clock === 'event' ? event : clock === 'wall' ? wall : records)
  }

  private nextOf(queues: readonly TimerQueue[]): number {
    let next = Infinity
    for (const queue of queues) next = Math.min(next, queue.next)
    return next - this.shiftMs
  }

  /** Emits the results that are due, and only then deletes state. Returns the time of the next event-time timer. */
  fireDue(): number {
    const { due } = this.watermark
    const next = this.nextOf(this.queues.event)
    if (next > due && this.nextOf(this.queues.records) > this.safeWatermark) return next
    this.fire('event', due)
    if (this.next('event') > due) this.fire('records', this.safeWatermark)
    return this.next('event')
  }

  fire(clock: TimerClock, time: number): void {
    const until = time + this.shiftMs
    for (const queue of this.queues[clock]) {
      if (queue.next <= until && !this.isHeld) queue.fire(until)
      // If this queue paused before firing all its due timers, do not go on to the next queue. That queue may hold TTL
      // timers, which would delete state that the unfired timers still need.
      if (queue.next <= until) return
    }
  }

  /** Stores the watermark up to which state has been deleted, in the same commit as the deletions. */
  commit(): void {
    const time = this.safeWatermark
    this.committing = this.watermark.closed
    if (time > -Infinity && time !== this.store?.get(WATERMARK)?.items[0]?.time)
      this.store?.set(WATERMARK, { items: [{ time, value: null, mark: 0 }], last: 0 }, time)
  }

  /** Called when the commit is complete. */
  written(): void {
    this.committed = this.committing
  }

  private get isHeld(): boolean {
    return this.deps.jobs.isBlocking || this.deps.options.host.holdsTimers?.() === true
  }

  private *restore(name: string): Job {
    const store: TimerStore = (this.store = this.deps.context.store(name))
    const stored = store.get(WATERMARK)?.items[0]?.time
    this.committed = restoredTime(stored, this.deps.options.now)
    this.watermark.close(this.committed)
    if (stored !== undefined || 'session' in this.node.settings) return
    const scan = this.deps.context.scan<PartKey<string>>(name)
    const lists: PartKey<string>[] = []
    for (const key of Object.keys(this.queues)) {
      const from = { key, start: 0, part: 0 }
      const [found] = yield* scan.page(from, { ...from, start: BUCKET_LIMIT }, { reverse: true })
      if (found !== undefined) lists.push({ ...found, part: 0 })
    }
    if (lists.length === 0) return
    // This state was written by an earlier library release, which did not store the step's watermark. Reconstruct the
    // watermark by subtracting the grace period that was in use. The `mark` of the last timer identifies that grace
    // period, except in session windows.
    const last = store.get(lists.reduce((a, b) => (a.start > b.start ? a : b)))?.items.at(-1)
    this.watermark.close(this.watermark.reached - (this.deps.context.gracePeriods[last?.mark ?? 0] ?? Infinity))
  }
}
