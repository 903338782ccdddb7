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
 * What the leader knows of one follower in the current leader epoch. It is kept when the stream breaks: the follower still has what it
 * acknowledged until its process restarts, and a broken stream alone does not remove it from the ISR.
 */
export class FollowerState implements FollowerProgress {
  readonly brokerId: number
  brokerEpoch = -1
  session = 0
  acceptedEnd = 0
  durableEnd = -1
  logStart = 0
  /** Member of the committed ISR. */
  inSync = false
  /** Member of the maximal ISR: the high watermark waits for its acks. */
  inMaximalIsr = false
  /** The stream of the session is open. */
  connected = false
  /** The follower asked to leave: it is removed from the ISR at once, and can join again only after a new Follow. */
  leaving = false
  /** About to join the ISR, so the high watermark waits for it: on a busy log its acks would otherwise never reach the high watermark. */
  joining = false
  /**
   * The follower has copied its whole log from this leader, and nothing was purged ahead of it meanwhile. So it has no record whose tombstone
   * or transaction marker is gone, even while its log ends in the purged part.
   */
  isFreshCopy = false
  /** When its log last grew. */
  progressedUs = -Infinity
  caughtUpUs: number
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
    // Unknown until the first ack: the follower's log may end above what it has on disk.
    this.durableEnd = -1
    this.connected = true
    this.leaving = false
    this.joining = false
  }

  end(): void {
    this.connected = false
    this.joining = false
  }

  /** The broker restarted: acks from before that no longer count. */
  forget(): void {
    this.end()
    this.session = 0
    this.isFreshCopy = false
    this.brokerEpoch = -1
    this.durableEnd = -1
    if (!this.inSync) this.caughtUpUs = -Infinity
  }

  sentOffsets(highWatermark: number, logStart: number): void {
    this.sentHighWatermark = highWatermark
    this.sentLogStart = logStart
  }
}
