import {
  ErrorCode,
  getOrInsert,
  OFFSETS_TOPIC,
  type Random,
  type Uuid,
  ZERO_UUID,
  BUDGETS,
  type Clock,
} from '@millrace/base'
import {
  createGroupShard,
  type GroupDecision,
  groupPartition,
  type GroupRequest,
  type GroupsConfig,
  type GroupShard,
  type GroupView,
  type MissingPartitions,
  type Rebalance,
  type ShareStateRound,
  type TopicsView,
} from '@millrace/groups'
import type { PartitionImage } from '@millrace/metadata'
import type { ProducerIdentity } from '@millrace/transactions'
import type { MetadataDelta } from '../../controller-link/metadata-delta.ts'
import type { SharePartitionKey, ShareStates } from '../../share/types.ts'
import type { ProducedTransaction, TransactionMarker } from '../../transactions/types.ts'
import type { GroupCall, Groups, ListedGroups } from '../../types.ts'
import type { CoordinatedReplica } from '../runtime/coordinated-replica.ts'
import { CoordinatorRuntime, type CoordinatorBroker } from '../runtime/coordinator-runtime.ts'
import type { Shard } from '../runtime/shard.ts'
import type { SteadyTime } from '../runtime/steady-time.ts'
import { GROUP_BUDGET } from './group-budget.ts'
import { commitTimeoutMs, groupsConfig, offsetsTopicSettings } from './settings.ts'
import { ImageTopics } from './topics.ts'

export interface GroupCoordinatorHost extends CoordinatorBroker {
  readonly shareStates: ShareStates
  /** Called when a group completes a rebalance. */
  rebalanced(rebalance: Rebalance): void
}

/** The functions of `@millrace/groups` that a coordinator uses. Tests replace them. */
export interface GroupMachines {
  createShard(config: GroupsConfig, topics: TopicsView, random: Random): GroupShard
  partitionOf(groupId: string, partitions: number): number
}

const GROUP_MACHINES: GroupMachines = { createShard: createGroupShard, partitionOf: groupPartition }

/**
 * How long TxnOffsetCommit waits for this broker to create its replica of a new `__consumer_offsets`. It waits instead
 * of failing because kafkajs does not retry this request.
 */
const NEW_SHARD_US = 5_000_000
const RETRY_US = 20_000

type LoadedShard = Shard<GroupRequest, GroupShard>

/** Coordinates the groups stored in the `__consumer_offsets` partitions that this broker leads. */
export class GroupCoordinator implements Groups {
  private readonly host: GroupCoordinatorHost
  private readonly topics: ImageTopics
  private readonly runtime: CoordinatorRuntime<GroupRequest, GroupShard>
  private readonly memory: MemberMemory
  /**
   * The deleted partitions whose committed offsets must still be removed, by shard (`__consumer_offsets` partition). A
   * removal may have to wait, for example while the shard loads, but must never be skipped. Otherwise a new topic with
   * the same name would inherit the offsets that older releases wrote without a topic ID.
   */
  private readonly deleted = new WeakMap<LoadedShard, Map<string, MissingPartitions>>()
  /**
   * The topics deleted by the last metadata change. The same change may have moved a shard to this broker. That shard
   * starts a few event loop turns later, and would otherwise miss the deletions.
   */
  private lastDeleted: readonly MissingPartitions[] = []

  constructor(host: GroupCoordinatorHost, machines: GroupMachines = GROUP_MACHINES) {
    const { nodeId, properties: file } = host.config
    const config = groupsConfig(
      { image: host.image, nodeId, file },
      {
        isAvailable: () => host.shareStates.isAvailable(),
        change: (round) => this.changeShareStates(round),
      },
    )
    this.host = host
    this.topics = new ImageTopics(() => host.image)
    this.memory = new MemberMemory(host.world.clock, () => {
      let bytes = 0
      for (const { memberBytes } of this.views()) bytes += memberBytes
      return bytes
    })
    this.runtime = new CoordinatorRuntime(host, {
      topic: offsetsTopicSettings(file),
      budget: GROUP_BUDGET,
      commitTimeoutMs: commitTimeoutMs(file),
      createMachine: () => machines.createShard(config, this.topics, host.world.random),
      partitionOf: (groupId, partitions) => machines.partitionOf(groupId, partitions),
      decided: (decision) => this.report(decision),
      loaded: (shard) => this.removeOffsetsOfMissing(shard),
    })
  }

  get time(): SteadyTime {
    return this.runtime.time
  }

  // Requests

  submit<R>(call: GroupCall<R>): () => void {
    const shard = this.runtime.shardFor(call.groupId)
    if (typeof shard === 'number') call.failed(shard)
    else if (this.memory.hasCapacityFor(call.retainedBytes ?? 0)) return shard.submit(call.groupId, call)
    else call.failed(ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
    return () => {}
  }

  submitInTransaction<R>(call: GroupCall<R>, producer: ProducerIdentity, transaction: ProducedTransaction): () => void {
    const { clock, timers } = this.host.world
    const untilUs = clock.monotonicUs() + NEW_SHARD_US
    let isDropped = false
    let drop = (): void => void (isDropped = true)
    const attempt = (): void => {
      if (isDropped) return
      const shard = this.runtime.shardFor(call.groupId)
      const isNew = shard === ErrorCode.COORDINATOR_LOAD_IN_PROGRESS && clock.monotonicUs() < untilUs
      if (isNew) timers.after(RETRY_US, attempt)
      else if (typeof shard === 'number') call.failed(shard)
      else
        shard.replica.transactions.confirm(producer, transaction, (error) => {
          if (isDropped) return
          if (error === ErrorCode.NONE) drop = this.submit(call)
          else call.failed(error)
        })
    }
    attempt()
    return () => drop()
  }

  /**
   * Applies a transaction marker to a partition of `__consumer_offsets`. If the transaction committed, the consumer
   * offsets that it wrote take effect.
   */
  endTransaction(partition: number, marker: TransactionMarker, done: (error: ErrorCode) => void): void {
    const shard = this.runtime.shardAt(partition)
    if (shard === null) done(ErrorCode.NOT_LEADER_OR_FOLLOWER)
    else shard.endTransaction(marker, done)
  }

  isStarting(groupId: string | null): boolean {
    return this.runtime.isStarting(groupId)
  }

  prepareShareState(): boolean {
    return this.host.shareStates.isAvailable()
  }

  partitionOf(groupId: string): number {
    return this.runtime.partitionOf(groupId)
  }

  coordinatorPartition(groupId: string): PartitionImage | null {
    return this.runtime.coordinatorPartition(groupId)
  }

  /** Lists the current groups, including changes that are not committed yet. */
  list(states: readonly string[], types: readonly string[]): ListedGroups | ErrorCode {
    if (!this.runtime.isServing()) return ErrorCode.COORDINATOR_NOT_AVAILABLE
    const listed: ListedGroups[number][] = []
    const reply = ({ groups }: { readonly groups: ListedGroups }): void => {
      for (const group of groups) listed.push(group)
    }
    for (const { machine } of this.runtime.shards()) {
      if (machine === null) return ErrorCode.COORDINATOR_LOAD_IN_PROGRESS
      const { responses } = machine.handle({ kind: 'listGroups', states, types, reply }, this.time.nowMs())
      for (const pending of responses) pending.reply(pending.response)
    }
    return listed
  }

  view(groupId: string): GroupView | ErrorCode {
    const shard = this.runtime.shardFor(groupId)
    if (typeof shard === 'number') return shard
    if (shard.machine === null) return ErrorCode.COORDINATOR_LOAD_IN_PROGRESS
    return shard.machine.group(groupId) ?? ErrorCode.GROUP_ID_NOT_FOUND
  }

  *views(): Iterable<GroupView> {
    for (const { machine } of this.runtime.shards()) yield* machine?.groups() ?? []
  }

  // Delivery state of share groups

  /**
   * Recreates the missing delivery state of a share partition that the group has already initialized. The state can go
   * missing if an old request to delete it arrives very late.
   */
  shareStateMissing({ groupId, topicId, partition }: SharePartitionKey): void {
    const fields = { group: groupId, topicId, partition }
    this.schedule(groupId, (machine, nowMs) => {
      const decision = machine.shareStateMissing(groupId, topicId, nowMs)
      // Warn only if the group decides to recreate the state. It may have just deleted the state on purpose.
      if (decision.records.length > 0)
        this.host.world.log.warn(fields, 'the delivery state of a share partition is missing: creating it again')
      return decision
    })
  }

  private changeShareStates(round: ShareStateRound): void {
    applyRound(this.host.shareStates, round, (errors) => {
      const failed: ReadonlySet<Uuid> = new Set(errors.keys())
      if (failed.size > 0)
        this.host.world.log.info(
          { group: round.groupId, topics: failed.size, errors: [...new Set(errors.values())] },
          'cannot change the delivery state of a share group yet: retrying',
        )
      this.schedule(round.groupId, (machine, nowMs) => machine.shareRoundEnded(round, failed, nowMs))
    })
  }

  private schedule(groupId: string, call: (machine: GroupShard, nowMs: number) => GroupDecision): void {
    const partition = this.partitionOf(groupId)
    for (const shard of this.runtime.shards()) if (shard.replica.partition === partition) shard.schedule(call)
  }

  // Broker events

  replicaChanged(replica: CoordinatedReplica): void {
    this.runtime.replicaChanged(replica)
    if (this.lastDeleted.length === 0 || replica.topic !== OFFSETS_TOPIC) return
    for (const shard of this.runtime.shards())
      if (shard.replica === replica) this.removeOffsets(shard, this.lastDeleted)
  }

  imageChanged(changes: MetadataDelta): void {
    this.lastDeleted = Array.from(changes.deletedTopics, ([topicId, topic]) => ({ topic, topicId, from: 0 }))
    if (!this.topics.applyChanges(changes)) return
    for (const shard of this.runtime.shards()) {
      this.topicsChanged(shard, this.lastDeleted)
      if (changes.all) this.removeOffsetsOfMissing(shard)
    }
  }

  end(): void {
    this.runtime.end()
  }

  private topicsChanged(shard: LoadedShard, missing: readonly MissingPartitions[]): void {
    if (missing.length > 0) this.removeOffsets(shard, missing)
    shard.schedule((machine, ...times) => machine.tick(...times))
  }

  private removeOffsets(shard: LoadedShard, missing: readonly MissingPartitions[]): void {
    const deleted = getOrInsert(this.deleted, shard, () => new Map<string, MissingPartitions>())
    for (const entry of missing) deleted.set(`${entry.topic}/${entry.topicId ?? ''}`, entry)
    // A shard that is still loading ignores this call. We schedule the removal again once the shard has loaded.
    shard.schedule((machine) => {
      // Skip topics that have since been undeleted, because their offsets may have been restored.
      for (const [key, { topicId = '' }] of deleted) if (this.host.image.topics.has(topicId)) deleted.delete(key)
      const { records, responses, rebalances } = machine.partitionsDeleted([...deleted.values()])
      const gone = new Map<string, MissingPartitions>()
      for (const [key, one] of deleted) {
        // Keep the topic in `deleted` until the removal is written, so that a failed write is retried when the shard
        // reloads. The topic may be recreated before that retry, and matching by name alone would remove the new
        // topic's offsets too. So default `topicId` to ZERO_UUID, which matches only offsets that have no topic ID.
        const again = { topicId: ZERO_UUID, ...one }
        gone.set(key, again)
        deleted.set(key, again)
      }
      const written = (): void => {
        for (const [key, one] of gone) if (deleted.get(key) === one) deleted.delete(key)
      }
      return { records, responses: [...responses, { id: '', reply: written, response: null as never }], rebalances }
    })
  }

  /**
   * Removes committed offsets of partitions that do not exist. Such offsets remain if a topic was deleted while the
   * group had no coordinator. Older releases also accepted commits for nonexistent partitions.
   *
   * Our metadata is recent enough to decide this. It includes our election as the shard's leader, and all these offsets
   * were committed before that election.
   */
  private removeOffsetsOfMissing(shard: LoadedShard): void {
    const { image, world } = this.host
    const missing = new Map<string, number>()
    for (const group of shard.machine?.groups() ?? [])
      for (const { topic, partition } of group.offsets()) {
        const count = image.topicByName(topic)?.partitions.length ?? 0
        if (partition >= count) missing.set(topic, count)
      }
    if (missing.size === 0) {
      if ((this.deleted.get(shard)?.size ?? 0) > 0) this.removeOffsets(shard, [])
      return
    }
    const partitions = Array.from(missing, ([topic, from]) => ({ topic, from }))
    world.log.info(
      { topic: OFFSETS_TOPIC, partition: shard.replica.partition, missing: partitions.slice(0, 20) },
      'removing committed offsets of partitions that do not exist',
    )
    this.topicsChanged(shard, partitions)
  }

  private report({ rebalances }: GroupDecision): void {
    for (const rebalance of rebalances) {
      const { groupId, generation, causes, startedMs, endedMs, members, moved } = rebalance
      const fields = { group: groupId, generation, durationMs: endedMs - startedMs, members, moved, causes }
      this.host.world.log.info(fields, 'group rebalanced')
      this.host.rebalanced(rebalance)
    }
  }
}

/**
 * Applies a batch of changes to a share group's delivery state. `done` receives an error for each topic whose change
 * failed.
 */
function applyRound(
  states: ShareStates,
  { groupId, changes }: ShareStateRound,
  done: (failed: ReadonlyMap<Uuid, ErrorCode>) => void,
): void {
  const failed = new Map<Uuid, ErrorCode>()
  let open = changes.length + 1
  const countDown = (): void => {
    if (--open === 0) done(failed)
  }
  for (const { action, topicId, partition, startOffset } of changes) {
    const key = { groupId, topicId, partition }
    const ended = (error: ErrorCode): void => {
      if (error !== ErrorCode.NONE) failed.set(topicId, error)
      countDown()
    }
    if (action === 'delete') states.delete(key, ended)
    else states[action](key, startOffset, ended)
  }
  countDown()
}

/**
 * Requests below this size bypass the memory limit, so that a client that exhausts the limit cannot lock out ordinary
 * clients.
 */
const SMALL_BYTES = 16 * 1024
const COUNT_INTERVAL_US = 1_000_000

/**
 * Limits the memory used for group members. Without a limit, a client could exhaust the broker's memory, because it can
 * create any number of members and the coordinator stores their subscriptions and assignments verbatim.
 */
class MemberMemory {
  private readonly clock: Clock
  private readonly count: () => number
  private countedUs = -Infinity
  private bytes = 0

  /** `count` returns the bytes in use. It visits every member, so it is called at most once per second. */
  constructor(clock: Clock, count: () => number) {
    this.clock = clock
    this.count = count
  }

  hasCapacityFor(bytes: number): boolean {
    if (bytes <= SMALL_BYTES) return true
    const nowUs = this.clock.monotonicUs()
    if (nowUs - this.countedUs >= COUNT_INTERVAL_US) {
      this.bytes = this.count()
      this.countedUs = nowUs
    }
    if (this.bytes + bytes > BUDGETS.groupMemberBytes) return false
    this.bytes += bytes
    return true
  }
}
