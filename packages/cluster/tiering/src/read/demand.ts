import { exponentialBackoff, type IoError, LIMITS } from '@millrace/base'

const BACKOFF_US = { first: 100_000, max: 5_000_000 }
/** Throttling and timeouts are common, so readers learn of them only from this failure in a row on. */
const REPORTED_FAILURE = 3
/** No reader protects a chunk for longer than this many times `LIMITS.remotePinUs`, so that a slow one does not block the others. */
export const PIN_PERIODS = 15

/** How much would be lost by evicting a chunk. */
export const CachePriority = { USED: 0, EXPECTED: 1, PINNED: 2 } as const

/** The interest of readers in a chunk or a lookup, and the failures to satisfy it. Waiting readers keep asking, so nothing has to be released. */
export class Demand {
  /** The next read reports it. Readers wait during the rest of the backoff, so that they do not spin. */
  error: IoError | null = null
  failures = 0
  retryUs = Number.NEGATIVE_INFINITY
  private requestedUs = Number.NEGATIVE_INFINITY
  /** Since when a read is expected; null after one has reached the end. */
  private sinceUs: number | null

  constructor(nowUs: number) {
    this.sinceUs = nowUs
  }

  request(nowUs: number): void {
    if (this.sinceUs === null || this.isAbandoned(nowUs)) this.sinceUs = nowUs
    this.requestedUs = nowUs
  }

  isRequested(nowUs: number): boolean {
    return nowUs - this.requestedUs < LIMITS.remotePinUs
  }

  isAbandoned(nowUs: number): boolean {
    return nowUs - Math.max(this.requestedUs, this.sinceUs ?? this.requestedUs) >= PIN_PERIODS * LIMITS.remotePinUs
  }

  priority(nowUs: number): number {
    if (this.sinceUs === null || nowUs - this.sinceUs >= PIN_PERIODS * LIMITS.remotePinUs) return CachePriority.USED
    return this.isRequested(nowUs) ? CachePriority.PINNED : CachePriority.EXPECTED
  }

  arrived(nowUs: number): void {
    if (this.isRequested(nowUs)) this.requestedUs = nowUs
    this.sinceUs = nowUs
    this.error = null
    this.failures = 0
  }

  satisfied(): void {
    this.sinceUs = null
  }

  failed(error: IoError, nowUs: number): void {
    this.retryUs = nowUs + exponentialBackoff(BACKOFF_US, this.failures++)
    if (error.code !== 'EAGAIN' || this.failures >= REPORTED_FAILURE) this.error = error
  }
}
