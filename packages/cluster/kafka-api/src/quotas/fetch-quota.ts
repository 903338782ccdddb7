/**
 * Determines how much a waiting consumer may reserve: at most this many seconds' worth of the quota, divided by the
 * number of waiting consumers.
 */
const ROUND_SECONDS = 2

/** A consumer's place in the queue: the bytes that it has reserved, and when it may fetch them. */
export interface Reservation {
  readonly bytes: number
  readonly dueMs: number
}

/**
 * A token bucket for the consumers that share one `consumer_byte_rate`. Its balance can be negative. A consumer that
 * finds too few tokens reserves its share, and waits until the bucket has refilled by that amount. No other consumer
 * can take reserved tokens, so consumers are served in arrival order.
 */
export class FetchQuota {
  private readonly burstSeconds: number
  /** The token balance in bytes, or null if the bucket is full. */
  private tokens: number | null = null
  private refilledMs = 0
  private reservations = 0

  constructor(burstSeconds: number) {
    this.burstSeconds = burstSeconds
  }

  /** Returns the current balance in bytes, which is negative while the bucket is in debt. */
  available(limit: number, nowMs: number): number {
    const added = (limit * (nowMs - this.refilledMs)) / 1000
    this.tokens = Math.min(this.burstSeconds * limit, (this.tokens ?? Infinity) + added)
    this.refilledMs = nowMs
    return this.tokens
  }

  /**
   * Returns the bytes that the next consumer may reserve. The share shrinks as the queue grows, to keep waits below
   * client timeouts.
   */
  share(limit: number): number {
    return Math.ceil((limit * Math.min(ROUND_SECONDS, this.burstSeconds)) / (this.reservations + 1))
  }

  /** Takes bytes from the bucket, going into debt if necessary. Returns the time until the debt is repaid. */
  take(bytes: number, limit: number, nowMs: number): number {
    this.tokens = this.available(limit, nowMs) - bytes
    return Math.max(0, Math.ceil((-this.tokens / limit) * 1000))
  }

  reserve(bytes: number, limit: number, nowMs: number): Reservation {
    this.reservations++
    return { bytes, dueMs: nowMs + this.take(bytes, limit, nowMs) }
  }

  /** Cancels a reservation and returns its bytes to the bucket. */
  cancel({ bytes }: Reservation): void {
    this.reservations--
    this.tokens = (this.tokens ?? 0) + bytes
  }
}
