import { RateLimitedLog, type World } from '@millrace/base'
import type { BrokerCounters } from './metrics.ts'

/** The normal lateness of a timer on an idle event loop. */
const TIMER_RESOLUTION_US = 2_000
/** A tick that is later than this is treated as a stall of the event loop. */
const STALL_US = 20_000
const LOGGED_STALL_US = 1_000_000
/** The weight of the newest tick in the average lag. */
const SMOOTHING = 1 / 8

/** Measures the lag of the event loop by how late the broker's ticks are. It needs no timer of its own. */
export class EventLoopLag {
  private readonly counters: BrokerCounters
  private readonly log: RateLimitedLog
  private dueUs = Infinity
  private averageUs = 0
  private stallBeganUs = 0
  private stallEndedUs = 0

  constructor({ log, clock }: Pick<World, 'log' | 'clock'>, counters: BrokerCounters) {
    this.counters = counters
    this.log = new RateLimitedLog(log, clock)
  }

  /** Records a tick. The next tick is due after `intervalUs`. */
  ticked(nowUs: number, intervalUs: number): void {
    const { counters } = this
    const lateUs = nowUs - this.dueUs
    this.dueUs = nowUs + intervalUs
    this.averageUs += SMOOTHING * (Math.max(0, lateUs - TIMER_RESOLUTION_US) - this.averageUs)
    if (lateUs < STALL_US) return
    counters.stalls++
    counters.stalledUs += lateUs
    counters.worstStallUs = Math.max(counters.worstStallUs, lateUs)
    if (lateUs >= LOGGED_STALL_US) this.log.warn('stall', { ms: Math.round(lateUs / 1000) }, 'the event loop stalled')
    // Do not let a short stall overwrite the record of a recent, longer one. Requests delayed by the longer stall are
    // still waiting.
    const lastUs = this.stallEndedUs - this.stallBeganUs
    if (lateUs < lastUs && nowUs - this.stallEndedUs < lastUs) return
    this.stallBeganUs = nowUs - lateUs
    this.stallEndedUs = nowUs
  }

  /**
   * Estimates how much of a request's waiting time was due to a busy event loop, rather than to disks or followers. A
   * busy loop adds delay because it notices completed I/O only in its next turn.
   *
   * A write takes about two turns, and a timer is late by half a turn on average. The estimate is therefore four times
   * the average timer lag. If the loop stalled for longer than that during the wait, we return the length of the stall.
   * A tick that is overdue right now also counts as a stall.
   */
  shareOf(fromUs: number, nowUs: number): number {
    const stalledUs = this.stallEndedUs - Math.max(fromUs, this.stallBeganUs)
    const overdueUs = nowUs - this.dueUs - TIMER_RESOLUTION_US
    return Math.min(nowUs - fromUs, Math.max(Math.floor(4 * this.averageUs), stalledUs, overdueUs))
  }
}
