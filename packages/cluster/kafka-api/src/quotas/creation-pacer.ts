import { RateLimitedLog, type World } from '@millrace/base'
import { type Caller, principalText } from '@millrace/security'
import { callerKey, MAX_DELAY_US } from './refusal-delays.ts'

/** A caller may create this share of a budget without waiting. */
const BURST_SHARE = 0.001
/** The bounds of the pace, in shares of a budget per second. Above the upper one, nobody waits. */
const PACE = { min: 0.0005, max: 1 }
/** The pace rises by this factor after each window in which the event loop has kept up. */
const RECOVERY_FACTOR = 1.05
/** The pace is forgotten when nothing has been created for this long. It is well above the longest delay. */
const IDLE_US = 5_000_000
/** The event loop is sampled by this many timers in a row. */
const WINDOW = { timers: 20, intervalUs: 10_000 }
/** The node is overloaded if the timers of a window are this late on average. */
const OVERLOAD_LAG_US = 2_500

const WARNING =
  'this node is overloaded, so it slows a client that creates producers, groups, transactional IDs, topics or scheduled records in bulk: add CPU capacity, or set state.pacing.enable=false'

/**
 * Slows the callers that create much state while the node is overloaded. Most of the work that they cause comes after
 * their requests, in replication, indexes and garbage collection, so `RequestScheduler` cannot share it out.
 *
 * The pace halves while the event loop lags, and rises again when it keeps up, as a TCP sender's window does.
 */
export class CreationPacer {
  private readonly world: Pick<World, 'clock' | 'timers'>
  private readonly log: RateLimitedLog
  /** When each caller's creations would end at the current pace. */
  private readonly endsUs = new Map<string, number>()
  private pace = Infinity
  /** The share that all callers have created since the last window ended. */
  private createdShare = 0
  private createdUs = 0
  private isSampling = false

  constructor(world: Pick<World, 'clock' | 'timers' | 'log'>) {
    this.world = world
    this.log = new RateLimitedLog(world.log, world.clock)
  }

  /** Records that a caller has created a share of a budget, and returns its delay in milliseconds. */
  add(caller: Caller, share: number): number {
    const nowUs = this.world.clock.monotonicUs()
    if (nowUs - this.createdUs > IDLE_US) [this.pace, this.createdShare] = [Infinity, 0]
    this.createdUs = nowUs
    this.createdShare += share
    if (!this.isSampling && (this.pace < Infinity || this.createdShare > BURST_SHARE)) this.sample(nowUs, WINDOW.timers)
    if (this.pace === Infinity) return 0
    const key = callerKey(caller)
    const burstUs = (1e6 * BURST_SHARE) / this.pace
    const aheadUs = Math.max(0, (this.endsUs.get(key) ?? nowUs) - nowUs) + (1e6 * share) / this.pace
    const delayUs = Math.min(aheadUs - burstUs, MAX_DELAY_US)
    this.endsUs.set(key, nowUs + burstUs + delayUs)
    if (delayUs <= 0) return 0
    this.log.warn('paced', { principal: principalText(caller.principal), address: caller.host }, WARNING)
    return delayUs / 1000
  }

  private sample(beganUs: number, timersLeft: number): void {
    this.isSampling = timersLeft > 0
    if (this.isSampling) this.world.timers.after(WINDOW.intervalUs, () => this.sample(beganUs, timersLeft - 1))
    else this.adjust(beganUs, this.world.clock.monotonicUs())
  }

  private adjust(beganUs: number, nowUs: number): void {
    const lagUs = (nowUs - beganUs) / WINDOW.timers - WINDOW.intervalUs
    const usedPace = (1e6 * this.createdShare) / (nowUs - beganUs)
    if (lagUs > OVERLOAD_LAG_US) this.pace = Math.max(PACE.min, Math.min(this.pace, usedPace) / 2)
    else this.pace = this.pace < PACE.max ? RECOVERY_FACTOR * this.pace : Infinity
    this.createdShare = 0
    for (const [key, endUs] of this.endsUs) if (endUs <= nowUs) this.endsUs.delete(key)
  }
}
