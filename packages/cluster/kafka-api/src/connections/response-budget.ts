import { type ByteStream, LIMITS } from '@millrace/base'

/** The bytes that a client must read within the stall timeout. */
const PROGRESS_BYTES = 256 * 1024

/**
 * Limits the memory used by all responses of a listener. It counts bytes that are being read from the log, are waiting
 * to be written, or are still buffered by a socket. While the budget is exhausted, responses are kept smaller, and
 * clients that have stopped reading are disconnected.
 */
export class ResponseBudget {
  readonly limit: number
  private charged = 0

  constructor(limit: number) {
    this.limit = limit
  }

  get used(): number {
    return this.charged
  }

  charge(bytes: number): void {
    this.charged += bytes
  }

  release(bytes: number): void {
    this.charged -= bytes
  }

  /** Reduces a response size limit of `bytes` to what the budget allows now. */
  allowance(bytes: number): number {
    return this.charged + bytes <= this.limit ? bytes : Math.min(bytes, LIMITS.reducedResponseBytes)
  }
}

/** Distinguishes a client that is slowly reading a large response from one that has stopped reading. */
export class ReadProgress {
  private unsentBefore = 0

  /** Whether the client has read at least {@link PROGRESS_BYTES} since this method last returned true. */
  hasAdvanced({ unsentBytes = 0 }: ByteStream): boolean {
    const hasAdvanced = this.unsentBefore - unsentBytes >= PROGRESS_BYTES
    if (hasAdvanced || unsentBytes > this.unsentBefore) this.unsentBefore = unsentBytes
    return hasAdvanced
  }
}
