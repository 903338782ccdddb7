import type { Timer, Timers } from '@millrace/base'

/** The maximum delay. The steady clock may differ a little from the clock of the timers. */
const MAX_DELAY_MS = 60 * 60 * 1000
/** How often to check whether a blocked shard can write again. */
const BLOCKED_RETRY_MS = 250

export interface TimedShard {
  readonly nowMs: number
  /** When the shard has something to do; Infinity when nothing is planned. */
  readonly dueMs: number
  /** Whether the shard can write records now. */
  readonly canWrite: boolean
  tick(): void
}

/** Calls `tick` when something is due, or as soon afterwards as the shard can write. */
export class ShardTimer {
  private readonly timers: Timers
  private readonly shard: TimedShard
  private timer: Timer | null = null
  private atMs = Infinity
  /** Something is due, but the shard cannot write. */
  private isBlocked = false

  constructor(timers: Timers, shard: TimedShard) {
    this.timers = timers
    this.shard = shard
  }

  /**
   * Call this when the due time may have changed. A later time does not change the timer, because every heartbeat moves it: the timer then fires
   * too early and is started again.
   */
  update(): void {
    const { dueMs, nowMs } = this.shard
    if (this.isBlocked || dueMs >= this.atMs) return
    this.cancel()
    this.atMs = dueMs
    this.start(dueMs - nowMs)
  }

  /** Something is due now. */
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
