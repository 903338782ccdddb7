import type { StepNode } from '../graph/node.ts'
import { type Row, timerRow } from '../row.ts'
import type { Changes } from './changes.ts'
import type { OnTimer, PendingWork, StepContext, Timers } from './step-context.ts'
import type { Store } from './store.ts'
import { storedBuckets, type TimerClock, TimerQueue } from './timers.ts'

/** What a step shares with the others of its task. */
export interface StepEnvironment {
  readonly partition: number
  readonly output: (name?: string) => (row: Row) => void
  readonly store: (name: string) => Store<unknown, unknown>
  readonly timerKeys: (store: string) => Iterable<Uint8Array>
  readonly mustPause: () => boolean
  /** Whether timers are paused. */
  readonly holdsTimers: () => boolean
  readonly wallClock: () => number
  readonly comingTime: StepContext['comingTime']
  readonly input: StepContext['input']
  readonly resume: StepContext['resume']
  readonly changes: Changes
  readonly equalKey: StepContext['equalKey']
  readonly keyId: StepContext['keyId']
  readonly lates: StepContext['lates']
  /** As in `TaskOptions`. */
  readonly mayRepeat: boolean
  readonly pending: PendingWork
  readonly failed: StepContext['failed']
}

/** On an idle topic, state that late records still need is retained for almost a day after the clock has closed it. */
const RETENTION_MS = 23 * 3_600_000

/** One step of one task: its timers, its event time and its counters. */
export class StepRuntime implements StepContext {
  readonly node: StepNode
  readonly partition: number
  readonly counters: Record<string, number> = {}
  readonly pending: PendingWork
  readonly output: (name?: string) => (row: Row) => void
  readonly wallClock: () => number
  readonly comingTime: StepContext['comingTime']
  readonly input: StepContext['input']
  readonly resume: StepContext['resume']
  readonly changes: Changes
  readonly equalKey: StepContext['equalKey']
  readonly keyId: StepContext['keyId']
  readonly lates: StepContext['lates']
  readonly failed: StepContext['failed']
  /** Most steps have none. The others make them when they are created. */
  hasTimers = false
  private readonly environment: StepEnvironment
  private readonly queues: Readonly<Record<TimerClock, TimerQueue[]>> = { event: [], records: [], wall: [] }
  /** The watermark, as derived from records. */
  private time = -Infinity
  /** No future record needs state at or before this time. */
  private past = -Infinity
  /** What `past` was when the last commit began. */
  private committing = -Infinity
  /** What `past` was when the last complete commit began; Infinity if no record can be processed again after its commit. */
  private settled: number
  /** How far timers of each clock have fired. */
  private readonly fired: Record<TimerClock, number> = { event: -Infinity, records: -Infinity, wall: -Infinity }

  constructor(node: StepNode, environment: StepEnvironment) {
    this.node = node
    this.environment = environment
    this.partition = environment.partition
    this.pending = environment.pending
    this.output = environment.output
    this.wallClock = environment.wallClock
    this.comingTime = environment.comingTime
    this.input = environment.input
    this.resume = environment.resume
    this.changes = environment.changes
    this.equalKey = environment.equalKey
    this.keyId = environment.keyId
    this.lates = environment.lates
    this.failed = environment.failed
    this.settled = environment.mayRepeat ? -Infinity : Infinity
  }

  store<K, V>(name: string): Store<K, V> {
    return this.environment.store(name) as Store<K, V>
  }

  storedKeys<K>(store: string): K[] {
    const spec = this.node.stores.find(({ name }) => name === store)
    if (spec === undefined) throw new Error(`step ${this.node.name} has no store ${store}`)
    return Array.from(this.environment.timerKeys(store), (bytes) => spec.keys.decode(bytes, { topic: '', part: 'key' }))
  }

  timers(store: string, onTimer: OnTimer, clock: TimerClock = 'event'): Timers {
    return this.queue(clock, store, onTimer)
  }

  eventTime(): number {
    return this.time
  }

  settledTime(): number {
    return Math.min(this.time, this.settled)
  }

  /** The task takes its changes for a commit. */
  commit(): void {
    this.committing = this.past
  }

  /** The commit is complete. */
  written(): void {
    if (this.environment.mayRepeat) this.settled = this.committing
  }

  count(counter: string): void {
    this.counters[counter] = (this.counters[counter] ?? 0) + 1
  }

  /**
   * All upstream steps have reached this watermark, and have emitted the results of their timers. Only now does it advance here, so that a window does
   * not close before the windows that feed it. Returns when the clock next has work due.
   */
  moveTime(time: number, clock: number): number {
    this.time = time
    this.past = Math.max(time, clock - RETENTION_MS)
    if (!this.hasTimers) return Infinity
    this.fire('event', clock)
    this.fire('records', Math.min(this.past, this.settled))
    return this.nextOf('event')
  }

  moveClock(now: number): void {
    this.fire('wall', now)
  }

  /** Whether a timer was set for an event time that has passed, or has waited for a pause. */
  get isDue(): boolean {
    return this.isDueBy('event') || this.isDueBy('records')
  }

  isDueBy(clock: TimerClock): boolean {
    return this.nextOf(clock) <= this.fired[clock]
  }

  /** When the next timer may be due, or Infinity: by the wall clock, or in event time without another record. */
  next(clock: 'event' | 'wall'): number {
    if (clock === 'wall') return this.nextOf('wall')
    return Math.min(this.nextOf('event'), this.nextOf('records') + RETENTION_MS)
  }

  private nextOf(clock: TimerClock): number {
    let next = Infinity
    for (const queue of this.queues[clock]) if (queue.next < next) next = queue.next
    return next
  }

  private fire(clock: TimerClock, time: number): void {
    this.fired[clock] = time
    for (const queue of this.queues[clock]) if (queue.next <= time && !this.environment.holdsTimers()) queue.fire(time)
  }

  private queue(clock: TimerClock, name: string, onTimer: OnTimer): Timers {
    const { store, timerKeys, failed, mustPause } = this.environment
    const queue = new TimerQueue(clock, {
      store: store(name) as Store<never, never>,
      buckets: storedBuckets(timerKeys(name), clock),
      mustPause,
      keyId: this.keyId,
      onTimer: (time, key, mark) => {
        try {
          onTimer(time, key, mark)
        } catch (error) {
          failed(error, timerRow(key, time))
        }
      },
    })
    this.queues[clock].push(queue)
    this.hasTimers = true
    return queue
  }
}
