import { performance } from 'node:perf_hooks'
import { setImmediate as turn, setTimeout as sleep } from 'node:timers/promises'
import type { Random } from '@millrace/base'
import { createSchedule } from '@millrace/sim-world'

/**
 * After a pause of this process its time advances in steps of this length, with a turn of the event loop between them. So what the sockets have received comes
 * before later timers, as in a process that was not held up.
 */
const MAX_STEP_MS = 5
/** A busy machine may pause this process for longer. Its clients did not run during that time. */
const MAX_PAUSE_MS = 1_000

/** Runs the schedule of the simulator in real time. Each event is a turn of the event loop. */
export class RealTime {
  readonly schedule
  /** How far the time of the schedule has come, on the clock of this process. */
  private reachedMs = performance.now()
  private error: unknown = null
  private hasFailed = false

  constructor(random: Random) {
    this.schedule = createSchedule(random, { longTurnPercent: 0 })
  }

  /** Ends the run with this error. */
  fail(error: unknown): void {
    if (this.hasFailed) return
    this.hasFailed = true
    this.error = error
  }

  /** Runs events until the condition is met. Rejects with the first error of an event. */
  async until(isMet: () => boolean): Promise<void> {
    const { schedule } = this
    while (!isMet()) {
      if (this.hasFailed) throw this.error
      if (schedule.step(schedule.nowUs) || this.pass()) await turn()
      else await sleep(1)
    }
  }

  /** Lets time pass. Returns false if there was none. */
  private pass(): boolean {
    const nowMs = performance.now()
    this.reachedMs = Math.max(this.reachedMs, nowMs - MAX_PAUSE_MS)
    const passedMs = Math.min(nowMs - this.reachedMs, MAX_STEP_MS)
    if (passedMs < 1) return false
    this.reachedMs += passedMs
    this.schedule.pass(this.schedule.nowUs + Math.round(passedMs * 1_000))
    return true
  }
}
