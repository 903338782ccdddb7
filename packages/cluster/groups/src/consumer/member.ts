import type { ValueOf } from '../records/kinds.ts'
import { NO_ASSIGNMENT, MemberState } from './reconciliation.ts'
import type { CurrentAssignment } from './reconciliation.ts'

/**
 * The metadata that a member sent about itself. As in Kafka's records, `topicRegex` is an empty string if the member
 * does not subscribe by regular expression.
 */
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
   * The member's metadata. It is `UNKNOWN` during replay until the metadata record is read, because compaction can
   * leave that record after the member's other records.
   */
  metadata: MemberMetadata = UNKNOWN
  current: CurrentAssignment = NO_ASSIGNMENT
  /** When the session expires without another request. */
  sessionDueMs = Number.POSITIVE_INFINITY
  /** The deadline for the member to revoke its partitions. */
  revokeDueMs = Number.POSITIVE_INFINITY
  /** The deadline for a classic member to rejoin. */
  rejoinDueMs = Number.POSITIVE_INFINITY
  /** The deadline for a classic member to send SyncGroup. */
  syncDueMs = Number.POSITIVE_INFINITY
  /** The reason that the member gave for leaving. A static member is removed only when its session expires. */
  leaveReason = ''

  constructor(memberId: string) {
    this.memberId = memberId
  }

  /** The instance id of a static member, which survives restarts, or else the member id. */
  get identity(): string {
    return this.metadata.instanceId ?? this.memberId
  }

  get isClassic(): boolean {
    return this.metadata.classic !== null
  }

  get isRevoking(): boolean {
    return this.current.state === MemberState.revoking
  }

  /** The earliest of the member's deadlines. */
  get dueMs(): number {
    return Math.min(this.sessionDueMs, this.revokeDueMs, this.rejoinDueMs, this.syncDueMs)
  }

  /** Returns the session timeout: a classic member's own value, or else the group's. */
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
