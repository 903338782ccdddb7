/** The window holds what arrives in about this time, which must be well below the keepalive timeout. */
const HORIZON_MS = 1000

/**
 * A receiver's flow control window, whose size follows the throughput. A ping waits behind a whole window of data, so a
 * size that suits a fast link would make keepalive close a slow one.
 */
export class ReceiveWindow {
  readonly #minBytes: number
  readonly #maxBytes: number
  /** How much the peer may still send. */
  #creditBytes: number
  /** An exponentially decaying sum of the received bytes. */
  #recentBytes = 0
  #receivedMs = 0

  /** The peer's initial window must be `minBytes`. */
  constructor(minBytes: number, maxBytes: number) {
    this.#minBytes = this.#creditBytes = minBytes
    this.#maxBytes = maxBytes
  }

  /** Measures the throughput. Call this as bytes arrive, because whole frames would look like bursts. */
  measure(bytes: number, nowMs: number): void {
    this.#recentBytes = this.#recentBytes * Math.exp((this.#receivedMs - nowMs) / HORIZON_MS) + bytes
    this.#receivedMs = nowMs
  }

  /** Counts a complete DATA frame, including its padding. */
  consume(bytes: number): void {
    this.#creditBytes -= bytes
  }

  /** Returns the increment that refills the window, or 0 if that would be less than this share of it. */
  refill(share: number): number {
    const size = Math.min(Math.max(Math.floor(this.#recentBytes), this.#minBytes), this.#maxBytes)
    const increment = size - this.#creditBytes
    if (increment < share * size) return 0
    this.#creditBytes = size
    return increment
  }
}
