/** While the quota is short, the consumers that wait for it reserve about this many seconds of it together. */
const ROUND_SECONDS = 2

/** A consumer's position in the queue: bytes that are paid for, and when it may have them. */
export interface Reservation {
  readonly bytes: number
  readonly dueMs: number
}

/**
 * The bytes that the consumers with one `consumer_byte_rate` may fetch: a token bucket that can be in debt. A consumer
 * that finds too little takes its share in advance and waits until that is paid for, so nobody can take it away
 * meanwhile, and consumers are served in the order in which they came.
 */
export class FetchQuota {
  private readonly burstSeconds: number
  /** Null: full. */
  private tokens: number | null = null
  private refilledMs = 0
  private reservations = 0

  constructor(burstSeconds: number) {
    this.burstSeconds = burstSeconds
  }

  /** Negative while there is a debt. */
  available(limit: number, nowMs: number): number {
    const added = (limit * (nowMs - this.refilledMs)) / 1000
    this.tokens = Math.min(this.burstSeconds * limit, (this.tokens ?? Infinity) + added)
    this.refilledMs = nowMs
    return this.tokens
  }

  /** What one more consumer may reserve. It shrinks with the queue, so that waits stay below the timeouts of clients. */
  share(limit: number): number {
    return Math.ceil((limit * Math.min(ROUND_SECONDS, this.burstSeconds)) / (this.reservations + 1))
  }

  /** Takes bytes, also if there are fewer. Returns how long it takes until the debt is paid. */
  take(bytes: number, limit: number, nowMs: number): number {
    this.tokens = this.available(limit, nowMs) - bytes
    return Math.max(0, Math.ceil((-this.tokens / limit) * 1000))
  }

  reserve(bytes: number, limit: number, nowMs: number): Reservation {
    this.reservations++
    return { bytes, dueMs: nowMs + this.take(bytes, limit, nowMs) }
  }

  /** Gives the bytes back. */
  cancel({ bytes }: Reservation): void {
    this.reservations--
    this.tokens = (this.tokens ?? 0) + bytes
  }
}
