import type { Cluster } from '../../cluster/cluster.ts'
import type { Committer } from '../../cluster/committed-offsets.ts'
import type { TopicPartition } from '../../records/topic-partition.ts'
import type { RebalanceEvent } from '../../telemetry/telemetry.ts'

const ANSWER_MS = 10_000

/** How long a member waits for an answer that is due. A coordinator has it in memory: one that needs longer is gone, and the session goes on counting. */
export function answerMs({ options }: Cluster): number {
  return Math.min(ANSWER_MS, options.requestTimeoutMs)
}

/** A change of the partitions, before it is known who the member is. */
export type PartitionsChange = Omit<RebalanceEvent, 'memberId' | 'generation'>

/** What a commit says about the member that sends it. */
export type MemberIdentity = Omit<Committer, 'instanceId'>

/** A member of the group, in one of the two protocols. */
export interface Membership {
  readonly identity: MemberIdentity
  start(): void
  /** The partitions of this member have changed; `isSettled` when they are those that the group gave it. */
  changed(isSettled: boolean): void
  /** The topics to read have changed. */
  subscribe(topics: readonly string[]): void
  /** The coordinator refused a request of this member as unknown: it joins again. */
  fenced(): void
  /** Leaves the group, so that the others need not wait for the session to end. Never rejects. */
  leave(): Promise<void>
}

/** What a membership changes. */
export interface AssignmentTarget {
  /** The partitions that this member is to have. It gives up the others first. */
  assign(partitions: readonly TopicPartition[]): void
  /** Partitions that the member has not begun yet are left out until the next assignment. */
  beginNoMore(): void
  /** All partitions are lost: another member may read them already. */
  lose(): void
  /** The partitions that this member still has, also while it is giving them up. */
  readonly owned: readonly TopicPartition[]
  /** Ends the consumer. */
  fail(error: Error): void
}
