import type { Clock, Timer, Timers } from '@millrace/base'
import { SeededRandom } from '@millrace/runtime'
import type { Incarnation } from '../interfaces.ts'
import { createSchedule, type SimSchedule } from '../schedule/schedule.ts'
import { EPOCH_MS, SimClock } from './clock.ts'

/** All timers share this lane, so that timers due at the same microsecond run in the order in which they were set. */
const LANE = 'virtual time'
const WALL_START_MS = 1_700_000_000_000
const MAX_ROUNDS = 10_000

/** A clock that a test moves by hand. Simulated networks and disks can run on its schedule. */
export class VirtualTime implements Clock, Timers {
  readonly schedule: SimSchedule
  readonly incarnation: Incarnation
  /** The number of timers that have neither fired nor been cancelled. */
  pendingTimers = 0
  private readonly clock: SimClock
  private endOfTurnCallbacks: (() => void)[] = []
  private depth = 0

  constructor({ startMs = 0 }: { readonly startMs?: number } = {}) {
    this.schedule = createSchedule(new SeededRandom(LANE))
    this.incarnation = this.schedule.newIncarnation('test')
    this.clock = new SimClock(this.schedule, { wallOffsetMs: WALL_START_MS - EPOCH_MS })
    this.schedule.pass(startMs * 1000)
  }

  get nowUs(): number {
    return this.schedule.nowUs
  }

  monotonicUs(): number {
    return this.clock.monotonicUs()
  }

  wallMs(): number {
    return this.clock.wallMs()
  }

  after(delayUs: number, run: () => void): Timer {
    let pending = true
    const complete = (): void => {
      if (pending) this.pendingTimers--
      pending = false
    }
    this.pendingTimers++
    const posted = this.schedule.post(
      delayUs,
      this.incarnation,
      () => {
        complete()
        run()
      },
      LANE,
    )
    return {
      cancel: () => {
        complete()
        posted.cancel()
      },
    }
  }

  endOfTurn(run: () => void): void {
    this.endOfTurnCallbacks.push(run)
  }

  /**
   * Runs `run` as one event loop turn, followed by the `endOfTurn` callbacks. In a nested call, those callbacks wait
   * until the outermost turn ends.
   */
  turn(run: () => void = () => {}): void {
    this.depth++
    try {
      run()
    } finally {
      this.depth--
    }
    if (this.depth > 0) return
    for (let round = 0; this.endOfTurnCallbacks.length > 0; round++) {
      if (round > MAX_ROUNDS) throw new Error('callbacks at the end of the turn register new ones endlessly')
      const callbacks = this.endOfTurnCallbacks
      this.endOfTurnCallbacks = []
      for (const callback of callbacks) callback()
    }
  }

  /** Runs everything that is due within this time, in order. */
  pass(ms: number): void {
    const untilUs = this.nowUs + ms * 1000
    this.turn()
    while (this.runNext(untilUs));
    this.schedule.pass(untilUs)
  }

  /** Advances to the next event and runs it. Returns false if there is none. */
  step(): boolean {
    this.turn()
    return this.runNext(Number.POSITIVE_INFINITY)
  }

  /** Advances the time without running anything, as if the process were paused. */
  sleep(ms: number): void {
    this.schedule.pass(this.nowUs + ms * 1000)
  }

  /** Sets the wall clock forward, or back if negative. */
  jumpWall(ms: number): void {
    this.clock.jump(ms)
  }

  private runNext(untilUs: number): boolean {
    let ran = false
    this.turn(() => {
      ran = this.schedule.step(untilUs)
    })
    return ran
  }
}
