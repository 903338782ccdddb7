import { type DiskCall, type DiskWatchdog, type Done, Histogram, type Timer, type World } from '@millrace/base'
import { IoQueues, type IoRequest } from './io-queues.ts'

const BEHIND_US = 1_000_000

export interface ScheduledCall<T> extends IoRequest, Omit<DiskCall<T>, 'bytes'> {
  readonly done: Done<T>
}

/**
 * Runs the asynchronous calls to the disk of one log directory, in the order that {@link IoQueues} decides. The
 * watchdog sees a call only once it has begun, because a wait in these queues is no sign of a hung disk.
 */
export class IoScheduler {
  readonly world: Pick<World, 'clock' | 'timers'>
  readonly watchdog: DiskWatchdog
  /** The latencies of the calls that acknowledgments wait for: journal calls and syncs of large appends. */
  readonly fsyncs = new Histogram()
  readonly #queues = new IoQueues<ScheduledCall<unknown>>()
  /** Exposes each class's share of the I/O window, so that callers can size their calls to fit. */
  readonly shares: Pick<
    IoQueues<IoRequest>,
    'fit' | 'piece' | 'queueLength' | 'setDebt' | 'expectCommit' | 'hasWorkedSince'
  > = this.#queues
  #timer: Timer | null = null
  #isCompleting = false
  #isEnded = false

  constructor(world: Pick<World, 'clock' | 'timers'>, watchdog: DiskWatchdog) {
    this.world = world
    this.watchdog = watchdog
  }

  /** Whether the disk is falling behind: a sync of recent appends has been running for more than `BEHIND_US`. */
  get isBehind(): boolean {
    const nowUs = this.world.clock.monotonicUs()
    return Math.max(this.#queues.ageUs('append', nowUs), this.#queues.ageUs('writeback', nowUs)) > BEHIND_US
  }

  run<T>(call: ScheduledCall<T>): void {
    this.#queues.add(call as ScheduledCall<unknown>)
    if (!this.#isCompleting) this.#dispatch()
  }

  /** Removes a call that has not begun. Its `done` is never called. */
  cancel<T>(call: ScheduledCall<T>): void {
    this.#queues.cancel(call as ScheduledCall<unknown>)
  }

  /** Stops window adaptation and the watchdog. Disk calls still run. */
  end(): void {
    this.#isEnded = true
    this.#timer?.cancel()
    this.watchdog.end()
  }

  #dispatch(adaptAfterUs = Math.ceil(this.#queues.window.targetUs / 2)): void {
    const queues = this.#queues
    const nowUs = this.world.clock.monotonicUs()
    for (let call = queues.next(nowUs); call !== null; call = queues.next(nowUs)) this.#begin(call, nowUs)
    if (queues.isAdapting && !this.#isEnded) this.#timer ??= this.world.timers.after(adaptAfterUs, this.#adapt)
  }

  #begin(call: ScheduledCall<unknown>, beganUs: number): void {
    const delaysAcks = call.ioClass === 'commit' || call.ioClass === 'append'
    const ended: Done<unknown> = (error, value) => {
      const nowUs = this.world.clock.monotonicUs()
      this.#queues.end(call, nowUs)
      if (delaysAcks) this.fsyncs.record(nowUs - beganUs)
      // Hold back any disk calls that the callback makes until the callback returns. They can then be started in
      // priority order, journal writes first.
      this.#isCompleting = true
      try {
        call.done(error, value)
      } finally {
        this.#isCompleting = false
        this.#dispatch()
      }
    }
    this.watchdog.run(call, ended, delaysAcks)
  }

  /**
   * Adjusts the I/O window at the end of the event loop turn, after pending completions have been delivered. Without
   * that wait, finished calls would still count as running, and a busy event loop would look like a slow disk.
   */
  readonly #adapt = (): void => {
    const nowUs = this.world.clock.monotonicUs()
    this.world.timers.endOfTurn(() => {
      this.#timer = null
      this.#dispatch(this.#queues.adapt(nowUs))
    })
  }
}
