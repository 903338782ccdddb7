import { exponentialBackoff, type IoError, LIMITS } from '@millrace/base'

const BACKOFF_US = { first: 100_000, max: 5_000_000 }
/** Throttling and timeouts are common, so readers see such an error only after this many consecutive failures. */
const REPORTED_FAILURE = 3
/**
 * A reader can pin a chunk for at most this multiple of `LIMITS.remotePinUs`, so that a slow reader does not block
 * others.
 */
export const PIN_PERIODS = 15

/** The eviction priorities of chunks. Lower values are evicted first. */
export const CachePriority = { USED: 0, EXPECTED: 1, PINNED: 2 } as const

/**
 * Tracks whether readers still want a chunk or a lookup result, and how often fetching it has failed. Readers never
 * cancel a request. They repeat it while they wait, and it expires after they stop.
 */
export class Demand {
  /**
   * The error that the next read will report. It is reported only once. Later reads wait for the retry backoff instead,
   * so that clients do not spin.
   */
  error: IoError | null = null
  failures = 0
  retryUs = Number.NEGATIVE_INFINITY
  private requestedUs = Number.NEGATIVE_INFINITY
  /** The time since which readers have wanted the chunk, or null once a reader has read it to the end. */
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
