import type { ValueOf } from '../records/kinds.ts'
import { NO_ASSIGNMENT, MemberState } from './reconciliation.ts'
import type { CurrentAssignment } from './reconciliation.ts'

/** What a member sent about itself. The regular expression is empty when there is none, as in Kafka's records. */
export interface MemberMetadata extends ValueOf<'consumerMember'> {
  readonly topicRegex: string
}

const UNKNOWN: MemberMetadata = {
  instanceId: null,
  rackId: null,
  clientId: '',
  clientHost: '',
  topicNames: [],
  topicRegex: '',
  rebalanceTimeoutMs: -1,
  serverAssignor: null,
  classic: null,
  hiddenTopics: [],
}

export class Member {
  readonly memberId: string
  /**
   * Unknown during the replay of the log until the member's own record is read: after compaction it may come after the
   * others.
   */
  metadata: MemberMetadata = UNKNOWN
  current: CurrentAssignment = NO_ASSIGNMENT
  /** When the session expires without another request. */
  sessionDueMs = Number.POSITIVE_INFINITY
  /** When the member must have revoked its partitions. */
  revokeDueMs = Number.POSITIVE_INFINITY
  /** When a classic member must have rejoined. */
  rejoinDueMs = Number.POSITIVE_INFINITY
  /** When a classic member must have requested its assignment. */
  syncDueMs = Number.POSITIVE_INFINITY

  constructor(memberId: string) {
    this.memberId = memberId
  }

  /** The id that a static member keeps when it restarts. */
  get identity(): string {
    return this.metadata.instanceId ?? this.memberId
  }

  get isClassic(): boolean {
    return this.metadata.classic !== null
  }

  get isRevoking(): boolean {
    return this.current.state === MemberState.revoking
  }

  /** When the first timeout of the member expires. */
  get dueMs(): number {
    return Math.min(this.sessionDueMs, this.revokeDueMs, this.rejoinDueMs, this.syncDueMs)
  }

  /** Classic members have their own session timeout. */
  sessionTimeoutMs(groupTimeoutMs: number): number {
    return this.metadata.classic?.sessionTimeoutMs ?? groupTimeoutMs
  }

  /** Restarts the timeout within which the member must revoke its partitions. */
  restartTimers(nowMs: number): void {
    this.revokeDueMs = this.isRevoking ? nowMs + this.metadata.rebalanceTimeoutMs : Number.POSITIVE_INFINITY
    this.clearClassicTimers()
  }

  /** Stops the timeouts that exist only for classic members. */
  clearClassicTimers(): void {
    this.rejoinDueMs = Number.POSITIVE_INFINITY
    this.syncDueMs = Number.POSITIVE_INFINITY
  }

  /** Whether the member has reached its target in this epoch. */
  isReconciledTo(targetEpoch: number): boolean {
    return this.current.state === MemberState.stable && this.current.memberEpoch === targetEpoch
  }
}
