import type { Timer, Timers } from '@millrace/base'

/**
 * Timer delays are capped, because the shard's clock (`SteadyTime`) can drift slightly from the clock that timers use.
 */
const MAX_DELAY_MS = 60 * 60 * 1000
/** How often to check whether a blocked shard can write again. */
const BLOCKED_RETRY_MS = 250

export interface TimedShard {
  readonly nowMs: number
  /** The time of the shard's next scheduled work, or Infinity if there is none. */
  readonly dueMs: number
  /** Whether the shard can write records now. */
  readonly canWrite: boolean
  tick(): void
}

/** Calls `tick` when the shard has work due. If the shard cannot write at that time, waits until it can. */
export class ShardTimer {
  private readonly timers: Timers
  private readonly shard: TimedShard
  private timer: Timer | null = null
  private atMs = Infinity
  /** Whether work is due but the shard cannot write. */
  private isBlocked = false

  constructor(timers: Timers, shard: TimedShard) {
    this.timers = timers
    this.shard = shard
  }

  /**
   * Call this when the due time may have changed. Only an earlier due time reschedules the timer. For a later one, we
   * let the timer fire early and restart it then, which is cheaper than rescheduling on every heartbeat.
   */
  update(): void {
    const { dueMs, nowMs } = this.shard
    if (this.isBlocked || dueMs >= this.atMs) return
    this.cancel()
    this.atMs = dueMs
    this.start(dueMs - nowMs)
  }

  /** Runs the shard's work now, without waiting for the timer. */
  runNow(): void {
    this.cancel()
    this.isBlocked = !this.shard.canWrite
    if (this.isBlocked) this.start(BLOCKED_RETRY_MS)
    else this.shard.tick()
  }

  cancel(): void {
    this.timer?.cancel()
    this.timer = null
    this.atMs = Infinity
    this.isBlocked = false
  }

  private start(ms: number): void {
    const delayMs = Math.min(Math.max(ms, 0), MAX_DELAY_MS)
    this.timer = this.timers.after(delayMs * 1000, () => this.ended())
  }

  private ended(): void {
    this.timer = null
    this.atMs = Infinity
    const { dueMs, nowMs } = this.shard
    if (this.isBlocked || dueMs <= nowMs) this.runNow()
    else this.update()
  }
}
