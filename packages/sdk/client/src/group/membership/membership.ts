import type { Cluster } from '../../cluster/cluster.ts'
import type { Committer } from '../../cluster/committed-offsets.ts'
import type { TopicPartition } from '../../records/topic-partition.ts'
import type { RebalanceEvent } from '../../telemetry/telemetry.ts'

const RESPONSE_TIMEOUT_MS = 10_000

/** How long a member waits for a response. A coordinator responds from memory: one that takes longer is gone, and the session timeout keeps running. */
export function responseTimeoutMs({ options }: Cluster): number {
  return Math.min(RESPONSE_TIMEOUT_MS, options.requestTimeoutMs)
}

/** An assignment change, without the member's identity. */
export type PartitionsChange = Omit<RebalanceEvent, 'memberId' | 'generation'>

/** The identity of the member in a commit. */
export type MemberIdentity = Omit<Committer, 'instanceId'>

/** A member of the group, in one of the two protocols. */
export interface Membership {
  readonly identity: MemberIdentity
  start(): void
  /** The partitions of this member have changed; `isSettled` when they match the group's assignment. */
  changed(isSettled: boolean): void
  /** The topics to read have changed. */
  subscribe(topics: readonly string[]): void
  /** The coordinator rejected this member as unknown: it rejoins. */
  fenced(): void
  /** Leaves the group, so that the others need not wait for the session to expire. Never rejects. */
  leave(): Promise<void>
}

/** What a membership changes. */
export interface AssignmentTarget {
  /** This member's target assignment. It revokes its other partitions first. */
  assign(partitions: readonly TopicPartition[]): void
  /** Partitions that the member has not started yet are omitted until the next assignment. */
  beginNoMore(): void
  /** All partitions are lost: another member may read them already. */
  lose(): void
  /** The partitions that this member still owns, including those being revoked. */
  readonly owned: readonly TopicPartition[]
  /** Stops the consumer. */
  fail(error: Error): void
}
