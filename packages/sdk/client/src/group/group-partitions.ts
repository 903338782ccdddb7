import { ErrorCode, partitionKey, ZERO_UUID } from '@millrace/base'
import { CloseDeadline } from '../closing.ts'
import type { Cluster } from '../cluster/cluster.ts'
import type { CommittedOffset } from '../cluster/committed-offsets.ts'
import { WHOLE_LOG, type OwnedPartition } from '../consumer/cursor.ts'
import type { FetchLoop } from '../consumer/fetch-loop.ts'
import { KafkaError, mayContinue } from '../errors.ts'
import type { TopicPartition } from '../records/topic-partition.ts'
import { isAccessError, needing } from '../security/authorization-error.ts'
import { sleep } from '../world.ts'
import { LostPartitions } from './lost-partitions.ts'
import type { RebalanceListener } from './membership/assignment-reconciler.ts'
import type { Committer } from './offsets/committer.ts'
import type { GroupEnd } from './offsets/group-end.ts'
import type { GroupStart } from './offsets/group-start.ts'
import type { GroupOffsets } from './offsets/group-offsets.ts'
import type { GroupSettings } from './options.ts'

const RETRY_MS = 500
/**
 * The maximum age of the metadata used to validate a committed offset. Another member may have committed the offset for
 * a topic ID or leader epoch that older metadata does not show yet.
 */
const FRESH_MS = 1_000
/**
 * How long a partition that is being revoked keeps dispatching records to fill gaps. If records were handled out of
 * order, the later ones cannot be committed until the earlier ones are handled too.
 */
const DRAIN_MS = 15_000

export interface GroupPartitionsDeps {
  readonly cluster: Cluster
  readonly fetchLoop: FetchLoop
  readonly offsets: GroupOffsets
  readonly groupStart: GroupStart
  readonly groupEnd: GroupEnd | null
  readonly committer: Committer
  /** Aborted when the consumer begins to close. */
  readonly signal: AbortSignal
  /** Lets the application store and commit what it has buffered for revoked partitions. Never rejects. */
  readonly onRevoke: (partitions: readonly TopicPartition[]) => Promise<unknown>
  readonly fail: (error: unknown) => void
}

/**
 * Starts partitions at the group's committed offsets, and releases them once their records are handled and committed.
 */
export class GroupPartitions implements RebalanceListener {
  /** Set when a partition is revoked or lost, if any of its records were delivered since the last transaction. */
  hasLostProgress = false
  readonly lost: LostPartitions
  private readonly deps: GroupPartitionsDeps
  private readonly settings: GroupSettings
  /**
   * The partitions that this member has owned before, each with the highest offset that it had reached when it lost the
   * partition (see `OwnedPartition.lostAt`). The offset is 0 if the partition was always released normally.
   */
  private readonly previouslyOwned = new Map<string, number>()
  /**
   * Ensures that `onRevoke` is called once per partition, even if the consumer closes meanwhile. A second call would
   * make the application store its buffered records twice.
   */
  private readonly onRevokeCalls = new WeakMap<OwnedPartition, Promise<unknown>>()

  constructor(deps: GroupPartitionsDeps, settings: GroupSettings) {
    this.deps = deps
    this.settings = settings
    this.lost = new LostPartitions(deps.cluster.world, deps.fetchLoop)
  }

  /** Whether a handler of `runBatches` still runs for a lost partition. Closing and rejoining wait for it. */
  get hasLostBatches(): boolean {
    return this.deps.fetchLoop.scheduler.mode.isInterruptible === true && this.lost.hasCalls
  }

  /**
   * Pauses a partition, or throws `KafkaError` if it is not assigned. If the partition was lost while a handler was
   * running, the call is ignored instead.
   */
  pause(topicPartition: TopicPartition): void {
    const { fetchLoop } = this.deps
    const isLost = fetchLoop.find(topicPartition) === undefined && this.lost.find(topicPartition) !== undefined
    if (!fetchLoop.isClosed && !isLost) fetchLoop.assigned(topicPartition).isPaused = true
    fetchLoop.changed()
  }

  resume(topicPartition: TopicPartition): void {
    const owner = this.deps.fetchLoop.find(topicPartition)
    if (owner !== undefined) owner.isPaused = false
    this.deps.fetchLoop.changed()
  }

  /**
   * Starts reading newly assigned partitions at their committed offsets. Resolves after the first attempt to fetch
   * those offsets, even if some are still unavailable. Waiting for all of them would let one partition keep the others
   * from being read or revoked.
   */
  async onPartitionsAssigned(partitions: readonly TopicPartition[]): Promise<void> {
    const { cluster, fetchLoop, signal } = this.deps
    const ownedPartitions = partitions.map((topicPartition) => {
      const range = { ...WHOLE_LOG, ...this.deps.groupEnd?.range(topicPartition) }
      const owned = fetchLoop.add(topicPartition, { ...range, topicId: ZERO_UUID, unresolvedStart: 'committed' })
      if (this.previouslyOwned.has(partitionKey(topicPartition))) owned.lowest = Number.POSITIVE_INFINITY
      owned.lostAt = this.previouslyOwned.get(partitionKey(topicPartition)) ?? 0
      void this.lost.awaitCalls(owned)
      return owned
    })
    const retryRemaining = async (): Promise<void> => {
      for (let left = ownedPartitions.filter(isInitializing); left.length > 0; left = left.filter(isInitializing)) {
        await sleep(cluster.world, RETRY_MS, signal)
        if (!signal.aborted) await this.initWithCommittedOffsets(left, topicNames(left))
      }
    }
    const oldest = cluster.world.now() - FRESH_MS
    const stale = topicNames(ownedPartitions).filter(
      (topic) => (cluster.cachedTopic(topic)?.fetchedAt ?? oldest) <= oldest,
    )
    await Promise.race([
      this.initWithCommittedOffsets(ownedPartitions, stale),
      fetchLoop.until(() => !ownedPartitions.some(isInitializing)),
    ])
    void retryRemaining()
  }

  async onPartitionsRevoked(partitions: readonly TopicPartition[]): Promise<void> {
    const ownedPartitions = this.findOwned(partitions)
    const limit = new CloseDeadline(this.deps.cluster.world, () => this.stopDispatching(ownedPartitions))
    limit.add(Math.min(DRAIN_MS, this.settings.rebalanceTimeoutMs / 2))
    await this.revoke(ownedPartitions)
    limit.end()
    for (const owned of ownedPartitions) this.remove(owned, 'released')
  }

  onPartitionsLost(partitions: readonly TopicPartition[]): void {
    const lost = this.findOwned(partitions)
    this.lost.add(lost)
    for (const owned of lost) this.remove(owned, 'lost')
  }

  /** Stops dispatching all records of these partitions, including records that a drain would still dispatch. */
  stopDispatching(ownedPartitions: readonly OwnedPartition[]): void {
    for (const owned of ownedPartitions) if (owned.isHeld) owned.state = 'stopped'
    this.deps.fetchLoop.changed()
  }

  /**
   * Resolves when the in-progress records are handled and committed, and the application's revoke callback has
   * completed.
   */
  async revoke(ownedPartitions: readonly OwnedPartition[]): Promise<void> {
    const { fetchLoop, committer } = this.deps
    const isDrained = (owned: OwnedPartition): boolean => fetchLoop.scheduler.isDrained(owned)
    const held = (): readonly OwnedPartition[] => ownedPartitions.filter(({ isHeld }) => isHeld)
    for (const owned of ownedPartitions) if (owned.state === 'reading') owned.state = 'draining'
    fetchLoop.changed()
    // Commit whenever a partition has drained, so that one hung handler does not block the other partitions' commits.
    let busy = ownedPartitions
    while (!fetchLoop.isClosed) {
      this.stopDispatching(busy.filter(isDrained))
      busy = busy.filter((owned) => !isDrained(owned))
      // A failed commit loses nothing, because the next owner reads the records again.
      if (this.settings.commit === 'handled')
        await committer.commit(held()).catch((error: unknown) => {
          if (isAccessError(error)) this.deps.fail(error)
        })
      if (busy.length === 0) break
      await fetchLoop.until(() => busy.some(isDrained))
    }
    this.callOnRevoke(held())
    await Promise.all(held().map(async (owned) => this.onRevokeCalls.get(owned)))
    // Wait for pending commits. A retry after the partition has moved would overwrite the new owner's commits.
    await committer.ended
    // Also send the commits that have queued up behind those. Waiting for later ones could block the group.
    await committer.ended
  }

  /**
   * Commits the start offset of each partition that has no committed offset yet. Runs until the consumer closes.
   * Without this commit, a consumer with `from: 'latest'` would look up the log end again after a restart, and skip the
   * records written in between.
   */
  async commitStartOffsets(): Promise<void> {
    const { cluster, fetchLoop, committer, signal } = this.deps
    const uncommitted = (): readonly OwnedPartition[] =>
      fetchLoop.owned.filter(({ mustCommitStart, cursor }) => mustCommitStart && cursor.range.unresolvedStart === null)
    for (;;) {
      await fetchLoop.until(() => signal.aborted || uncommitted().length > 0)
      if (signal.aborted) return
      const ownedPartitions = uncommitted()
      await committer
        .commitStartOffsets(ownedPartitions, this.settings.commit)
        .catch((error: unknown) => this.failUnlessTransient(error))
      fetchLoop.changed()
      if (ownedPartitions.some(({ mustCommitStart }) => mustCommitStart)) await sleep(cluster.world, RETRY_MS, signal)
      // Wake the fetch loop again, because another commit may have unblocked a partition during the sleep.
      fetchLoop.changed()
    }
  }

  private callOnRevoke(ownedPartitions: readonly OwnedPartition[]): void {
    const pending = ownedPartitions.filter(
      (owned) => owned.cursor.range.unresolvedStart === null && !this.onRevokeCalls.has(owned),
    )
    if (pending.length === 0) return
    const partitions = pending.map(({ topic, partition }) => ({ topic, partition }))
    // Call `onRevoke` asynchronously, so that `onRevokeCalls` is updated first. If the callback throws or closes the
    // consumer, this method runs again for the same partitions, and must not call it a second time.
    const call = Promise.resolve(partitions).then(this.deps.onRevoke)
    for (const owned of pending) this.onRevokeCalls.set(owned, call)
  }

  private findOwned(partitions: readonly TopicPartition[]): readonly OwnedPartition[] {
    return partitions.flatMap((topicPartition) => this.deps.fetchLoop.find(topicPartition) ?? [])
  }

  private remove(owned: OwnedPartition, state: 'released' | 'lost'): void {
    const { firstUncommitted, delivered } = owned
    if (owned.isHeld && firstUncommitted !== null && delivered > firstUncommitted.offset) this.hasLostProgress = true
    if (owned.isHeld)
      this.previouslyOwned.set(partitionKey(owned), Math.max(owned.lostAt, state === 'lost' ? owned.reached : 0))
    this.deps.fetchLoop.remove(owned, state)
  }

  /**
   * Starts the partitions whose committed offset is available. An offset is unavailable while a broker does not know
   * the topic or a transactional offset commit is pending. Never rejects.
   */
  private async initWithCommittedOffsets(
    ownedPartitions: readonly OwnedPartition[],
    refreshed: readonly string[],
  ): Promise<void> {
    const { cluster, offsets, groupStart, fetchLoop } = this.deps
    try {
      if (refreshed.length > 0) await cluster.refresh(refreshed)
      // Fetch offsets only for topics whose ID is known, so that a deleted topic's offset is not applied to a new topic
      // of the same name.
      const known = ownedPartitions.filter(isInitializing).flatMap((owned) => {
        const { topic, partition } = owned
        const topicId = cluster.cachedTopic(topic)?.topicId
        return topicId === undefined ? [] : [{ topic, partition, topicId, owned }]
      })
      if (known.length === 0) return
      const responses = await offsets.fetch(known)
      if ([...responses.values()].some((found) => 'offset' in found && found.offset < 0)) await groupStart.loadMarks()
      for (const { owned, topicId } of known.filter((entry) => isInitializing(entry.owned))) {
        const found = responses.get(partitionKey(owned)) as CommittedOffset | KafkaError
        if (found instanceof KafkaError) this.failUnlessTransient(found)
        else this.seekToCommitted(owned, topicId, found)
      }
      fetchLoop.responded()
    } catch (error) {
      this.failUnlessTransient(error)
    }
  }

  private seekToCommitted(owned: OwnedPartition, topicId: string, found: CommittedOffset): void {
    const { cluster, groupStart } = this.deps
    const { topic, partition, offset, leaderEpoch } = found
    groupStart.readMark({ topic, topicId }, found)
    owned.committed = offset
    owned.mustCommitStart = offset < 0 && groupStart.mustCommit(topic)
    if (offset < 0)
      return owned.replaceCursor({ topicId, unresolvedStart: groupStart.startPosition({ topic, partition, topicId }) })
    // An epoch above the partition's current epoch means that the offset was copied from another cluster.
    const isOwn = leaderEpoch <= (cluster.cachedTopic(topic)?.partitions[partition]?.leaderEpoch ?? -1)
    owned.replaceCursor({
      topicId,
      unresolvedStart: null,
      start: { offset, epoch: isOwn ? Math.max(-1, leaderEpoch) : -1 },
    })
  }

  /**
   * Stops the consumer unless the error is transient. An unknown topic counts as transient, because either it reappears
   * or the group soon revokes its partitions.
   */
  private failUnlessTransient(error: unknown): void {
    const isUnknown = error instanceof KafkaError && error.code === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    if (!isUnknown && !mayContinue(error) && !this.deps.signal.aborted) this.deps.fail(needing('read', error))
  }
}

/** Whether the partition waits for its committed offset. */
export function isInitializing({ state, cursor }: OwnedPartition): boolean {
  return state === 'reading' && cursor.range.unresolvedStart === 'committed'
}

function topicNames(partitions: readonly TopicPartition[]): readonly string[] {
  return [...new Set(partitions.map(({ topic }) => topic))]
}
