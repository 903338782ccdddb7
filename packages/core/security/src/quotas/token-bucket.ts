import type { QuotaWindows } from './usage-rate.ts'

/**
 * Permits for changes, refilled with `limit` per second. The bucket holds what all windows together allow, so a client
 * can make many changes at once and then has to wait. Kafka limits the changes of topics and partitions this way
 * (KIP-599).
 */
export class TokenBucket {
  private readonly burstSeconds: number
  /** Negative when the last change took more than there was. Null: full. */
  private tokens: number | null = null
  private refilledMs = 0

  constructor({ count, lengthMs }: QuotaWindows) {
    this.burstSeconds = (count * lengthMs) / 1000
  }

  /** Takes permits, also if there are fewer. */
  take(amount: number, limit: number, nowMs: number): void {
    this.tokens = this.refill(limit, nowMs) - amount
  }

  /** How long until no permit is owed any more. */
  waitMs(limit: number, nowMs: number): number {
    const tokens = this.refill(limit, nowMs)
    return tokens >= 0 ? 0 : Math.round((-tokens / limit) * 1000)
  }

  private refill(limit: number, nowMs: number): number {
    const full = this.burstSeconds * limit
    const added = (limit * (nowMs - this.refilledMs)) / 1000
    this.tokens = this.tokens === null ? full : Math.min(full, this.tokens + added)
    this.refilledMs = nowMs
    return this.tokens
  }
}
