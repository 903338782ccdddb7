import { ErrorCode, timerMs } from '@millrace/base'
import { ConsumerGroupHeartbeatApi } from '@millrace/protocol'
import type { Cluster } from '../../cluster/cluster.ts'
import type { ConsumerGroupMetadata } from '../../cluster/committed-offsets.ts'
import type { ConnectionPool } from '../../cluster/connection-pool.ts'
import { Coordinators } from '../../cluster/coordinators.ts'
import { KafkaError } from '../../errors.ts'
import type { TopicPartition } from '../../records/topic-partition.ts'
import { orAborted } from '../../retry.ts'
import type { GroupSettings } from '../options.ts'
import { AssignmentReconciler, type RebalanceListener, type PartitionsChange } from './assignment-reconciler.ts'
import { ClassicProtocolMember } from './classic-protocol.ts'
import { ConsumerProtocolMember } from './consumer-protocol.ts'
import type { Membership, MembershipEvent } from './membership.ts'
import { Session } from './session.ts'

export interface MemberDeps {
  readonly cluster: Cluster
  /** For heartbeats and commits. */
  readonly coordinators: Coordinators
  /** For requests that wait for other members. */
  readonly joinPool: ConnectionPool
  readonly listener: RebalanceListener & { readonly hasLostBatches: boolean }
  readonly signal: AbortSignal
  /** Never throws. */
  readonly onRebalance: (change: PartitionsChange) => void
  readonly onMembership: ((event: MembershipEvent) => void) | undefined
  readonly fail: (error: Error) => void
}

/**
 * This consumer as a member of its group. A rebalance passes three objects: the `Membership` speaks the protocol that the broker supports and
 * receives an assignment, the `AssignmentReconciler` turns it into revocations and starts, and the `RebalanceListener` carries these out.
 */
export class Member {
  private readonly deps: MemberDeps
  private readonly settings: GroupSettings
  private readonly reconciler: AssignmentReconciler
  private membership: Membership | null = null
  private session: Session | null = null
  private topics: readonly string[] = []
  private hasRevokedAll = false
  private replacing: Promise<void> | null = null

  constructor(deps: MemberDeps, settings: GroupSettings) {
    this.deps = deps
    this.settings = settings
    this.reconciler = new AssignmentReconciler({
      listener: deps.listener,
      signal: deps.signal,
      onRebalance: deps.onRebalance,
      onStep: (step) => this.membership?.onReconcileStep(step),
      fail: (error) => this.failed(error),
    })
  }

  /** The member's current identity for commits. */
  get groupMetadata(): ConsumerGroupMetadata {
    const { instanceId } = this.settings
    return { memberId: '', epoch: -1, ...this.membership?.identity, instanceId }
  }

  get owned(): readonly TopicPartition[] {
    return this.reconciler.owned
  }

  /** Null while the session is known to be valid, otherwise a promise that resolves when the coordinator has responded. */
  awaitConfirmation(wallMs: number): Promise<void> | null {
    return this.session === null ? null : this.session.awaitConfirmation(wallMs)
  }

  async join(topics: readonly string[]): Promise<void> {
    this.topics = topics
    const { protocol, group } = this.settings
    // Queried even if `protocol` is set: a consumer that cannot reach its coordinator at the start fails, whereas a running member waits.
    const isServed = await this.deps.coordinators.queryOne(group, async (connection) =>
      connection.supports(ConsumerGroupHeartbeatApi),
    )
    const isClassic = protocol === 'classic' || (protocol === 'auto' && !isServed)
    if (!this.deps.signal.aborted) this.start(isClassic ? 'classic' : 'consumer')
  }

  subscribe(topics: readonly string[]): void {
    this.topics = topics
    this.membership?.subscribe(topics)
  }

  fenced(): void {
    this.membership?.fenced()
  }

  /**
   * Resolves when the member has revoked its partitions and given up its ID. The coordinator assigns them again only
   * after it has fenced that ID's commits. A new epoch would not be enough, because a KIP-848 coordinator can accept
   * earlier ones. It also resolves if the member leaves first.
   */
  async replaceIdentity(): Promise<void> {
    if (this.hasRevokedAll) return
    this.replacing ??= orAborted(new Promise<void>((done) => this.membership?.replaceIdentity(done)), this.deps.signal)
    // The coordinator does not know of this revocation, so it would never time out a handler that hangs.
    const timer = this.deps.cluster.world.after(timerMs(this.settings.rebalanceTimeoutMs), () => this.loseAll())
    await this.replacing.catch(() => undefined)
    timer.cancel()
    this.replacing = null
  }

  /** The application has released all partitions, so that there is nothing left to lose. */
  markAllRevoked(): void {
    this.hasRevokedAll = true
  }

  async leave(): Promise<void> {
    await this.membership?.leave()
  }

  private start(protocol: 'classic' | 'consumer'): void {
    const { cluster, coordinators, joinPool, signal, onMembership } = this.deps
    this.session ??= new Session(signal, cluster.world, () => this.loseAll())
    const { reconciler, session, settings, topics } = this
    if (protocol === 'classic') {
      const joinCoordinators = new Coordinators(cluster, joinPool)
      // A stuck handler would block the new partitions, and its forced commit would carry a valid generation.
      const mayJoin = (): boolean => !this.deps.listener.hasLostBatches
      const deps = { cluster, coordinators, joinCoordinators, signal, reconciler, session, onMembership, mayJoin }
      this.membership = new ClassicProtocolMember(deps, settings, topics)
    } else {
      const deps = { cluster, coordinators, signal, reconciler, session }
      this.membership = new ConsumerProtocolMember(deps, settings, topics)
    }
    this.membership.start()
  }

  private loseAll(): void {
    if (!this.hasRevokedAll) this.reconciler.loseAll()
  }

  private failed(error: Error): void {
    // Older brokers advertise the newer protocol's API, but serve it only if an operator has enabled it.
    const isUnsupported = error instanceof KafkaError && error.code === ErrorCode.UNSUPPORTED_VERSION
    if (isUnsupported && this.settings.protocol === 'auto' && this.membership instanceof ConsumerProtocolMember)
      return this.start('classic')
    this.deps.fail(error)
  }
}
