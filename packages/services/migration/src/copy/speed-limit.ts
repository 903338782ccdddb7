import type { ClientWorld } from '@millrace/client'

/** A new limit takes effect after this time at the latest. */
const MAX_PAUSE_MS = 500

/** Throttles the bytes that all copies of a node read. The size of a response is not known in advance, so later requests wait until it is paid off. */
export class SpeedLimit {
  private readonly clock: ClientWorld
  private readonly bytesPerSecond: () => number
  /** Negative while the copies have read less than they may, down to the bytes of one second. */
  private owedBytes = 0
  private paidAtMs: number
  private pause: Promise<void> | null = null

  constructor(clock: ClientWorld, bytesPerSecond: () => number) {
    this.clock = clock
    this.bytesPerSecond = bytesPerSecond
    this.paidAtMs = clock.now()
  }

  count(bytes: number): void {
    this.pay()
    this.owedBytes += bytes
  }

  /** Null if a copy may read now. Otherwise it asks again after this pause, which all copies share. */
  wait(): Promise<void> | null {
    if (this.pause !== null) return this.pause
    const ms = this.pay()
    if (ms <= 0) return null
    this.pause = new Promise((resolve) => {
      const over = (): void => {
        this.pause = null
        resolve()
      }
      this.clock.after(Math.min(Math.ceil(ms), MAX_PAUSE_MS), over).unref()
    })
    return this.pause
  }

  /** Returns the time until nothing is owed. */
  private pay(): number {
    const rate = this.bytesPerSecond()
    const nowMs = this.clock.now()
    const earned = (rate * (nowMs - this.paidAtMs)) / 1_000
    this.owedBytes = Number.isFinite(rate) ? Math.max(-rate, this.owedBytes - earned) : 0
    this.paidAtMs = nowMs
    return (this.owedBytes / rate) * 1_000
  }
}
