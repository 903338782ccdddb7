import type { Clock } from '@millrace/base'
import type { BrokerCounters } from '../metrics.ts'

/** An in-sync follower's ack is late if it takes this much longer than the fastest on its link. */
const LATE_ACK_US = 40_000
/** Pacing lasts this long after a late ack. */
const PACED_US = 500_000
/** A paced follower gets this multiple of the produced bytes plus the minimum rate. */
const PRODUCED_FACTOR = 1.5
const MIN_BYTES_PER_SECOND = 1024 * 1024
/** The most allowance that a follower can save. */
const BURST_BYTES = 4 * 1024 * 1024
const RECHECK_US = 10_000

/**
 * Keeps a demoted follower's catch-up from delaying producers. A follower with a flapping link returns again and again
 * with a backlog, and would each time take all the CPU time and disk bandwidth that it can get.
 *
 * Only an ack that arrives can be late. If an in-sync follower hangs, the demoted one catches up at full speed.
 */
export class ReservePacer {
  readonly #clock: Clock
  readonly #counters: Pick<BrokerCounters, 'producedBytes'>
  /** How much of the allowance each follower has used or lost. */
  readonly #usedBytes = new Map<number, number>()
  #pacedUntilUs = -Infinity

  constructor(clock: Clock, counters: Pick<BrokerCounters, 'producedBytes'>) {
    this.#clock = clock
    this.#counters = counters
  }

  /** Records by how much an in-sync follower's ack exceeded the fastest one. */
  acked(delayUs: number): void {
    if (delayUs >= LATE_ACK_US) this.#pacedUntilUs = this.#clock.monotonicUs() + PACED_US
  }

  waitUs(follower: number): number {
    return this.#isPacing() && (this.#usedBytes.get(follower) ?? -Infinity) > this.#allowedBytes() ? RECHECK_US : 0
  }

  sent(follower: number, bytes: number): void {
    const allowed = this.#allowedBytes()
    const used = Math.max(this.#usedBytes.get(follower) ?? -Infinity, allowed - BURST_BYTES) + bytes
    // Bytes that delayed no producer leave no debt.
    this.#usedBytes.set(follower, this.#isPacing() ? used : Math.min(used, allowed))
  }

  #isPacing(): boolean {
    return this.#clock.monotonicUs() < this.#pacedUntilUs
  }

  /** Returns a total that only grows. */
  #allowedBytes(): number {
    return PRODUCED_FACTOR * this.#counters.producedBytes + (MIN_BYTES_PER_SECOND * this.#clock.monotonicUs()) / 1e6
  }
}
