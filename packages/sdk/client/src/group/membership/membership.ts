import { closingSignal } from '../../closing.ts'
import type { Cluster } from '../../cluster/cluster.ts'
import type { ConsumerGroupMetadata } from '../../cluster/committed-offsets.ts'
import type { Coordinators } from '../../cluster/coordinators.ts'
import type { TopicPartition } from '../../records/topic-partition.ts'
import { withDeadline } from '../../retry.ts'
import type { AssignmentReconciler, ReconcileStep } from './assignment-reconciler.ts'
import type { Session } from './session.ts'

const RESPONSE_TIMEOUT_MS = 10_000
const LEAVE_MS = 2_000

/**
 * Returns how long a member waits for the coordinator's response. A healthy coordinator is delayed only by replication,
 * so one that exceeds this timeout is presumed dead. Waiting longer would use up the session timeout.
 */
export function responseTimeoutMs({ options }: Cluster): number {
  return Math.min(RESPONSE_TIMEOUT_MS, options.requestTimeoutMs)
}

/** The identity of the member in a commit. */
export type MemberIdentity = Omit<ConsumerGroupMetadata, 'instanceId'>

/**
 * An event of a classic group member. `rebalancing` is emitted once per rebalance, before any partitions are released.
 */
export type MembershipEvent = { readonly memberId: string; readonly generation: number } & (
  | { readonly type: 'heartbeat' }
  | { readonly type: 'rebalancing' }
  | {
      readonly type: 'joined'
      readonly leaderId: string
      /** The name of the assignor that the group has chosen. */
      readonly assignor: string
      /** The full assignment from the leader. Topics outside this member's subscription are listed, but not read. */
      readonly assignment: readonly TopicPartition[]
    }
)

export interface MembershipDeps {
  readonly cluster: Cluster
  readonly coordinators: Coordinators
  readonly signal: AbortSignal
  readonly reconciler: AssignmentReconciler
  readonly session: Pick<Session, 'now' | 'confirmed'>
}

/** A group member that uses either the classic or the KIP-848 protocol. */
export interface Membership {
  readonly identity: MemberIdentity
  start(): void
  onReconcileStep(step: ReconcileStep): void
  /** Replaces the subscribed topics. */
  subscribe(topics: readonly string[]): void
  /** Rejoins after the coordinator has rejected this member as unknown. */
  fenced(): void
  /** Revokes all partitions, gives up the member ID, calls `done`, and joins with a new ID. */
  replaceIdentity(done: () => void): void
  /**
   * Leaves the group, so that the others need not wait for the session to expire. `reason` is null unless an error has
   * stopped the member, or it has reached its end. Never rejects.
   */
  leave(reason: string | null): Promise<void>
}

/**
 * Sends a closing member's leave request with a short timeout, and never rejects. If the request times out because the
 * coordinator is loading or unresponsive, the member's partitions are not reassigned until its session expires.
 */
export async function leaveWithTimeout(cluster: Cluster, leave: (signal: AbortSignal) => Promise<void>): Promise<void> {
  const { world, signal } = cluster
  const late = new AbortController()
  const limit = { world, signal, deadline: world.now() + LEAVE_MS, problem: 'the coordinator did not respond in time' }
  await withDeadline(leave(closingSignal(late, signal)), limit).catch(() => undefined)
  late.abort()
}
