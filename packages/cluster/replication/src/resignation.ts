import type { ReplicaContext } from './replica-context.ts'
import type { FollowerState } from './session.ts'

/** A follower that reaches its leader connects again within this time. */
const RECONNECT_US = 2_000_000
/** A late tick counts for no more than this, because what arrived during a pause of this process has not been read yet. */
const MAX_TICK_US = RECONNECT_US / 4

/**
 * Decides when a leader offers its leadership to the followers that it cannot reach. The controller does not see network partitions between brokers, so without this the
 * partition would reject acks=all while enough healthy replicas reach each other.
 *
 * A leader offers once each time that it has itself shrunk the ISR below the minimum. Its successor starts alone in the ISR, so leadership cannot move in a
 * cycle. Records with acks=0 or acks=1 that only this leader has would be lost, so the offer lapses if they arrive while it has to wait for live followers.
 */
export class Resignation {
  private readonly replica: ReplicaContext
  /** Where the log ended when this leader made the ISR too small; null if there is nothing to offer. */
  private shrunkAt: number | null = null
  private waitedUs = 0
  private lastUs = 0

  constructor(replica: ReplicaContext) {
    this.replica = replica
  }

  /** This leader proposes an ISR below min.insync.replicas. */
  prepare(): void {
    this.shrunkAt = this.replica.log.endOffset
    this.waitedUs = 0
    this.lastUs = this.replica.clock.nowUs
  }

  cancel(): void {
    this.shrunkAt = null
  }

  /** To be called at each tick while the ISR is too small. Returns the followers to offer the partition to, if that is due. */
  tick(followers: readonly FollowerState[], minInsyncReplicas: number): readonly number[] | null {
    if (this.shrunkAt === null) return null
    const { brokers, clock, log } = this.replica
    const passedUs = Math.min(clock.nowUs - this.lastUs, MAX_TICK_US)
    this.lastUs = clock.nowUs
    const reached = followers.filter(({ connected }) => connected)
    const unreached = followers.filter(({ connected, brokerId }) => !connected && brokers.get(brokerId)?.eligible)
    if (reached.length + 1 >= minInsyncReplicas || unreached.length < minInsyncReplicas) {
      this.waitedUs = 0
      if (log.endOffset > this.shrunkAt) this.cancel()
      return null
    }
    this.waitedUs += passedUs
    if (this.waitedUs < RECONNECT_US) return null
    this.cancel()
    return unreached.map(({ brokerId }) => brokerId)
  }
}
