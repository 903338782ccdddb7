import {
  type CoordinatorMachine,
  ErrorCode,
  type StateClaim,
  type StateKind,
  type StateOwner,
  type World,
} from '@millrace/base'
import type { PartitionImage } from '@millrace/metadata'
import type { StateLedgers } from '../../state-ledgers.ts'
import type { CoordinatedReplica } from './coordinated-replica.ts'
import { InternalTopic, type InternalTopicBroker, type InternalTopicSettings } from './internal-topic.ts'
import { Shard, type ShardHost } from './shard.ts'
import { SteadyTime } from './steady-time.ts'
import { WorkQueue } from './work-queue.ts'

/** The broker that a coordinator runs in. */
export interface CoordinatorBroker extends InternalTopicBroker {
  /** Whether the broker is registered and has not just been paused. */
  serving(): boolean
  /** Without ledgers, the coordinator's state has no limit. */
  readonly ledgers?: StateLedgers
}

/** Limits the state that clients create in all shards of a coordinator. */
export interface CoordinatorBudget<Request, Machine> {
  readonly kind: StateKind
  /** The error for a refused request. */
  readonly error: ErrorCode
  usedBytes(machine: Machine): number
  count(machine: Machine): number
  /** Returns the memory that the request would add, or null if it adds none. */
  claim(machine: Machine, request: Request): Omit<StateClaim, 'owner'> | null
}

/** What distinguishes one kind of coordinator from the others. */
export interface CoordinatorKind<Request, Machine extends CoordinatorMachine<Request>> {
  readonly topic: InternalTopicSettings
  readonly budget?: CoordinatorBudget<Request, Machine>
  /** How long a response waits for the commit of its records. */
  readonly commitTimeoutMs: number
  /** The partition of the topic that stores this group or transactional id. */
  partitionOf(id: string, partitions: number): number
  createMachine(): Machine
  /** Called with each result of a state machine, before its records are appended. */
  decided?(decision: ReturnType<Machine['handle']>): void
  /** Called when a shard has loaded its state and accepts requests. */
  loaded?(shard: Shard<Request, Machine>): void
}

/**
 * The logic shared by all kinds of coordinator. It keeps a shard for each partition of the internal topic that this
 * broker leads, and routes requests to shards.
 */
export class CoordinatorRuntime<Request, Machine extends CoordinatorMachine<Request>> implements ShardHost<
  Request,
  Machine
> {
  readonly world: World
  readonly time: SteadyTime
  readonly replays: WorkQueue
  private readonly broker: CoordinatorBroker
  private readonly kind: CoordinatorKind<Request, Machine>
  private readonly topic: InternalTopic
  private readonly byPartition = new Map<number, Shard<Request, Machine>>()

  constructor(broker: CoordinatorBroker, kind: CoordinatorKind<Request, Machine>) {
    this.broker = broker
    this.kind = kind
    this.world = broker.world
    this.time = new SteadyTime(broker.world.clock)
    this.replays = new WorkQueue(broker.world.timers)
    this.topic = new InternalTopic(broker, kind.topic)
    const { budget } = kind
    if (budget === undefined) return
    broker.ledgers?.track(budget.kind, {
      usedBytes: () => this.total((machine) => budget.usedBytes(machine)),
      count: () => this.total((machine) => budget.count(machine)),
    })
  }

  /** The shards on this broker, including those that are loading. */
  shards(): Iterable<Shard<Request, Machine>> {
    return this.byPartition.values()
  }

  /** The shard of a partition that this broker leads. */
  shardAt(partition: number): Shard<Request, Machine> | null {
    return this.isServing() ? (this.byPartition.get(partition) ?? null) : null
  }

  /** Returns the shard for a group or transactional ID, or the error to send to the client. */
  shardFor(id: string): Shard<Request, Machine> | ErrorCode {
    const home = this.coordinatorPartition(id)
    if (home === null) return ErrorCode.COORDINATOR_NOT_AVAILABLE
    const shard = this.byPartition.get(home.partition)
    if (shard !== undefined && shard.replica.topicId === home.topicId) return shard
    // This broker may already be the leader but not have created the replica yet.
    const isLeader = home.leader === this.broker.config.nodeId
    return isLeader ? ErrorCode.COORDINATOR_LOAD_IN_PROGRESS : ErrorCode.NOT_COORDINATOR
  }

  /** Whether the shard for `id` is about to load or has just started loading. If `id` is null, checks all shards. */
  isStarting(id: string | null): boolean {
    if (id === null) return [...this.shards()].some(({ isStarting }) => isStarting)
    const shard = this.shardFor(id)
    return typeof shard === 'number' ? shard === ErrorCode.COORDINATOR_LOAD_IN_PROGRESS : shard.isStarting
  }

  /** Returns the internal topic's partition number for an ID. This works even before the topic exists. */
  partitionOf(id: string): number {
    const { name, partitions } = this.kind.topic
    return this.kind.partitionOf(id, this.broker.image.topicByName(name)?.partitions.length ?? partitions)
  }

  /**
   * Returns the partition whose leader coordinates an ID. If the internal topic does not exist, starts creating it and
   * returns null.
   */
  coordinatorPartition(id: string): PartitionImage | null {
    if (!this.isServing()) return null
    const topic = this.broker.image.topicByName(this.kind.topic.name)
    if (topic !== null) return topic.partitions[this.kind.partitionOf(id, topic.partitions.length)] ?? null
    this.topic.create()
    return null
  }

  /** Call this when a replica may have changed its role, its leader epoch or its state. */
  replicaChanged(replica: CoordinatedReplica): void {
    if (replica.topic !== this.kind.topic.name) return
    const { machine, partition } = replica
    const isLeader =
      machine.role === 'leader' && replica.outOfService === ErrorCode.NONE && replica.settings.isLoading !== true
    const before = this.byPartition.get(partition)
    if (before?.replica === replica && isLeader && before.leaderEpoch === machine.leaderEpoch) return
    // End the existing shard only if it belongs to this replica or is about to be replaced. If the topic was recreated,
    // the old replica may close late, and must not end the new replica's shard.
    if (before !== undefined && (before.replica === replica || isLeader)) {
      this.byPartition.delete(partition)
      before.end()
    }
    if (isLeader) this.byPartition.set(partition, new Shard(this, replica))
  }

  /** Fails all open requests with NOT_COORDINATOR. Called when the broker stops. */
  end(): void {
    for (const shard of this.byPartition.values()) shard.end()
    this.byPartition.clear()
  }

  private total(measure: (machine: Machine) => number): number {
    let total = 0
    for (const { machine } of this.shards()) if (machine !== null) total += measure(machine)
    return total
  }

  // Methods called by the shards.

  admit(machine: Machine, request: Request, owner: StateOwner | null): ErrorCode {
    const { budget } = this.kind
    if (budget === undefined || owner === null) return ErrorCode.NONE
    const claim = budget.claim(machine, request)
    const isRefused = claim !== null && this.broker.ledgers?.admit(budget.kind, { ...claim, owner }) === false
    return isRefused ? budget.error : ErrorCode.NONE
  }

  get commitTimeoutMs(): number {
    return this.kind.commitTimeoutMs
  }

  createMachine(): Machine {
    return this.kind.createMachine()
  }

  isServing(): boolean {
    return this.broker.serving()
  }

  decided(decision: ReturnType<Machine['handle']>): void {
    this.kind.decided?.(decision)
  }

  loaded(shard: Shard<Request, Machine>): void {
    this.kind.loaded?.(shard)
  }
}
