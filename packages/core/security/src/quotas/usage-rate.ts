/** How usage is measured: over this number of windows, the last of which is not complete yet. */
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
 * How much a client uses per second. The windows and their limits are those of Kafka, so that a client is throttled for
 * the same times: a window begins with the first use after the last window, and is forgotten when its last use is older
 * than all windows together.
 */
export class UsageRate {
  private readonly windows: QuotaWindows
  /** A ring with one more than `windows.count`, because the oldest window can begin before the measured time. */
  private readonly ring: Window[]
  private current = 0

  constructor(windows: QuotaWindows, nowMs: number) {
    this.windows = windows
    this.ring = [{ amount: 0, startMs: nowMs, lastUseMs: nowMs }]
  }

  /** A negative amount takes back an earlier one. */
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

  /** How long nothing may be used until the rate is down to the limit; 0 if it is not above. */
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
   * The time since the oldest window began. Missing windows are added, because a client that has just started would seem
   * to have a very high rate.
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
