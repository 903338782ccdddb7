import { isRetriable } from '@millrace/base'
import type { RunSettings } from './options.ts'
import type { World } from './world.ts'

export interface OutageWatchDeps {
  readonly world: World
  readonly settings: Pick<RunSettings, 'clock'>
  readonly idleMs: number
}

/**
 * A request to the cluster that takes this many timer ticks indicates an outage. Ticks are counted instead of time, so
 * that a pause of this process, which counts as a single tick, is not mistaken for an outage.
 */
const OUTAGE_TICKS = 8
const TICK_MS = 250
const MAX_RECOVERY_MS = 60_000

/**
 * Detects cluster outages, so that they do not make input partitions look idle. During an outage, producers buffer
 * their records, and afterwards they reconnect at different times. A quiet partition therefore counts as idle only
 * after the producers have had time to deliver those records.
 */
export class OutageWatch {
  private readonly world: World
  private readonly clock: { now(): number }
  private readonly recoveryMs: number
  private seenAt = -Infinity

  constructor({ world, settings, idleMs }: OutageWatchDeps) {
    this.world = world
    this.clock = settings.clock ?? world
    this.recoveryMs = TICK_MS + Math.min(idleMs, MAX_RECOVERY_MS)
  }

  /** Whether there is an outage, or producers may still be recovering from one. */
  get isRecent(): boolean {
    return this.clock.now() - this.seenAt <= this.recoveryMs
  }

  /** Records that there is an outage now. */
  note(): void {
    this.seenAt = this.clock.now()
  }

  /** Awaits a call that a healthy cluster completes immediately, and records an outage if it is slow. */
  async observe<T>(call: Promise<T>): Promise<T> {
    let ticks = 0
    const timer = this.world.every(TICK_MS, () => ++ticks >= OUTAGE_TICKS && this.note()).unref()
    try {
      return await call
    } catch (error) {
      if (isRetriable(error)) this.note()
      throw error
    } finally {
      timer.cancel()
    }
  }
}
