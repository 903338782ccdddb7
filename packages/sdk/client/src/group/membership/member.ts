import { ErrorCode } from '@millrace/base'
import { ConsumerGroupHeartbeatApi } from '@millrace/protocol'
import type { Cluster } from '../../cluster/cluster.ts'
import type { Committer } from '../../cluster/committed-offsets.ts'
import type { ConnectionPool } from '../../cluster/connection-pool.ts'
import { Coordinators } from '../../cluster/coordinators.ts'
import { KafkaError } from '../../errors.ts'
import type { TopicPartition } from '../../records/topic-partition.ts'
import type { GroupSettings } from '../options.ts'
import { AssignmentReconciler, type PartitionReading } from './assignment-reconciler.ts'
import { ClassicMember } from './classic-protocol.ts'
import { ConsumerProtocolMember } from './consumer-protocol.ts'
import type { Membership, PartitionsChange } from './membership.ts'
import { Session } from './session.ts'

export interface MemberContext {
  readonly cluster: Cluster
  /** For heartbeats and commits. */
  readonly coordinators: Coordinators
  /** For requests that wait for other members. */
  readonly waitingPool: ConnectionPool
  readonly reading: PartitionReading
  readonly signal: AbortSignal
  /** Never throws. */
  readonly onRebalance: (change: PartitionsChange) => void
  readonly fail: (error: Error) => void
}

/** This consumer as a member of its group, in the protocol that the broker supports. */
export class Member {
  private readonly place: MemberContext
  private readonly rules: GroupSettings
  private readonly reconciler: AssignmentReconciler
  private membership: Membership | null = null
  private session: Session | null = null
  private topics: readonly string[] = []
  private hasHandedOver = false

  constructor(place: MemberContext, rules: GroupSettings) {
    this.place = place
    this.rules = rules
    this.reconciler = new AssignmentReconciler({
      reading: place.reading,
      signal: place.signal,
      onRebalance: place.onRebalance,
      changed: (isSettled) => this.membership?.changed(isSettled),
      fail: (error) => this.failed(error),
    })
  }

  /** The member's current identity for commits. */
  get committer(): Committer {
    const { instanceId } = this.rules
    return { memberId: '', epoch: -1, ...this.membership?.identity, instanceId }
  }

  get owned(): readonly TopicPartition[] {
    return this.reconciler.owned
  }

  /** Null while the session is known to be valid, otherwise a promise that resolves when the coordinator has responded. */
  doubtAt(wallMs: number): Promise<void> | null {
    return this.session === null ? null : this.session.doubtAt(wallMs)
  }

  async join(topics: readonly string[]): Promise<void> {
    this.topics = topics
    const { protocol, group } = this.rules
    // Queried even if `protocol` is set: a consumer that cannot reach its coordinator at the start fails, whereas a running member waits.
    const isServed = await this.place.coordinators.askOne(group, async (connection) =>
      connection.supports(ConsumerGroupHeartbeatApi),
    )
    const isClassic = protocol === 'classic' || (protocol === 'auto' && !isServed)
    if (!this.place.signal.aborted) this.begin(isClassic)
  }

  subscribe(topics: readonly string[]): void {
    this.topics = topics
    this.membership?.subscribe(topics)
  }

  fenced(): void {
    this.membership?.fenced()
  }

  /** The application has released all partitions, so that there is nothing left to lose. */
  handedOver(): void {
    this.hasHandedOver = true
  }

  async leave(): Promise<void> {
    await this.membership?.leave()
  }

  private begin(isClassic: boolean): void {
    const { cluster, coordinators, waitingPool, signal } = this.place
    this.session ??= new Session(signal, cluster.world, () => {
      if (!this.hasHandedOver) this.reconciler.lose()
    })
    const place = { cluster, coordinators, signal, target: this.reconciler, session: this.session }
    this.membership = isClassic
      ? new ClassicMember({ ...place, waiting: new Coordinators(cluster, waitingPool) }, this.rules, this.topics)
      : new ConsumerProtocolMember(place, this.rules, this.topics)
    this.membership.start()
  }

  private failed(error: Error): void {
    // Older brokers advertise the newer protocol's API, but serve it only if an operator has enabled it.
    const isUnsupported = error instanceof KafkaError && error.code === ErrorCode.UNSUPPORTED_VERSION
    if (isUnsupported && this.rules.protocol === 'auto' && this.membership instanceof ConsumerProtocolMember)
      return this.begin(true)
    this.place.fail(error)
  }
}
