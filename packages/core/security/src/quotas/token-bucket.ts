import type { QuotaWindows } from './usage-rate.ts'

/**
 * A token bucket for topic and partition mutations, as in Kafka (KIP-599). It refills at `limit` tokens per second. Its
 * capacity is `limit` times the total length of the sample windows, in seconds. A client can thus make a burst of
 * changes, and then has to wait.
 */
export class TokenBucket {
  private readonly burstSeconds: number
  /** The available tokens, or null if the bucket is full. Negative if the last change overdrew it. */
  private tokens: number | null = null
  private refilledMs = 0

  constructor({ count, lengthMs }: QuotaWindows) {
    this.burstSeconds = (count * lengthMs) / 1000
  }

  /** Takes tokens, even if the balance becomes negative. */
  take(amount: number, limit: number, nowMs: number): void {
    this.tokens = this.refill(limit, nowMs) - amount
  }

  /** Returns the time until the balance is no longer negative. */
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
