/** The sample windows over which usage is measured. `count` includes the current, incomplete window. */
export interface QuotaWindows {
  readonly count: number
  readonly lengthMs: number
}

interface Window {
  amount: number
  startMs: number
  lastUseMs: number
}

/**
 * Measures a client's usage per second. It uses the same sample windows as Kafka, so that it computes the same throttle
 * times. A new window starts when usage is recorded after the current window has ended. An old window keeps counting
 * toward the rate until `count * lengthMs` has passed since its last recorded usage.
 */
export class UsageRate {
  private readonly windows: QuotaWindows
  /** A ring buffer of `windows.count + 1` windows, because the oldest can begin before the measured period. */
  private readonly ring: Window[]
  private current = 0

  constructor(windows: QuotaWindows, nowMs: number) {
    this.windows = windows
    this.ring = [{ amount: 0, startMs: nowMs, lastUseMs: nowMs }]
  }

  /** Records usage. A negative amount refunds earlier usage. */
  record(amount: number, nowMs: number): void {
    const window = this.windowAt(nowMs)
    window.amount += amount
    window.lastUseMs = nowMs
  }

  /** The average per second. */
  perSecond(nowMs: number): number {
    this.expireWindows(nowMs)
    return this.total() / (this.measuredMs(nowMs) / 1000)
  }

  /** Returns how long the client must pause for its rate to drop to the limit, or 0 if it is within the limit. */
  waitMs(limit: number, nowMs: number): number {
    const rate = this.perSecond(nowMs)
    if (rate <= limit) return 0
    return Math.round(((rate - limit) / limit) * this.measuredMs(nowMs))
  }

  private windowAt(nowMs: number): Window {
    const { count, lengthMs } = this.windows
    const current = this.ring[this.current] as Window
    if (nowMs - current.startMs < lengthMs) return current
    this.current = (this.current + 1) % (count + 1)
    const next = (this.ring[this.current] ??= { amount: 0, startMs: 0, lastUseMs: 0 })
    return restart(next, nowMs)
  }

  private expireWindows(nowMs: number): void {
    const { count, lengthMs } = this.windows
    for (const window of this.ring) if (nowMs - window.lastUseMs >= count * lengthMs) restart(window, nowMs)
  }

  private total(): number {
    let total = 0
    for (const { amount } of this.ring) total += amount
    return total
  }

  /**
   * Returns the period over which the rate is measured: the time since the oldest window began, extended if the client
   * has too few windows yet. Without the extension, a new client's usage would be divided by a very short time and look
   * like a very high rate.
   */
  private measuredMs(nowMs: number): number {
    const { count, lengthMs } = this.windows
    let oldestMs = nowMs
    for (const { startMs } of this.ring) oldestMs = Math.min(oldestMs, startMs)
    const elapsedMs = nowMs - oldestMs
    const missing = Math.max(0, count - 1 - Math.floor(elapsedMs / lengthMs))
    return Math.max(1, elapsedMs + missing * lengthMs)
  }
}

function restart(window: Window, nowMs: number): Window {
  window.amount = 0
  window.startMs = nowMs
  window.lastUseMs = nowMs
  return window
}
