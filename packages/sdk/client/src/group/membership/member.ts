import { ErrorCode, timerMs } from '@millrace/base'
import { ConsumerGroupHeartbeatApi } from '@millrace/protocol'
import type { Cluster } from '../../cluster/cluster.ts'
import type { ConsumerGroupMetadata } from '../../cluster/committed-offsets.ts'
import type { ConnectionPool } from '../../cluster/connection-pool.ts'
import { Coordinators } from '../../cluster/coordinators.ts'
import { KafkaError } from '../../errors.ts'
import type { TopicPartition } from '../../records/topic-partition.ts'
import { orAborted } from '../../retry.ts'
import type { RebalanceEvent } from '../../telemetry/telemetry.ts'
import type { GroupSettings } from '../options.ts'
import { AssignmentReconciler, type RebalanceListener } from './assignment-reconciler.ts'
import { ClassicProtocolMember } from './classic-protocol.ts'
import { ConsumerProtocolMember } from './consumer-protocol.ts'
import type { Membership, MembershipEvent } from './membership.ts'
import { Session } from './session.ts'

export interface MemberDeps {
  readonly cluster: Cluster
  /** The coordinator connections for heartbeats and commits. */
  readonly coordinators: Coordinators
  /** The connections for requests that wait for other members. */
  readonly joinPool: ConnectionPool
  readonly signal: AbortSignal
  /** Reports an assignment change. It must not throw. */
  readonly onRebalance: (event: RebalanceEvent) => void
  readonly onMembership: ((event: MembershipEvent) => void) | undefined
  readonly fail: (error: Error) => void
}

type Listener = RebalanceListener & { readonly hasLostBatches: boolean }

/**
 * This consumer as a member of its group. A rebalance involves three objects. The `Membership` speaks the group
 * protocol and receives an assignment. The `AssignmentReconciler` works out which partitions to revoke and start. The
 * `RebalanceListener` revokes and starts them.
 */
export class Member {
  private readonly deps: MemberDeps
  private readonly settings: GroupSettings
  /** Null until the member joins. */
  private reconciler: AssignmentReconciler | null = null
  private membership: Membership | null = null
  private session: Session | null = null
  private topics: readonly string[] = []
  private hasReconciled = false
  private hasRevokedAll = false
  private replacing: Promise<void> | null = null

  constructor(deps: MemberDeps, settings: GroupSettings) {
    this.deps = deps
    this.settings = settings
  }

  /** The member's current identity for commits. */
  get groupMetadata(): ConsumerGroupMetadata {
    const { instanceId } = this.settings
    return { memberId: '', epoch: -1, ...this.membership?.identity, instanceId }
  }

  /** Whether the member is in its group and has received an assignment, even an empty one. */
  get isJoined(): boolean {
    return this.hasReconciled && this.groupMetadata.epoch > 0
  }

  /** Why the member is waiting for its coordinator, or null if it is not. */
  get outage(): string | null {
    const { cluster, coordinators } = this.deps
    const isSilent = this.owned.length > 0 && this.awaitConfirmation(cluster.world.wallMs()) !== null
    return coordinators.outage ?? (isSilent ? 'the coordinator has not responded for a session timeout' : null)
  }

  get owned(): readonly TopicPartition[] {
    return this.reconciler?.owned ?? []
  }

  /**
   * Returns null if the session is known to be valid. Otherwise returns a promise that resolves when the coordinator
   * has responded.
   */
  awaitConfirmation(wallMs: number): Promise<void> | null {
    return this.session === null ? null : this.session.awaitConfirmation(wallMs)
  }

  /** Joins the group. From then on, `listener` starts and stops the partitions that the group assigns. */
  async join(topics: readonly string[], listener: Listener): Promise<void> {
    this.topics = topics
    const { protocol, group } = this.settings
    // Query the coordinator even if `protocol` is set explicitly, so that an unreachable coordinator makes startup
    // fail. Once started, the member would just keep waiting for the coordinator.
    const isServed = await this.deps.coordinators.queryOne(group, async (connection) =>
      connection.supports(ConsumerGroupHeartbeatApi),
    )
    const isClassic = protocol === 'classic' || (protocol === 'auto' && !isServed)
    if (!this.deps.signal.aborted) this.start(isClassic ? 'classic' : 'consumer', listener)
  }

  subscribe(topics: readonly string[]): void {
    this.topics = topics
    this.membership?.subscribe(topics)
  }

  fenced(): void {
    this.membership?.fenced()
  }

  /**
   * Revokes all partitions and gives up the member ID. By the time the partitions are reassigned, the coordinator
   * rejects any delayed commit that carries the old ID. A new member epoch would not be enough, because a KIP-848
   * coordinator can accept commits from earlier epochs. Resolves when the ID is released or the member leaves.
   */
  async replaceIdentity(): Promise<void> {
    if (this.hasRevokedAll) return
    this.replacing ??= orAborted(new Promise<void>((done) => this.membership?.replaceIdentity(done)), this.deps.signal)
    // Enforce the rebalance timeout here. The coordinator does not know of this revocation, so it cannot time out a
    // hung handler.
    const timer = this.deps.cluster.world.after(timerMs(this.settings.rebalanceTimeoutMs), () => this.loseAll())
    await this.replacing.catch(() => undefined)
    timer.cancel()
    this.replacing = null
  }

  /** Records that the application has released all partitions, so none can be lost any more. */
  markAllRevoked(): void {
    this.hasRevokedAll = true
  }

  async leave(reason: string | null): Promise<void> {
    await this.membership?.leave(reason)
  }

  private start(protocol: 'classic' | 'consumer', listener: Listener): void {
    const { cluster, coordinators, joinPool, signal, onMembership } = this.deps
    this.session ??= new Session(signal, cluster.world, () => this.loseAll())
    this.reconciler ??= this.createReconciler(listener)
    const { reconciler, session, settings, topics } = this
    if (protocol === 'classic') {
      const joinCoordinators = new Coordinators(cluster, joinPool)
      // Do not rejoin while a handler is still running for a lost partition. That handler would block the newly
      // assigned partitions. Also, if it committed with `force`, the commit would carry the new generation and be
      // accepted.
      const mayJoin = (): boolean => !listener.hasLostBatches
      const deps = { cluster, coordinators, joinCoordinators, signal, reconciler, session, onMembership, mayJoin }
      this.membership = new ClassicProtocolMember(deps, settings, topics)
    } else {
      const deps = { cluster, coordinators, signal, reconciler, session }
      this.membership = new ConsumerProtocolMember(deps, settings, topics)
    }
    this.membership.start()
  }

  private createReconciler(listener: Listener): AssignmentReconciler {
    return new AssignmentReconciler({
      listener,
      signal: this.deps.signal,
      onRebalance: (change) => {
        const { memberId, epoch: generation } = this.groupMetadata
        this.deps.onRebalance({ ...change, memberId, generation })
      },
      onStep: (step) => {
        this.hasReconciled = true
        this.membership?.onReconcileStep(step)
      },
      fail: (error) => this.failed(error, listener),
    })
  }

  private loseAll(): void {
    if (!this.hasRevokedAll) this.reconciler?.loseAll()
  }

  private failed(error: Error, listener: Listener): void {
    // Fall back to the classic protocol if KIP-848 turns out to be unsupported. Older brokers advertise the API even if
    // the operator has not enabled it.
    const isUnsupported = error instanceof KafkaError && error.code === ErrorCode.UNSUPPORTED_VERSION
    if (isUnsupported && this.settings.protocol === 'auto' && this.membership instanceof ConsumerProtocolMember)
      return this.start('classic', listener)
    this.deps.fail(error)
  }
}
