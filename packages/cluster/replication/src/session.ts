import type { Random } from '@millrace/base'
import { Backoff } from './tick-clock.ts'
import type { FollowerProgress } from './types.ts'

const FIRST_JOIN_RETRY_US = 200_000
const MAX_JOIN_RETRY_US = 5_000_000

/** A session number that is unique on this node: 53 random bits, never 0. */
export function newSession(random: Random): number {
  return (random.uint32() & 0x1f_ffff) * 2 ** 32 + random.uint32() || 1
}

/**
 * The leader's view of one follower in the current leader epoch. This state is kept when the stream to the follower
 * breaks, because a broken stream alone does not remove a follower from the ISR. The follower's acks stay valid until
 * its process restarts.
 */
export class FollowerState implements FollowerProgress {
  readonly brokerId: number
  brokerEpoch = -1
  session = 0
  acceptedEnd = 0
  durableEnd = -1
  logStart = 0
  /** Whether the follower is in the committed ISR. */
  inSync = false
  /** Whether the follower is in the maximal ISR, so that the high watermark waits for its acks. */
  inMaximalIsr = false
  /** Whether the session's stream is open. */
  connected = false
  /**
   * True if the follower asked to leave. It is removed from the ISR at once, and can rejoin only after a new Follow.
   */
  leaving = false
  /**
   * True if the follower is about to join the ISR. The high watermark then waits for this follower too. Otherwise, on a
   * busy log, the follower's acks would always trail the high watermark, and it could never join.
   */
  joining = false
  /**
   * True if the follower has copied its whole log from this leader, and compaction has since purged only offsets that
   * were already copied. Such a follower has missed no tombstone or transaction marker, even if its log ends below
   * `purgedEnd`.
   */
  isFreshCopy = false
  /** When the follower's log last grew. */
  progressedUs = -Infinity
  caughtUpUs: number
  /** Like `caughtUpUs`, but it outlives the follower's sessions. It serves only to report the lag. */
  lastCaughtUpUs = -Infinity
  sentHighWatermark = -1
  sentLogStart = -1
  readonly joinBackoff = new Backoff(FIRST_JOIN_RETRY_US, MAX_JOIN_RETRY_US)

  constructor(brokerId: number, caughtUpUs: number) {
    this.brokerId = brokerId
    this.caughtUpUs = caughtUpUs
  }

  /** The follower has at least the records below this offset. */
  get reachedEnd(): number {
    return Math.max(this.acceptedEnd, this.durableEnd)
  }

  begin(session: number, brokerEpoch: number, endOffset: number, logStart: number): void {
    this.session = session
    this.brokerEpoch = brokerEpoch
    this.acceptedEnd = endOffset
    this.logStart = logStart
    // The durable end is unknown until the first ack, because the follower's log may not be fully on disk.
    this.durableEnd = -1
    this.connected = true
    this.leaving = false
    this.joining = false
  }

  end(): void {
    this.connected = false
    this.joining = false
  }

  /** Discards the follower's session and acks after its broker has restarted. */
  forget(): void {
    this.end()
    this.session = 0
    this.isFreshCopy = false
    this.brokerEpoch = -1
    this.durableEnd = -1
    this.lastCaughtUpUs = Math.max(this.lastCaughtUpUs, this.caughtUpUs)
    if (!this.inSync) this.caughtUpUs = -Infinity
  }

  sentOffsets(highWatermark: number, logStart: number): void {
    this.sentHighWatermark = highWatermark
    this.sentLogStart = logStart
  }
}
