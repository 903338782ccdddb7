import type { AppendProgress, BrokerLoad } from '@millrace/broker'

/**
 * The time that one produce request has spent in each phase. The replicas that append the request's batches report
 * their progress to this object.
 */
export class WriteTimes implements AppendProgress {
  /** When the batches were validated, and handed to their replicas. */
  submittedUs: number
  verifiedUs = 0
  unstored = 0
  storedUs = 0
  lastFollower = -1
  /** The phase durations, set by `finish`. They add up to the time since `beganUs`. */
  eventLoopUs = 0
  transactionUs = 0
  diskUs = 0
  followersUs = 0
  private readonly beganUs: number

  constructor(nowUs: number) {
    this.beganUs = this.submittedUs = nowUs
  }

  /**
   * Computes the phase durations. The leader's disk and the followers work in parallel, so only the time after the disk
   * write is attributed to the followers.
   */
  finish(nowUs: number, lag: BrokerLoad['lag']): void {
    const { submittedUs } = this
    const stagedUs = Math.min(nowUs, Math.max(submittedUs, this.verifiedUs))
    const storedUs = this.unstored > 0 ? nowUs : Math.max(stagedUs, this.storedUs)
    const share = 1 - lag.shareOf(submittedUs, nowUs) / Math.max(1, nowUs - submittedUs)
    this.transactionUs = Math.floor(share * (stagedUs - submittedUs))
    this.diskUs = Math.floor(share * (storedUs - stagedUs))
    this.followersUs = Math.floor(share * (nowUs - storedUs))
    this.eventLoopUs = nowUs - this.beganUs - this.transactionUs - this.diskUs - this.followersUs
  }
}
