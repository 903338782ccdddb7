import { Violation } from '@millrace/history-checker'
import { drive, type Incarnation, IncarnationEnded, type SimSchedule } from '@millrace/sim-world'
import { asViolation, errorStack } from './cluster/exits.ts'
import type { ViolationReport } from './report.ts'

const S = 1_000_000
/**
 * How long the cluster may take to recover after the faults have ended, and then to accept writes to all partitions.
 */
const SETTLE_US = 90 * S
/** How often `waitUntil` checks its condition. */
export const POLL_INTERVAL_US = 100_000
/** A run with more events than this is assumed never to terminate. */
const MAX_EVENTS = 4_000_000

/** Advances the run until a condition holds, and keeps the first violation, which stops the run. */
export class RunDriver {
  violation: ViolationReport | null = null
  private readonly schedule: SimSchedule
  private readonly incarnation: Incarnation
  private readonly afterEvent: () => void

  constructor(schedule: SimSchedule, afterEvent: () => void) {
    this.schedule = schedule
    this.incarnation = schedule.newIncarnation('judge')
    this.afterEvent = afterEvent
  }

  fail(violation: Violation): void {
    this.violation ??= {
      invariant: violation.invariant,
      detail: violation.message.slice(violation.invariant.length + 2),
      atUs: this.schedule.nowUs,
      event: this.schedule.events,
    }
  }

  /**
   * Runs the phases of a run, and records the violation that ends them. An unhandled rejection is a violation too,
   * because it would terminate a real process. `IncarnationEnded` is not: its process has already stopped.
   */
  async supervise(phases: () => Promise<void>): Promise<void> {
    const rejected = (reason: unknown): void => {
      if (!(reason instanceof IncarnationEnded)) this.fail(new Violation('unhandled-rejection', errorStack(reason)))
    }
    process.on('unhandledRejection', rejected)
    try {
      await phases()
    } catch (error) {
      this.fail(asViolation(error))
    } finally {
      // Node reports unhandled rejections in a later turn of the event loop.
      await new Promise((resolve) => setImmediate(resolve))
      process.off('unhandledRejection', rejected)
    }
  }

  /** Schedules a callback that runs regardless of any machine's faults. */
  after(delayUs: number, run: () => void): void {
    this.schedule.post(delayUs, this.incarnation, run)
  }

  async drive(untilUs: number): Promise<void> {
    const { schedule } = this
    await drive(schedule, {
      untilUs,
      until: () => this.violation !== null,
      maxEvents: MAX_EVENTS - schedule.events,
      afterEvent: () => this.afterEvent(),
    })
    if (this.violation !== null) throw new Violation(this.violation.invariant, this.violation.detail)
    if (schedule.events >= MAX_EVENTS)
      throw new Violation('storm', `the run has not finished after ${MAX_EVENTS} events`)
  }

  /**
   * Runs the simulation until `why` returns null. On timeout, throws a violation of `invariant` with the last reason
   * that `why` returned.
   */
  async waitUntil(invariant: string, why: () => string | null, limitUs = SETTLE_US): Promise<void> {
    const deadline = this.schedule.nowUs + limitUs
    for (let reason = why(); reason !== null; reason = why()) {
      if (this.schedule.nowUs >= deadline)
        throw new Violation(invariant, `${limitUs / S} s after the last fault: ${reason}`)
      await this.drive(this.schedule.nowUs + POLL_INTERVAL_US)
    }
  }

  /** Calls `begin`, and runs until it calls `done`. */
  async until(invariant: string, begin: (done: () => void) => void, limitUs = SETTLE_US): Promise<void> {
    let over = false
    this.after(0, () => begin(() => (over = true)))
    await this.waitUntil(invariant, () => (over ? null : 'it has not completed'), limitUs)
  }
}
