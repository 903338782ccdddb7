import { type Clock, LIMITS } from '@millrace/base'

/** How long a read waits for memory. It is well below the time after which clients give up on a fetch. */
const MAX_WAIT_US = 5_000_000

/** A read that waits for memory. */
export interface WaitingRead {
  readonly bytes: number
  /** Called once. If the read is admitted, its bytes have been reserved. */
  ended(isAdmitted: boolean): void
}

/**
 * Limits the memory of batches that are larger than a pooled buffer. A fetch must return such a batch whole, whatever
 * its size limits, so the only way to bound the memory is to let the readers take turns. They are served in the order
 * of arrival. A batch that exceeds the whole budget is read when no other is in memory.
 */
export class LargeReads {
  private readonly clock: Clock
  private reservedBytes = 0
  /** The waiting reads with the time when they arrived, oldest first. */
  private readonly waiting = new Map<WaitingRead, number>()

  constructor(clock: Clock) {
    this.clock = clock
  }

  get hasWaiting(): boolean {
    return this.waiting.size > 0
  }

  /** Reserves the bytes, unless they do not fit or another read is waiting. */
  tryReserve(bytes: number): boolean {
    if (this.hasWaiting || !this.fits(bytes)) return false
    this.reservedBytes += bytes
    return true
  }

  /** Queues a read for which `tryReserve` has failed. */
  wait(read: WaitingRead): void {
    this.waiting.set(read, this.clock.monotonicUs())
  }

  /** Ends a read's wait without admitting it. */
  cancel(read: WaitingRead): void {
    if (!this.waiting.delete(read)) return
    read.ended(false)
    this.admitWaiting()
  }

  release(bytes: number): void {
    this.reservedBytes -= bytes
    this.admitWaiting()
  }

  /** Ends the waits that have lasted too long. Called every second. */
  expire(): void {
    const nowUs = this.clock.monotonicUs()
    for (const [read, sinceUs] of this.waiting) {
      if (nowUs - sinceUs < MAX_WAIT_US) return
      this.cancel(read)
    }
  }

  private fits(bytes: number): boolean {
    return this.reservedBytes === 0 || this.reservedBytes + bytes <= LIMITS.responseBudgetBytes
  }

  private admitWaiting(): void {
    for (const read of this.waiting.keys()) {
      if (!this.fits(read.bytes)) return
      this.waiting.delete(read)
      this.reservedBytes += read.bytes
      read.ended(true)
    }
  }
}
