import { exponentialBackoff } from '@millrace/base'

/**
 * A clock driven by ticks. A process pause, such as a stopped container or suspended host, counts as a single tick. No
 * follower is removed from the ISR on that tick, because the acks that arrived during the pause are still unread.
 */
export class TickClock {
  nowUs = 0
  private readonly maxTickUs: number
  private lastUs: number | null = null

  constructor(maxTickUs: number) {
    this.maxTickUs = maxTickUs
  }

  /** Returns false for a late tick, at which no follower may be removed from the ISR. */
  tick(nowUs: number): boolean {
    const passed = this.lastUs === null ? 0 : Math.max(0, nowUs - this.lastUs)
    this.lastUs = nowUs
    this.nowUs += Math.min(passed, this.maxTickUs)
    return passed <= this.maxTickUs
  }
}

/** Exponential backoff between retries, in microseconds. */
export class Backoff {
  retryAtUs = 0
  attempts = 0
  private readonly firstUs: number
  private readonly maxUs: number

  constructor(firstUs: number, maxUs: number) {
    this.firstUs = firstUs
    this.maxUs = maxUs
  }

  failed(nowUs: number): void {
    this.retryAtUs = nowUs + exponentialBackoff({ first: this.firstUs, max: this.maxUs }, this.attempts++)
  }

  succeeded(): void {
    this.attempts = 0
    this.retryAtUs = 0
  }
}

/**
 * Measures a short time in ticks, and must be read at every tick. It counts from the first tick after its start,
 * because the clock of a replica that was idle is seconds behind until then.
 */
export class Stopwatch {
  private readonly clock: TickClock
  private startUs: number
  private hasTicked = false

  constructor(clock: TickClock) {
    this.clock = clock
    this.startUs = clock.nowUs
  }

  restart(): void {
    this.startUs = this.clock.nowUs
    this.hasTicked = false
  }

  read(): number {
    const { nowUs } = this.clock
    if (!this.hasTicked && nowUs > this.startUs) {
      this.hasTicked = true
      this.startUs = nowUs
    }
    return nowUs - this.startUs
  }
}
