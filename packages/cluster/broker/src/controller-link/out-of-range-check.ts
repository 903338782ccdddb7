import { type Clock, ErrorCode } from '@millrace/base'
import type { ControllerSession } from './controller-session.ts'

/** This broker trusts its leadership if the controller has acknowledged a heartbeat sent within this time. */
const RECENT_US = 500_000

/** A replica whose fetches are waiting for the controller to confirm its leadership. */
export interface CheckedReplica {
  /** Wakes the replica's waiting fetches. */
  touch(): void
}

/**
 * Chooses the error for a fetch above the log end offset. This broker may have lost its leadership without knowing, and
 * the consumer may have read further from the new leader. OFFSET_OUT_OF_RANGE would then wrongly trigger the consumer's
 * `auto.offset.reset`. So, unlike Kafka, we first ask the controller to confirm that this broker still leads.
 */
export class OutOfRangeCheck {
  private readonly clock: Clock
  private readonly session: Pick<ControllerSession, 'active' | 'confirmedUs' | 'heartbeatSoon'>
  private readonly waiting = new Set<CheckedReplica>()

  constructor(clock: Clock, session: Pick<ControllerSession, 'active' | 'confirmedUs' | 'heartbeatSoon'>) {
    this.clock = clock
    this.session = session
  }

  /**
   * Returns OFFSET_OUT_OF_RANGE if the controller recently confirmed our leadership, or NOT_LEADER_OR_FOLLOWER if the
   * controller is unreachable. Otherwise requests a confirmation and returns NONE, which means that the fetch must
   * wait. The replica's fetches are woken when the controller responds.
   */
  errorFor(replica: CheckedReplica): ErrorCode {
    const { active, confirmedUs } = this.session
    if (!active) return ErrorCode.NOT_LEADER_OR_FOLLOWER
    if (this.clock.monotonicUs() - confirmedUs <= RECENT_US) return ErrorCode.OFFSET_OUT_OF_RANGE
    if (this.waiting.size === 0) this.session.heartbeatSoon()
    this.waiting.add(replica)
    return ErrorCode.NONE
  }

  /** Wakes the waiting fetches. Called when the controller confirms our metadata or the connection to it breaks. */
  recheck(): void {
    const replicas = [...this.waiting]
    this.waiting.clear()
    for (const replica of replicas) replica.touch()
  }
}
