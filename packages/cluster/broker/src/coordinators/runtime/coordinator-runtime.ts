import { type CoordinatorMachine, ErrorCode, type StateOwner, type World } from '@millrace/base'
import type { PartitionImage } from '@millrace/metadata'
import type { StateLedgers } from '../../state-ledgers.ts'
import type { CoordinatedReplica } from './coordinated-replica.ts'
import type { CoordinatorBudget, PruneCallback, PruneQuery } from './coordinator-budget.ts'
import { InternalTopic, type InternalTopicBroker, type InternalTopicSettings } from './internal-topic.ts'
import type { LoadLimit } from './shard-loader.ts'
import { Shard, type ShardHost } from './shard.ts'
import { SteadyTime } from './steady-time.ts'
import { SerialJobs, WorkQueue } from './work-queue.ts'

/** The broker that a coordinator runs in. */
export interface CoordinatorBroker extends InternalTopicBroker {
  /** Whether the broker is registered and has not just been paused. */
  serving(): boolean
  /** Without ledgers, the coordinator's state has no limit. */
  readonly ledgers?: StateLedgers
}

/** A scan of an oversized log takes at most this much memory, and at most this share of the total budget. */
const MAX_SCAN_BYTES = 16 * 2 ** 20
const SCAN_SHARE = 1 / 8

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
  readonly loadLimit: LoadLimit<Machine> | null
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
    this.loadLimit = kind.budget && broker.ledgers ? this.openLedger(kind.budget, broker.ledgers) : null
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
    const shard = this.shardAt(this.partitionOf(id))
    if (shard !== null && this.broker.image.topics.has(shard.replica.topicId)) return shard
    const home = this.coordinatorPartition(id)
    if (home === null) return ErrorCode.COORDINATOR_NOT_AVAILABLE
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

  private prune(query: PruneQuery, done: PruneCallback): void {
    const pruning = this.kind.budget?.pruning
    const shard = this.shardAt(query.partition)
    if (pruning === undefined) done(ErrorCode.INVALID_REQUEST)
    else if (shard === null) done(ErrorCode.NOT_COORDINATOR)
    else shard.prune(pruning, query, done)
  }

  /** Fails all open requests with NOT_COORDINATOR. Called when the broker stops. */
  end(): void {
    for (const shard of this.byPartition.values()) shard.end()
    this.byPartition.clear()
  }

  private openLedger(budget: CoordinatorBudget<Request, Machine>, ledgers: StateLedgers): LoadLimit<Machine> | null {
    const usedBytes = (): number => this.total((machine) => budget.usedBytes(machine))
    ledgers.track(budget.kind, {
      usedBytes,
      heldBytes: (id) => {
        const machine = this.byPartition.get(this.partitionOf(id))?.machine ?? null
        return machine === null ? 0 : (budget.heldBytes?.(machine, id) ?? 0)
      },
      count: () => this.total((machine) => budget.count(machine)),
      inheritedBytes: () => this.total((machine, loadedBytes) => Math.min(loadedBytes, budget.usedBytes(machine))),
      unloadedPartitions: () =>
        [...this.shards()].flatMap(({ replica: { topic, partition }, loader: { neededBytes } }) =>
          neededBytes === null ? [] : { topic, partition, neededBytes },
        ),
      prune: (query, done) => this.prune(query, done),
    })
    if (budget.pruning === undefined) return null
    return {
      inspector: budget.pruning,
      jobs: new SerialJobs(),
      usedBytes: (machine) => budget.usedBytes(machine),
      freeBytes: () => ledgers.loadableBytes(budget.kind) - usedBytes(),
      scanBytes: () => Math.min(MAX_SCAN_BYTES, ledgers.budgetBytes('total') * SCAN_SHARE),
    }
  }

  /** Sums a figure over the state machines, including those that are being loaded. */
  private total(measure: (machine: Machine, loadedBytes: number) => number): number {
    let total = 0
    for (const { machine, loader } of this.shards())
      if (machine !== null) total += measure(machine, loader.loadedBytes)
      else if (loader.partial !== null) total += measure(loader.partial, Infinity)
    return total
  }

  // Methods called by the shards.

  admit(machine: Machine, request: Request, owner: StateOwner | null): ErrorCode {
    const { budget } = this.kind
    if (budget === undefined || owner === null) return ErrorCode.NONE
    const claim = budget.claim(machine, request)
    const isRefused = claim !== null && this.broker.ledgers?.admit(budget.kind, { ...claim, owner }) === false
    if (!isRefused) return ErrorCode.NONE
    return claim.isGrowth === true ? ErrorCode.COORDINATOR_LOAD_IN_PROGRESS : budget.error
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
